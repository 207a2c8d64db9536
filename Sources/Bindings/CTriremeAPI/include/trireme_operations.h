/* Backups, recovery, resync, metrics and the admin page. It is a part of trireme.h, whose rules hold. Any thread. */
#ifndef TRIREME_H
#error "include trireme.h instead"
#endif

#ifdef __cplusplus
extern "C" {
#endif

enum { TRIREME_ALLOW_STALE = 1 }; /* A backup's flag: take this replica's state, even if it is behind or differs from the majority's. */

typedef struct trireme_backup_file {
    uint32_t size;
    uint32_t flags;
    const char *path;
    const char *key_file; /* From `trireme keygen`, for an encrypted backup. NULL for a plain one. */
    const char *pool;     /* For a state with files: a folder that several backups share, so that each adds only new files. Or NULL. */
} trireme_backup_file;

/* In a cluster file, a cluster's ID is `high` and then `low`, with 16 hexadecimal digits each. */
typedef struct trireme_backup_summary {
    uint32_t size;
    uint32_t reserved;
    trireme_cluster cluster;     /* The backup is from this one. */
    trireme_cluster new_cluster; /* An ID for a cluster that begins with it. Each call draws another: give all members the same. */
    uint64_t slot, time_us;      /* It has the state after this slot. */
} trireme_backup_summary;

/* Writes a new file while the cluster works. It has every command that was acknowledged before the call, and appears when it is whole.
 * After timeout_ms the call returns TRIREME_STOPPED, and leaves no file. `summary` may be NULL. */
int trireme_backup(trireme_replica *replica, const trireme_backup_file *file, int32_t timeout_ms, trireme_backup_summary *summary, trireme_error *error);
/* Writes a snapshot, so that the next start has less to execute, and waits until it is durable. `slot` may be NULL.
 * After timeout_ms the call returns TRIREME_STOPPED, and the snapshot goes on. */
int trireme_snapshot(trireme_replica *replica, int32_t timeout_ms, uint64_t *slot, trireme_error *error);
/* Reads a whole backup, and checks it. `summary` may be NULL. */
int trireme_verify_backup(const trireme_backup_file *file, trireme_backup_summary *summary, trireme_error *error);
/* Makes the directory of a member of a new cluster, whose ID is a summary's new_cluster. It uses the options' cluster file, `id` and
 * `directory`. Call it for every member with the same file, and then open all of them. */
int trireme_restore(const trireme_options *options, const trireme_backup_file *file, trireme_error *error);

/* How far one member's directory reaches. Acknowledged commands that only other members have are lost. */
typedef struct trireme_survival {
    uint32_t size;
    uint32_t member;
    uint32_t is_damaged, has_diverged; /* With either, another member's directory may be better. */
    uint64_t slot, time_us;            /* The last slot that is here with all before it. */
    uint64_t voted_slots;              /* So many of those count as decided only because this member has voted for them. */
    uint64_t slots_behind_gap;         /* So many later slots are here, and are lost since something is missing before them. */
    uint64_t slots_left_out;           /* Because of before_slot. */
} trireme_survival;

typedef struct trireme_recovery {
    uint32_t size;
    uint32_t reserved;
    const char *path;     /* Of the new backup. */
    uint64_t before_slot; /* Not 0: leaves out this slot and all later ones, such as one on which the state machine crashes. */
    /* Required. It gets the options' `user`, and returns 0 to write nothing. Then the call returns TRIREME_STOPPED. */
    int (*accepts_loss)(void *user, const trireme_survival *found);
} trireme_recovery;

/* When too many members are lost for good: executes what the directory of a stopped member holds, and writes a backup for
 * trireme_restore. The options are those of trireme_open. The directory is not changed. All callbacks run on the caller's thread. */
int trireme_recover(const trireme_options *options, const trireme_recovery *recovery, trireme_backup_summary *summary, trireme_error *error);

/* Replaces the state of a replica that has diverged by that of the member `from`, or by the majority's for -1.
 * After timeout_ms the call returns TRIREME_STOPPED, and the resync goes on. */
int trireme_resync(trireme_replica *replica, int32_t from, int32_t timeout_ms, trireme_error *error);

/* The metrics in Prometheus's text format. *length is as for trireme_get_configuration. The text may grow between two calls. */
int trireme_get_metrics(trireme_replica *replica, char *text, size_t capacity, size_t *length, trireme_error *error);

/* Serves the live page, /metrics, /healthz and /readyz at "address:port", until the replica or the host is freed. NULL stands for the
 * cluster file's adminAddress. Port 0 takes a free one, and `port` may be NULL. From this call on, the process ignores SIGPIPE.
 * Where the cluster file has "operable" and an adminAddress, opening does this already. Then NULL only tells the port. */
int trireme_serve_admin(trireme_replica *replica, const char *address, uint16_t *port, trireme_error *error);
int trireme_serve_host_admin(trireme_host *host, const char *address, uint16_t *port, trireme_error *error);

#ifdef __cplusplus
}
#endif
