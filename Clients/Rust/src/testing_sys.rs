//! The declarations of `trireme_testing.h`, which documents them. A test compiles them against that header.
#![allow(non_camel_case_types, dead_code)]
use crate::sys::{trireme_bytes, trireme_error, trireme_machine};
use std::os::raw::{c_char, c_int, c_void};

opaque!(trireme_test);

constants! {
    TRIREME_FAULT_CRASH: u32 = 1;
    TRIREME_FAULT_LOSS: u32 = 2;
    TRIREME_FAULT_PARTITION: u32 = 4;
    TRIREME_FAULT_SNAPSHOT: u32 = 8;
    TRIREME_FAULT_PAUSE: u32 = 16;
    TRIREME_STEP_SUBMIT: u32 = 0;
    TRIREME_STEP_SEND: u32 = 1;
    TRIREME_STEP_QUERY: u32 = 2;
    TRIREME_STEP_WAIT: u32 = 3;
    TRIREME_STEP_END_SESSION: u32 = 4;
    TRIREME_STEP_SNAPSHOT: u32 = 5;
    TRIREME_STEP_KILL: u32 = 6;
    TRIREME_STEP_ISOLATE: u32 = 7;
    TRIREME_STEP_RESTART: u32 = 8;
    TRIREME_STEP_HEAL: u32 = 9;
    TRIREME_STEP_SETTLE: u32 = 10;
    TRIREME_THE_SEQUENCER: i32 = -1;
    TRIREME_A_FOLLOWER: i32 = -2;
    TRIREME_ANY_MEMBER: i32 = -3;
}

structs! {
    trireme_test_options {
        size: u32, partitions: u32, machine: *const trireme_machine, user: *mut c_void,
        invariant: Option<unsafe extern "C" fn(*mut c_void, *const c_void) -> c_int>,
        version: u32, members: u32, seeds: u32, spared_faults: u32,
    }
    trireme_step { size: u32, kind: u32, data: trireme_bytes, session: u64, wait_us: u64, member: i32, reserved: u32 }
    trireme_outcome { reply: trireme_bytes, events: *const trireme_bytes, event_count: usize, time_us: u64 }
}

functions! {
    trireme_test_open(options: *const trireme_test_options, test: *mut *mut trireme_test, error: *mut trireme_error) -> c_int;
    trireme_test_free(test: *mut trireme_test);
    trireme_simulate(
        options: *const trireme_test_options,
        body: Option<unsafe extern "C" fn(*mut c_void, *mut trireme_test, *mut trireme_error) -> c_int>, context: *mut c_void,
        error: *mut trireme_error
    ) -> c_int;
    trireme_test_step(
        test: *mut trireme_test, step: *const trireme_step, outcome: *mut *const trireme_outcome, error: *mut trireme_error
    ) -> c_int;
    trireme_test_open_session(test: *mut trireme_test, name: *const c_char, session: *mut u64, error: *mut trireme_error) -> c_int;
    trireme_test_state(test: *mut trireme_test, partition: u32, state: *mut *const c_void, error: *mut trireme_error) -> c_int;
    trireme_test_random(test: *mut trireme_test) -> u64;
    trireme_check_determinism(
        test: *mut trireme_test, site: *const c_char, arguments: *const c_char, error: *mut trireme_error
    ) -> c_int;
}
