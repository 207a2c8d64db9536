// Programs in other languages repeat these layouts. A struct may only grow at its end, and one without `size` not at all.
#include "trireme_testing.h"

#define SIZE(type, bytes) _Static_assert(sizeof(type) == (bytes), #type " has changed its size")
SIZE(trireme_bytes, 16);
SIZE(trireme_cluster, 16);
SIZE(trireme_session, 24);
SIZE(trireme_position, 32);

#define AT(type, field, offset) _Static_assert(offsetof(type, field) == (offset), #type "." #field " has moved")
AT(trireme_error, message, 8);
AT(trireme_batch, stride, 60);
AT(trireme_moment, time_us, 16);
AT(trireme_piece, length, 24);
AT(trireme_machine, restore_piece, 136);
AT(trireme_machine, create_in_shard, 144);
AT(trireme_machine, save_files, 160);
AT(trireme_options, session_kept_mebibytes, 112);
AT(trireme_status, reason, 72);
AT(trireme_member, round_trip_ns, 40);
AT(trireme_change, force, 32);
AT(trireme_hold, name, 48);
AT(trireme_attach_options, extra_copies, 8);
AT(trireme_connect_options, timeout_ms, 68);
AT(trireme_command, oldest_unanswered, 72);
AT(trireme_query, position, 32);
AT(trireme_subscription, position, 24);
AT(trireme_subscription, shard_count, 72);
AT(trireme_completion, session, 80);
AT(trireme_client_status, session, 16);
AT(trireme_shard, session, 16);
AT(trireme_connect_options, schema, 72);
AT(trireme_backup_file, key_file, 16);
AT(trireme_backup_file, pool, 24);
AT(trireme_backup_summary, time_us, 48);
AT(trireme_survival, slots_left_out, 48);
AT(trireme_recovery, accepts_loss, 24);
AT(trireme_test_options, spared_faults, 44);
AT(trireme_step, member, 40);
AT(trireme_outcome, time_us, 32);
