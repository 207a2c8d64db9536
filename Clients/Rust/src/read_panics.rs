//! Keeps the report of a panic in `answer` from waiting for stderr.
//!
//! Any client can cause such panics as often as it likes. Rust's own hook would fill a pipe that nobody reads, and then stop the replica.

// The clippy of Rust 1.63 objects to what `thread_local!` expands to.
#![allow(clippy::declare_interior_mutable_const)]
use std::cell::Cell;
use std::os::raw::{c_int, c_short, c_ulong};
use std::panic;
use std::sync::Once;

const STDERR: c_int = 2;
const POLLOUT: c_short = 4;
const F_GETPIPE_SZ: c_int = 1032;
const FIONREAD: c_ulong = 0x541B;

/// `struct pollfd`: the descriptor, the events that are wanted, and those that have come.
#[repr(C)]
struct Polled(c_int, c_short, c_short);

extern "C" {
    fn poll(polled: *mut Polled, count: c_ulong, timeout: c_int) -> c_int;
    fn fcntl(descriptor: c_int, command: c_int, ...) -> c_int;
    fn ioctl(descriptor: c_int, request: c_ulong, ...) -> c_int;
}

thread_local!(static IS_READING: Cell<bool> = const { Cell::new(false) });

/// Wraps the hook that the program has set. A hook that it sets later replaces this one.
pub(crate) fn install_hook() {
    static ONCE: Once = Once::new();
    // A thread that unwinds may not change the hook.
    if std::thread::panicking() {
        return;
    }
    ONCE.call_once(|| {
        let former = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if !IS_READING.with(Cell::get) || stderr_has_room() {
                former(info)
            }
        }));
    });
}

/// `body` must catch its panics.
#[inline]
pub(crate) fn while_reading(body: impl FnOnce()) {
    IS_READING.with(|flag| flag.set(true));
    body();
    IS_READING.with(|flag| flag.set(false));
}

/// A pipe must be half empty, since a backtrace is longer than the one page that `poll` promises.
fn stderr_has_room() -> bool {
    let mut unread: c_int = 0;
    // SAFETY: each pointer is to one value of the type that the call writes.
    unsafe {
        let capacity = fcntl(STDERR, F_GETPIPE_SZ);
        let is_filling = capacity > 0 && ioctl(STDERR, FIONREAD, &mut unread) == 0 && unread > capacity / 2;
        !is_filling && poll(&mut Polled(STDERR, POLLOUT, 0), 1, 0) == 1
    }
}
