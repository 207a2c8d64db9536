//! A replicated counter: one process for each replica. README.md says how to build and start it.
//!
//! A command is an amount of 8 bytes, and its reply is the new total. A read gives the total. Each command emits an event:
//! the new total, and then the amount. All numbers are little-endian. A command of another length gets an empty reply.
mod sys;

use std::ffi::CString;
use std::os::raw::{c_int, c_void};
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::process::{self, ExitCode};
use std::ptr::{null, null_mut};
use sys::*;

#[derive(Default)]
struct Counter {
    total: u64,
}

/// A panic must not unwind into the library. It ends the process, since the state may be half changed.
fn guarded<T>(body: impl FnOnce() -> T) -> T {
    catch_unwind(AssertUnwindSafe(body)).unwrap_or_else(|_| process::abort())
}

// In each callback, `state` is what `create` has returned. The library never runs two callbacks at once for one state.

unsafe extern "C" fn create(_user: *mut c_void, _partition: u32) -> *mut c_void {
    guarded(|| Box::into_raw(Box::<Counter>::default()).cast())
}

unsafe extern "C" fn destroy(state: *mut c_void) {
    guarded(|| drop(Box::from_raw(state.cast::<Counter>())))
}

unsafe extern "C" fn apply(state: *mut c_void, batch: *const Batch, effects: *mut Effects) {
    let counter = &mut *state.cast::<Counter>();
    guarded(|| {
        for (index, command) in (*batch).commands() {
            if let Ok(amount) = <[u8; 8]>::try_from(command) {
                counter.total = counter.total.wrapping_add(u64::from_le_bytes(amount));
                let event = [counter.total.to_le_bytes(), amount];
                trireme_reply(effects, index, event[0].as_ptr(), 8, null_mut());
                trireme_emit(effects, index, event.as_ptr().cast(), 16, null_mut());
            }
        }
    })
}

unsafe extern "C" fn query(state: *const c_void, queries: *const Batch, effects: *mut Effects) {
    let total = (*state.cast::<Counter>()).total.to_le_bytes();
    guarded(|| {
        for (index, _query) in (*queries).commands() {
            trireme_reply(effects, index, total.as_ptr(), total.len(), null_mut());
        }
    })
}

unsafe extern "C" fn snapshot(state: *mut c_void, _version: u32, writer: *mut Writer) -> c_int {
    guarded(|| trireme_write(writer, (*state.cast::<Counter>()).total.to_le_bytes().as_ptr(), 8, null_mut()))
}

unsafe extern "C" fn restore(state: *mut c_void, _version: u32, data: *const u8, length: usize) -> c_int {
    guarded(|| match slice(data, length).try_into() {
        Ok(total) => {
            *state.cast() = Counter { total: u64::from_le_bytes(total) };
            0
        }
        Err(_) => 1,
    })
}

unsafe extern "C" fn digest(state: *const c_void) -> u64 {
    guarded(|| (*state.cast::<Counter>()).total)
}

/// The library has logged why. This wakes the main thread.
extern "C" fn failed(_user: *mut c_void, _why: *const Error) {
    unsafe { kill(process::id() as c_int, SIGUSR1) };
}

fn serve(arguments: &[String]) -> Result<(), String> {
    let usage = "the arguments must be CLUSTER_FILE ID DIRECTORY HOST:PORT [--format | --join]";
    let flags = match arguments {
        [_, _, _, _] => 0,
        [_, _, _, _, start] if start == "--format" => FORMAT,
        [_, _, _, _, start] if start == "--join" => JOIN,
        _ => return Err(usage.into()),
    };
    let id = arguments[1].parse().map_err(|_| usage)?;
    let [file, directory, address] = [0, 2, 3].map(|at| CString::new(&*arguments[at]).expect("arguments have no NUL"));
    let signals = Signals::block(&[SIGINT, SIGTERM, SIGUSR1]);

    let machine =
        Machine { size: size_of::<Machine>(), newest_version: 1, create, destroy, apply, snapshot, restore, digest, query };
    let options =
        Options { flags, failed: Some(failed), command_bytes: 1 << 20, ..Options::new(&file, id, &directory, &machine) };
    let (mut replica, mut port) = (null_mut(), 0);
    checked(|error| unsafe { trireme_open(&options, &mut replica, error) })?;
    let result = checked(|error| unsafe { trireme_listen(replica, address.as_ptr(), null(), &mut port, error) }).and_then(|()| {
        println!("replica {id} listens on port {port}");
        match signals.wait() {
            SIGUSR1 => Err("the replica has failed".into()),
            _ => checked(|error| unsafe { trireme_stop(replica, 2000, error) }),
        }
    });
    unsafe { trireme_replica_free(replica) };
    result
}

fn main() -> ExitCode {
    if let Err(sentence) = serve(&std::env::args().skip(1).collect::<Vec<_>>()) {
        eprintln!("counter: {sentence}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}
