//! The declarations of `trireme.h`, which documents them. A test compiles them against that header.
#![allow(non_camel_case_types, missing_docs)]
use std::os::raw::{c_char, c_int, c_void};

opaque!(
    trireme_effects,
    trireme_writer,
    trireme_replica,
    trireme_client,
    trireme_schema,
    trireme_host,
    trireme_agent,
    trireme_remote_hold
);

constants! {
    TRIREME_WATCH: u32 = 1;
    TRIREME_OK: c_int = 0;
    TRIREME_INVALID_ARGUMENT: c_int = 1;
    TRIREME_INVALID_CONFIGURATION: c_int = 2;
    TRIREME_DATA_DIRECTORY: c_int = 3;
    TRIREME_LOCKED: c_int = 4;
    TRIREME_WRONG_CLUSTER: c_int = 5;
    TRIREME_DAMAGED_LOG: c_int = 6;
    TRIREME_DISK_FULL: c_int = 7;
    TRIREME_STORAGE: c_int = 8;
    TRIREME_NETWORK: c_int = 9;
    TRIREME_UNSUPPORTED_MACHINE: c_int = 10;
    TRIREME_UNSUPPORTED_VERSION: c_int = 11;
    TRIREME_STATE_MACHINE: c_int = 12;
    TRIREME_UNAVAILABLE: c_int = 13;
    TRIREME_OVERLOADED: c_int = 14;
    TRIREME_COMMAND_TOO_LARGE: c_int = 15;
    TRIREME_UNATTAINABLE_DURABILITY: c_int = 16;
    TRIREME_STOPPED: c_int = 17;
    TRIREME_NOT_SUBMITTED: c_int = 18;
    TRIREME_OUTCOME_UNKNOWN: c_int = 19;
    TRIREME_EXPIRED: c_int = 20;
    TRIREME_SESSION_ENDED: c_int = 21;
    TRIREME_TOO_MANY_SESSIONS: c_int = 22;
    TRIREME_REPLY_DROPPED: c_int = 23;
    TRIREME_NUMBER_RETIRED: c_int = 24;
    TRIREME_TRIMMED: c_int = 25;
    TRIREME_INTERNAL: c_int = 26;
    TRIREME_UNAUTHENTICATED: c_int = 27;
    TRIREME_NOT_PERMITTED: c_int = 28;
    TRIREME_CONFLICT: c_int = 29;
    TRIREME_SESSION_CLOSED: u32 = 0;
    TRIREME_SESSION_EXPIRED: u32 = 1;
    TRIREME_FORMAT: u32 = 1;
    TRIREME_JOIN: u32 = 2;
    TRIREME_LOG_DEBUG: u32 = 0;
    TRIREME_LOG_INFO: u32 = 1;
    TRIREME_LOG_WARNING: u32 = 2;
    TRIREME_LOG_ERROR: u32 = 3;
    TRIREME_VOTER: u32 = 0;
    TRIREME_LEARNER: u32 = 1;
    TRIREME_WITNESS: u32 = 2;
    TRIREME_ADD_MEMBER: u32 = 1;
    TRIREME_REMOVE_MEMBER: u32 = 2;
    TRIREME_REPLACE_MEMBER: u32 = 3;
    TRIREME_MOVE_MEMBER: u32 = 4;
    TRIREME_SET_ROLE: u32 = 5;
    TRIREME_SET_QUORUMS: u32 = 6;
    TRIREME_EVENTS: u32 = 0;
    TRIREME_COMMANDS: u32 = 1;
    TRIREME_TLS: u32 = 1;
    TRIREME_ONE_SESSION: u32 = 2;
    TRIREME_BY_KEY: u32 = 4;
    TRIREME_FAIL_FAST: u32 = 8;
    TRIREME_SEND_AT_POLL: u32 = 16;
    TRIREME_DEADLINE_IS_TIME: u32 = 1;
    TRIREME_WAIT_FOR_LOCK: u32 = 2;
    TRIREME_LINEARIZABLE: u32 = 0;
    TRIREME_AT_LEAST: u32 = 1;
    TRIREME_LOCAL: u32 = 2;
    TRIREME_FROM_FIRST: u32 = 0;
    TRIREME_FROM_AFTER: u32 = 1;
    TRIREME_FROM_OLDEST_KEPT: u32 = 2;
    TRIREME_FROM_NEWEST: u32 = 3;
    TRIREME_REPLY: u32 = 0;
    TRIREME_REFUSED: u32 = 1;
    TRIREME_UNKNOWN: u32 = 2;
    TRIREME_ENTRY: u32 = 3;
    TRIREME_ALLOW_STALE: u32 = 1;
    TRIREME_AS_COMMAND: u32 = 0;
    TRIREME_AS_REPLY: u32 = 1;
    TRIREME_AS_QUERY: u32 = 2;
    TRIREME_AS_ANSWER: u32 = 3;
    TRIREME_AS_EVENT: u32 = 4;
    TRIREME_TAGGED: u32 = 1;
    TRIREME_READABLE: u32 = 2;
    TRIREME_POSITION_TEXT: usize = 96;
    TRIREME_NEVER: u64 = u64::MAX;
    TRIREME_ALL_PARTITIONS: u64 = u64::MAX;
    TRIREME_MORE: c_int = -1;
}

structs! {
    trireme_error { size: u32, code: i32, message: [c_char; 1016] }
    trireme_bytes { data: *const c_void, length: usize }
    trireme_cluster { high: u64, low: u64 }
    trireme_session { cluster: trireme_cluster, number: u64 }
    trireme_position { cluster: trireme_cluster, slot: u64, index: u32, number: u32 }
    trireme_batch {
        size: u32, count: u32, commands: *const trireme_bytes, slot: u64, time_us: u64, version: u32, wants_replies: u32,
        sessions: *const u64, indexes: *const u32, first_index: u32, stride: u32,
    }
    trireme_moment { size: u32, version: u32, slot: u64, time_us: u64 }
    trireme_piece { size: u32, version: u32, is_first: u32, is_last: u32, data: *const c_void, length: usize }
    trireme_machine {
        size: u32, newest_version: u32,
        create: Option<unsafe extern "C" fn(*mut c_void, u32) -> *mut c_void>,
        destroy: Option<unsafe extern "C" fn(*mut c_void)>,
        apply: Option<unsafe extern "C" fn(*mut c_void, *const trireme_batch, *mut trireme_effects)>,
        snapshot: Option<unsafe extern "C" fn(*mut c_void, u32, *mut trireme_writer) -> c_int>,
        restore: Option<unsafe extern "C" fn(*mut c_void, u32, *const c_void, usize) -> c_int>,
        digest: Option<unsafe extern "C" fn(*const c_void) -> u64>,
        query: Option<unsafe extern "C" fn(*const c_void, *const trireme_batch, *mut trireme_effects)>,
        next_timer: Option<unsafe extern "C" fn(*const c_void) -> u64>,
        fire: Option<unsafe extern "C" fn(*mut c_void, *const trireme_moment, *mut trireme_effects)>,
        session_ended: Option<unsafe extern "C" fn(*mut c_void, u64, u32, *const trireme_moment, *mut trireme_effects)>,
        route: Option<unsafe extern "C" fn(*mut c_void, *const trireme_bytes, u32, u32, *mut u64)>,
        apply_all: Option<unsafe extern "C" fn(*const *mut c_void, u32, *const trireme_batch, *mut trireme_effects)>,
        query_all: Option<unsafe extern "C" fn(*const *const c_void, u32, *const trireme_batch, *mut trireme_effects)>,
        snapshot_piece: Option<unsafe extern "C" fn(*mut c_void, usize, *mut trireme_writer) -> c_int>,
        snapshot_end: Option<unsafe extern "C" fn(*mut c_void)>,
        snapshot_backlog: Option<unsafe extern "C" fn(*const c_void) -> usize>,
        restore_piece: Option<unsafe extern "C" fn(*mut c_void, *const trireme_piece, *mut usize) -> c_int>,
        create_in_shard: Option<unsafe extern "C" fn(*mut c_void, u32, u32) -> *mut c_void>,
        open_files: Option<unsafe extern "C" fn(*mut c_void, *const c_char, *const c_char) -> c_int>,
        save_files: Option<unsafe extern "C" fn(*mut c_void, *const c_char) -> c_int>,
    }
    trireme_options {
        size: u32, id: u32, cluster_file: *const c_char, cluster_json: *const c_char, directory: *const c_char,
        machine: *const trireme_machine, user: *mut c_void, flags: u32, reserved: u32,
        log: Option<unsafe extern "C" fn(*mut c_void, u32, *const c_char)>,
        failed: Option<unsafe extern "C" fn(*mut c_void, *const trireme_error)>,
        event_bytes: u64, command_bytes: u64, hold_bytes: u64, maximum_sessions: u64, session_reply_bytes: u64,
        session_kept_mebibytes: u64,
    }
    trireme_status {
        size: u32, is_ready: u32, has_ended: u32, has_diverged: u32, sequencer: i32, members: u32, cluster_version: u32,
        version: u32, decided_slot: u64, executed_slot: u64, time_us: u64, cluster: trireme_cluster, reason: [c_char; 512],
    }
    trireme_member {
        size: u32, id: u32, role: u32, is_joining: u32, is_heard: u32, is_voting: u32, has_diverged: u32, newest_version: u32,
        slots_behind: u64, round_trip_ns: u64,
    }
    trireme_change {
        size: u32, kind: u32, member: i32, role: u32, address: *const c_char, quorums: *const c_char, force: u32, reserved: u32,
    }
    trireme_hold { size: u32, feed: u32, position: trireme_position, bound_bytes: u64, name: [c_char; 72] }
    trireme_attach_options { size: u32, outstanding: u32, extra_copies: u32, reserved: u32 }
    trireme_turn {
        size: u32, is_readable: u32, has_room: u32, is_last: u32, now_ns: u64, call_at_ns: u64, wants_room: u32, watches_descriptor: u32,
        stops: u32, is_refusing: u32,
    }
    trireme_agent_options {
        size: u32, flags: u32, work: Option<unsafe extern "C" fn(*mut c_void, *mut trireme_client, *mut trireme_turn)>, user: *mut c_void,
        descriptor: i32, outstanding: u32, extra_copies: u32, reserved: u32,
    }
    trireme_connect_options {
        size: u32, outstanding: u32, addresses: *const c_char, user: *const c_char, secret: *const c_char,
        tls_authority: *const c_char, tls_certificate: *const c_char, tls_private_key: *const c_char, flags: u32,
        session_idle_ms: u32, silence_timeout_ms: u32, timeout_ms: u32, schema: *const trireme_schema,
    }
    trireme_command {
        size: u32, flags: u32, data: *const c_void, length: usize, tag: u64, deadline_us: u64, session: trireme_session,
        number: u64, oldest_unanswered: u64,
    }
    trireme_query { size: u32, strength: u32, data: *const c_void, length: usize, tag: u64, position: trireme_position }
    trireme_subscription {
        size: u32, feed: u32, from: u32, reserved: u32, tag: u64, position: trireme_position, cursor: *const c_char,
        shards: *const u32, shard_count: usize,
    }
    trireme_completion {
        size: u32, kind: u32, tag: u64, data: *const c_void, length: usize, position: trireme_position, code: i32, version: u32,
        time_us: u64, session: u64,
    }
    trireme_client_status { size: u32, reserved: u32, outstanding: u64, session: trireme_session }
    trireme_shard { size: u32, id: u32, outstanding: u64, session: trireme_session }
    trireme_backup_file { size: u32, flags: u32, path: *const c_char, key_file: *const c_char, pool: *const c_char }
    trireme_backup_summary {
        size: u32, reserved: u32, cluster: trireme_cluster, new_cluster: trireme_cluster, slot: u64, time_us: u64,
    }
    trireme_survival {
        size: u32, member: u32, is_damaged: u32, has_diverged: u32, slot: u64, time_us: u64, voted_slots: u64,
        slots_behind_gap: u64, slots_left_out: u64,
    }
    trireme_recovery {
        size: u32, reserved: u32, path: *const c_char, before_slot: u64,
        accepts_loss: Option<unsafe extern "C" fn(*mut c_void, *const trireme_survival) -> c_int>,
    }
}

functions! {
    trireme_version() -> *const c_char;
    trireme_code_name(code: c_int) -> *const c_char;
    trireme_position_format(
        position: *const trireme_position, text: *mut c_char, capacity: usize, error: *mut trireme_error
    ) -> c_int;
    trireme_position_parse(text: *const c_char, position: *mut trireme_position, error: *mut trireme_error) -> c_int;
    trireme_reply(
        effects: *mut trireme_effects, index: u32, data: *const c_void, length: usize, error: *mut trireme_error
    ) -> c_int;
    trireme_reply_packed(
        effects: *mut trireme_effects, first: u32, count: u32, data: *const c_void, length: usize, error: *mut trireme_error
    ) -> c_int;
    trireme_emit(
        effects: *mut trireme_effects, index: u32, data: *const c_void, length: usize, error: *mut trireme_error
    ) -> c_int;
    trireme_refuse_read(effects: *mut trireme_effects, index: u32, error: *mut trireme_error) -> c_int;
    trireme_answers_expire(effects: *mut trireme_effects, time_us: u64, error: *mut trireme_error) -> c_int;
    trireme_fail(is_damage: c_int, why: *const c_char) -> c_int;
    trireme_write(writer: *mut trireme_writer, data: *const c_void, length: usize, error: *mut trireme_error) -> c_int;
    trireme_open(options: *const trireme_options, replica: *mut *mut trireme_replica, error: *mut trireme_error) -> c_int;
    trireme_stop(replica: *mut trireme_replica, timeout_ms: u32, error: *mut trireme_error) -> c_int;
    trireme_replica_free(replica: *mut trireme_replica);
    trireme_listen(
        replica: *mut trireme_replica, address: *const c_char, advertised: *const c_char, port: *mut u16,
        error: *mut trireme_error
    ) -> c_int;
    trireme_reload_access(replica: *mut trireme_replica, error: *mut trireme_error) -> c_int;
    trireme_position_compare(first: *const trireme_position, second: *const trireme_position) -> c_int;
    trireme_is_in_callback() -> c_int;
    trireme_user_of(effects: *mut trireme_effects, index: u32, name: *mut trireme_bytes, error: *mut trireme_error) -> c_int;
    trireme_reload_keys(replica: *mut trireme_replica, error: *mut trireme_error) -> c_int;
    trireme_await_status(
        replica: *mut trireme_replica, status: *mut trireme_status, timeout_ms: i32, error: *mut trireme_error
    ) -> c_int;
    trireme_hand_over(replica: *mut trireme_replica, member: u32, error: *mut trireme_error) -> c_int;
    trireme_readmit(replica: *mut trireme_replica, error: *mut trireme_error) -> c_int;
    trireme_snapshot(replica: *mut trireme_replica, timeout_ms: i32, slot: *mut u64, error: *mut trireme_error) -> c_int;
    trireme_get_feed_bounds(
        replica: *mut trireme_replica, feed: u32, oldest: *mut trireme_position, newest: *mut trireme_position,
        error: *mut trireme_error
    ) -> c_int;
    trireme_open_remote_hold(
        options: *const trireme_connect_options, name: *const c_char, feed: u32, bound_bytes: u64,
        hold: *mut *mut trireme_remote_hold, error: *mut trireme_error
    ) -> c_int;
    trireme_keep_remote_hold(
        hold: *mut trireme_remote_hold, after: *const c_char, timeout_ms: i32, error: *mut trireme_error
    ) -> c_int;
    trireme_release_remote_hold(hold: *mut trireme_remote_hold, timeout_ms: i32, error: *mut trireme_error) -> c_int;
    trireme_remote_hold_free(hold: *mut trireme_remote_hold);
    trireme_stop_listening(replica: *mut trireme_replica, error: *mut trireme_error) -> c_int;
    trireme_get_status(replica: *mut trireme_replica, status: *mut trireme_status, error: *mut trireme_error) -> c_int;
    trireme_get_members(
        replica: *mut trireme_replica, members: *mut trireme_member, capacity: usize, count: *mut usize,
        error: *mut trireme_error
    ) -> c_int;
    trireme_get_configuration(
        replica: *mut trireme_replica, json: *mut c_char, capacity: usize, length: *mut usize, error: *mut trireme_error
    ) -> c_int;
    trireme_change_members(
        replica: *mut trireme_replica, change: *const trireme_change, timeout_ms: i32, member: *mut i32,
        error: *mut trireme_error
    ) -> c_int;
    trireme_is_ok_to_stop(replica: *mut trireme_replica, member: u32, is_ok: *mut u32, error: *mut trireme_error) -> c_int;
    trireme_set_hold(
        replica: *mut trireme_replica, hold: *const trireme_hold, timeout_ms: i32, error: *mut trireme_error
    ) -> c_int;
    trireme_release_hold(replica: *mut trireme_replica, name: *const c_char, timeout_ms: i32, error: *mut trireme_error) -> c_int;
    trireme_get_holds(
        replica: *mut trireme_replica, holds: *mut trireme_hold, capacity: usize, count: *mut usize, timeout_ms: i32,
        error: *mut trireme_error
    ) -> c_int;
    trireme_attach(
        replica: *mut trireme_replica, options: *const trireme_attach_options, client: *mut *mut trireme_client,
        error: *mut trireme_error
    ) -> c_int;
    trireme_connect(
        options: *const trireme_connect_options, timeout_ms: i32, client: *mut *mut trireme_client, error: *mut trireme_error
    ) -> c_int;
    trireme_wait_connected(client: *mut trireme_client, timeout_ms: i32, error: *mut trireme_error) -> c_int;
    trireme_close(client: *mut trireme_client, timeout_ms: i32, error: *mut trireme_error) -> c_int;
    trireme_client_free(client: *mut trireme_client);
    trireme_start_agent(
        replica: *mut trireme_replica, options: *const trireme_agent_options, agent: *mut *mut trireme_agent, error: *mut trireme_error
    ) -> c_int;
    trireme_wake_agent(agent: *mut trireme_agent, error: *mut trireme_error) -> c_int;
    trireme_agent_free(agent: *mut trireme_agent);
    trireme_submit(
        client: *mut trireme_client, commands: *const trireme_command, count: usize, taken: *mut usize,
        error: *mut trireme_error
    ) -> c_int;
    trireme_submit_packed(
        client: *mut trireme_client, first: *const trireme_command, count: usize, taken: *mut usize, error: *mut trireme_error
    ) -> c_int;
    trireme_read(
        client: *mut trireme_client, queries: *const trireme_query, count: usize, taken: *mut usize, error: *mut trireme_error
    ) -> c_int;
    trireme_subscribe(client: *mut trireme_client, subscription: *const trireme_subscription, error: *mut trireme_error) -> c_int;
    trireme_abandon_read(client: *mut trireme_client, tag: u64, error: *mut trireme_error) -> c_int;
    trireme_unsubscribe(client: *mut trireme_client, tag: u64, error: *mut trireme_error) -> c_int;
    trireme_open_session(client: *mut trireme_client, idle_ms: u32, tag: u64, error: *mut trireme_error) -> c_int;
    trireme_keep_alive(
        client: *mut trireme_client, session: *const trireme_session, oldest_unanswered: u64, tag: u64,
        error: *mut trireme_error
    ) -> c_int;
    trireme_close_session(
        client: *mut trireme_client, session: *const trireme_session, tag: u64, error: *mut trireme_error
    ) -> c_int;
    trireme_session_of(reply: *const trireme_completion, session: *mut trireme_session, error: *mut trireme_error) -> c_int;
    trireme_poll(
        client: *mut trireme_client, completions: *mut trireme_completion, capacity: usize, timeout_ms: i32, count: *mut usize,
        error: *mut trireme_error
    ) -> c_int;
    trireme_descriptor(client: *mut trireme_client, descriptor: *mut c_int, error: *mut trireme_error) -> c_int;
    trireme_wake(client: *mut trireme_client, error: *mut trireme_error) -> c_int;
    trireme_get_client_status(
        client: *mut trireme_client, status: *mut trireme_client_status, error: *mut trireme_error
    ) -> c_int;
    trireme_submit_by_key(
        client: *mut trireme_client, commands: *const trireme_command, keys: *const trireme_bytes, count: usize,
        taken: *mut usize, error: *mut trireme_error
    ) -> c_int;
    trireme_read_by_key(
        client: *mut trireme_client, queries: *const trireme_query, keys: *const trireme_bytes, count: usize, taken: *mut usize,
        error: *mut trireme_error
    ) -> c_int;
    trireme_read_share(
        client: *mut trireme_client, queries: *const trireme_query, shard: u32, count: usize, taken: *mut usize,
        error: *mut trireme_error
    ) -> c_int;
    trireme_get_shards(
        client: *mut trireme_client, shards: *mut trireme_shard, capacity: usize, count: *mut usize, error: *mut trireme_error
    ) -> c_int;
    trireme_shard_of(
        client: *mut trireme_client, key: *const c_void, length: usize, shard: *mut u32, error: *mut trireme_error
    ) -> c_int;
    trireme_get_cursor(
        client: *mut trireme_client, tag: u64, text: *mut c_char, capacity: usize, length: *mut usize, error: *mut trireme_error
    ) -> c_int;
    trireme_open_host(options: *const trireme_options, host: *mut *mut trireme_host, error: *mut trireme_error) -> c_int;
    trireme_stop_host(host: *mut trireme_host, timeout_ms: u32, error: *mut trireme_error) -> c_int;
    trireme_host_free(host: *mut trireme_host);
    trireme_reload_host_access(host: *mut trireme_host, error: *mut trireme_error) -> c_int;
    trireme_host_replica(
        host: *mut trireme_host, shard: u32, replica: *mut *mut trireme_replica, error: *mut trireme_error
    ) -> c_int;
    trireme_attach_host(
        host: *mut trireme_host, options: *const trireme_connect_options, client: *mut *mut trireme_client,
        error: *mut trireme_error
    ) -> c_int;
    trireme_backup(
        replica: *mut trireme_replica, file: *const trireme_backup_file, timeout_ms: i32, summary: *mut trireme_backup_summary,
        error: *mut trireme_error
    ) -> c_int;
    trireme_verify_backup(
        file: *const trireme_backup_file, summary: *mut trireme_backup_summary, error: *mut trireme_error
    ) -> c_int;
    trireme_restore(options: *const trireme_options, file: *const trireme_backup_file, error: *mut trireme_error) -> c_int;
    trireme_recover(
        options: *const trireme_options, recovery: *const trireme_recovery, summary: *mut trireme_backup_summary,
        error: *mut trireme_error
    ) -> c_int;
    trireme_resync(replica: *mut trireme_replica, from: i32, timeout_ms: i32, error: *mut trireme_error) -> c_int;
    trireme_get_metrics(
        replica: *mut trireme_replica, text: *mut c_char, capacity: usize, length: *mut usize, error: *mut trireme_error
    ) -> c_int;
    trireme_serve_admin(
        replica: *mut trireme_replica, address: *const c_char, port: *mut u16, error: *mut trireme_error
    ) -> c_int;
    trireme_serve_host_admin(host: *mut trireme_host, address: *const c_char, port: *mut u16, error: *mut trireme_error) -> c_int;
    trireme_fetch_schema(
        options: *const trireme_connect_options, timeout_ms: i32, schema: *mut *mut trireme_schema, error: *mut trireme_error
    ) -> c_int;
    trireme_schema_free(schema: *mut trireme_schema);
    trireme_get_schema(
        schema: *const trireme_schema, json: *mut c_char, capacity: usize, length: *mut usize, error: *mut trireme_error
    ) -> c_int;
    trireme_encode(
        schema: *const trireme_schema, role: u32, flags: u32, json: *const c_char, data: *mut c_void, capacity: usize, length: *mut usize,
        error: *mut trireme_error
    ) -> c_int;
    trireme_decode(
        schema: *const trireme_schema, role: u32, flags: u32, value: *const trireme_bytes, json: *mut c_char, capacity: usize,
        length: *mut usize, error: *mut trireme_error
    ) -> c_int;
}
