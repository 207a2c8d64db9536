//! The callbacks of a `trireme_machine`, for any [`StateMachine`]. No panic leaves them.
//!
//! In each, `state` is what [`boxed`] has returned. The library never runs two of them at once for one state, except `save_files`.
use crate::error::{size_of, slice};
use crate::files::StateFiles;
use crate::machine::{Command, Failure, Moment, Piece, Progress, Query, SnapshotWriter, StateMachine, Turn};
use crate::read_panics;
use crate::sys::*;
use std::ffi::{CStr, OsStr};
use std::io::Write;
use std::os::raw::{c_char, c_int, c_void};
use std::os::unix::ffi::OsStrExt;
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::path::Path;
use std::sync::Arc;

struct State<M> {
    machine: M,
    snapshot_version: u32,
    /// Another thread reads it during `save_files`, so no callback borrows the whole struct.
    files: Option<Arc<dyn StateFiles>>,
}

pub(crate) fn boxed<M: StateMachine>(machine: M) -> *mut c_void {
    let files = M::FILES.map(|of| of(&machine));
    Box::into_raw(Box::new(State { machine, snapshot_version: 0, files })).cast()
}

/// All but `create_in_shard`.
pub(crate) fn of<M: StateMachine>() -> trireme_machine {
    read_panics::install_hook();
    trireme_machine {
        size: size_of::<trireme_machine>(),
        newest_version: M::NEWEST_VERSION,
        destroy: Some(destroy::<M>),
        apply: Some(apply::<M>),
        query: Some(query::<M>),
        digest: Some(digest::<M>),
        snapshot: Some(snapshot::<M>),
        snapshot_piece: Some(snapshot_piece::<M>),
        snapshot_end: Some(snapshot_end::<M>),
        snapshot_backlog: Some(snapshot_backlog::<M>),
        restore_piece: Some(restore_piece::<M>),
        next_timer: Some(next_timer::<M>),
        fire: Some(fire::<M>),
        session_ended: Some(session_ended::<M>),
        route: M::ROUTE.map(|_| route::<M> as _),
        apply_all: M::APPLY_ALL.map(|_| apply_all::<M> as _),
        query_all: M::ANSWER_ALL.map(|_| query_all::<M> as _),
        open_files: M::FILES.map(|_| open_files::<M> as _),
        save_files: M::FILES.map(|_| save_files::<M> as _),
        ..Default::default()
    }
}

/// `None` after a panic, which the panic hook has reported.
#[inline]
pub(crate) fn guarded<T>(body: impl FnOnce() -> T) -> Option<T> {
    // A payload's destructor may panic, too.
    catch_unwind(AssertUnwindSafe(body))
        .map_err(|payload| catch_unwind(AssertUnwindSafe(|| drop(payload))).map_err(std::mem::forget))
        .ok()
}

/// The state may be half changed, so no reply and no snapshot may leave this process.
#[inline]
fn or_abort<T>(body: impl FnOnce() -> T) -> T {
    catch_unwind(AssertUnwindSafe(body)).unwrap_or_else(|payload| abort_for(&*payload))
}

/// A test harness holds the panic hook's output back, and the abort would lose that.
#[cold]
fn abort_for(payload: &dyn std::any::Any) -> ! {
    let text = payload.downcast_ref::<String>().map(String::as_str).or_else(|| payload.downcast_ref().copied());
    let _ = writeln!(std::io::stderr(), "trireme: the state machine has panicked: {}", text.unwrap_or("(no text)"));
    std::process::abort()
}

fn status(callback: &str, body: impl FnOnce() -> Result<Progress, Failure>) -> c_int {
    let report = |failure| writeln!(std::io::stderr(), "trireme: {callback} has failed: {failure}");
    match guarded(|| body().map_err(report)) {
        Some(Ok(Progress::Done)) => 0,
        Some(Ok(Progress::More)) => TRIREME_MORE,
        _ => 1,
    }
}

pub(crate) unsafe fn machine<'a, M>(state: *const c_void) -> &'a M {
    &(*state.cast::<State<M>>()).machine
}
unsafe fn machine_mut<'a, M>(state: *mut c_void) -> &'a mut M {
    &mut (*state.cast::<State<M>>()).machine
}

#[inline]
unsafe fn turns(batch: &trireme_batch, effects: *mut trireme_effects) -> impl Iterator<Item = (&[u8], Turn<'_>)> {
    let (commands, wants_reply) = (batch.commands, batch.wants_replies != 0);
    (0..batch.count).map(move |index| {
        let command = *commands.add(index as usize);
        (slice(command.data, command.length), Turn { batch, effects, index, wants_reply, has_replied: false })
    })
}

unsafe extern "C" fn destroy<M>(state: *mut c_void) {
    guarded(|| drop(Box::from_raw(state.cast::<State<M>>())));
}

unsafe extern "C" fn apply<M: StateMachine>(state: *mut c_void, batch: *const trireme_batch, effects: *mut trireme_effects) {
    let machine = machine_mut::<M>(state);
    each_command(batch, effects, |data, command| machine.apply(data, command))
}

unsafe extern "C" fn apply_all<M: StateMachine>(
    states: *const *mut c_void,
    count: u32,
    batch: *const trireme_batch,
    effects: *mut trireme_effects,
) {
    let mut all: Vec<&mut M> = Vec::with_capacity(count as usize);
    each_command(batch, effects, |data, command| {
        // The command before may have reordered the list.
        all.clear();
        all.extend((0..count as usize).map(|place| machine_mut::<M>(*states.add(place))));
        M::APPLY_ALL.map_or((), |apply| apply(&mut all, data, command))
    })
}

#[inline(always)]
unsafe fn each_command(batch: *const trireme_batch, effects: *mut trireme_effects, mut execute: impl FnMut(&[u8], &mut Command)) {
    or_abort(|| {
        for (data, turn) in turns(&*batch, effects) {
            let mut command = Command(turn);
            execute(data, &mut command);
            command.0.finish();
        }
    })
}

unsafe extern "C" fn query<M: StateMachine>(state: *const c_void, batch: *const trireme_batch, effects: *mut trireme_effects) {
    each_query(batch, effects, |data, query| machine::<M>(state).answer(data, query))
}

unsafe extern "C" fn query_all<M: StateMachine>(
    states: *const *const c_void,
    count: u32,
    batch: *const trireme_batch,
    effects: *mut trireme_effects,
) {
    let all: Vec<&M> = (0..count as usize).map(|place| machine(*states.add(place))).collect();
    each_query(batch, effects, |data, query| M::ANSWER_ALL.map_or((), |answer| answer(&all, data, query)))
}

#[inline(always)]
unsafe fn each_query(batch: *const trireme_batch, effects: *mut trireme_effects, answer: impl Fn(&[u8], &mut Query)) {
    read_panics::while_reading(|| {
        for (data, turn) in turns(&*batch, effects) {
            let mut query = Query(Turn { wants_reply: true, ..turn });
            guarded(|| {
                answer(data, &mut query);
                query.0.finish();
            });
            query.refuse();
        }
    })
}

unsafe extern "C" fn digest<M: StateMachine>(state: *const c_void) -> u64 {
    or_abort(|| machine::<M>(state).digest())
}

unsafe extern "C" fn snapshot<M: StateMachine>(state: *mut c_void, version: u32, writer: *mut trireme_writer) -> c_int {
    (*state.cast::<State<M>>()).snapshot_version = version;
    status("the snapshot", || machine_mut::<M>(state).begin_snapshot(&mut SnapshotWriter(writer, &version)))
}

unsafe extern "C" fn snapshot_piece<M: StateMachine>(state: *mut c_void, budget: usize, writer: *mut trireme_writer) -> c_int {
    let version = (*state.cast::<State<M>>()).snapshot_version;
    status("the snapshot", || machine_mut::<M>(state).continue_snapshot(budget, &mut SnapshotWriter(writer, &version)))
}

unsafe fn path<'a>(text: *const c_char) -> &'a Path {
    Path::new(OsStr::from_bytes(CStr::from_ptr(text).to_bytes()))
}

unsafe fn with_files<M>(state: *mut c_void, callback: &str, body: impl FnOnce(&dyn StateFiles) -> Result<(), Failure>) -> c_int {
    status(callback, || (*state.cast::<State<M>>()).files.as_deref().map_or(Ok(()), body).map(|()| Progress::Done))
}

unsafe extern "C" fn open_files<M>(state: *mut c_void, work: *const c_char, saved: *const c_char) -> c_int {
    with_files::<M>(state, "opening the files", |files| files.open(path(work), (!saved.is_null()).then(|| path(saved))))
}

unsafe extern "C" fn save_files<M>(state: *mut c_void, folder: *const c_char) -> c_int {
    with_files::<M>(state, "saving the files", |files| files.save(path(folder)))
}

unsafe extern "C" fn snapshot_end<M: StateMachine>(state: *mut c_void) {
    or_abort(|| machine_mut::<M>(state).end_snapshot())
}

unsafe extern "C" fn snapshot_backlog<M: StateMachine>(state: *const c_void) -> usize {
    or_abort(|| machine::<M>(state).snapshot_backlog())
}

unsafe extern "C" fn restore_piece<M: StateMachine>(state: *mut c_void, raw: *const trireme_piece, used: *mut usize) -> c_int {
    let raw = &*raw;
    let piece =
        Piece { data: slice(raw.data, raw.length), version: raw.version, is_first: raw.is_first != 0, is_last: raw.is_last != 0 };
    status("the restore", || {
        *used = machine_mut::<M>(state).restore_piece(piece)?;
        Ok(Progress::Done)
    })
}

unsafe extern "C" fn next_timer<M: StateMachine>(state: *const c_void) -> u64 {
    or_abort(|| machine::<M>(state).next_timer().unwrap_or(TRIREME_NEVER))
}

unsafe extern "C" fn fire<M: StateMachine>(state: *mut c_void, moment: *const trireme_moment, effects: *mut trireme_effects) {
    or_abort(|| machine_mut::<M>(state).fire(&mut Moment(&*moment, effects)))
}

unsafe extern "C" fn session_ended<M: StateMachine>(
    state: *mut c_void,
    session: u64,
    reason: u32,
    moment: *const trireme_moment,
    effects: *mut trireme_effects,
) {
    or_abort(|| machine_mut::<M>(state).session_ended(session, reason == TRIREME_SESSION_EXPIRED, &mut Moment(&*moment, effects)))
}

unsafe extern "C" fn route<M: StateMachine>(
    _: *mut c_void,
    all: *const trireme_bytes,
    count: u32,
    are_queries: u32,
    keys: *mut u64,
) {
    or_abort(|| {
        for index in 0..count as usize {
            let data = slice((*all.add(index)).data, (*all.add(index)).length);
            // For a machine that never spans partitions, the highest key is one like any other.
            let highest = TRIREME_ALL_PARTITIONS - u64::from(M::APPLY_ALL.is_none() && M::ANSWER_ALL.is_none());
            *keys.add(index) = M::ROUTE.map_or(0, |route| route(data, are_queries != 0)).min(highest);
        }
    })
}
