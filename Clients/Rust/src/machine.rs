//! What a service implements, and what its methods get. Each of these values lives for one callback, which keeps its pointers valid.
use crate::error::{checked, prepared, slice, Error};
use crate::files::StateFiles;
use crate::sys::{self, trireme_batch, trireme_effects, trireme_error, trireme_moment, trireme_writer};
use std::io;
use std::mem::MaybeUninit;
use std::os::raw::c_int;
use std::sync::Arc;

/// Why a snapshot cannot be written or restored.
pub type Failure = Box<dyn std::error::Error>;

/// The key of a command or a query that needs all partitions, for a machine with `APPLY_ALL` or `ANSWER_ALL`.
pub const ALL_PARTITIONS: u64 = sys::TRIREME_ALL_PARTITIONS;

/// A replicated state. It and its replies and events may depend only on the state and the arguments: no clock, no randomness,
/// no other input, and not the order of a `HashMap`.
///
/// A panic never unwinds into the library. In [`answer`](Self::answer) it refuses that read, and in a snapshot or a restore it counts
/// as an error. Anywhere else it aborts the process, since the state may be half changed.
#[allow(unused_variables, clippy::type_complexity)]
pub trait StateMachine: Send + 'static {
    /// The newest version of its behaviour that this program has.
    const NEWEST_VERSION: u32 = 1;
    /// For a cluster with partitions: gives a command, or a query for `true`, the key that chooses its partition.
    const ROUTE: Option<fn(&[u8], bool) -> u64> = None;
    /// Executes a command that `ROUTE` gives [`ALL_PARTITIONS`], while all partitions wait.
    const APPLY_ALL: Option<fn(&mut [&mut Self], &[u8], &mut Command)> = None;
    /// Answers such a query.
    const ANSWER_ALL: Option<fn(&[&Self], &[u8], &mut Query)> = None;
    /// For a state on disk: gives the part of it that opens and saves its files. Snapshots then include them.
    const FILES: Option<fn(&Self) -> Arc<dyn StateFiles>> = None;
    /// Returns false for a wrong state. Only tests call it, after each step.
    const INVARIANT: Option<fn(&Self) -> bool> = None;

    /// Executes one command.
    fn apply(&mut self, data: &[u8], command: &mut Command);
    /// Writes the whole state.
    fn snapshot(&self, writer: &mut SnapshotWriter) -> Result<(), Failure>;
    /// Replaces the whole state. An error ends the replica.
    fn restore(&mut self, data: &[u8], version: u32) -> Result<(), Failure>;
    /// Equal states have equal digests. Replicas compare them about once a second.
    fn digest(&self) -> u64;

    /// Answers a read. By default it refuses.
    fn answer(&self, data: &[u8], query: &mut Query) {
        query.refuse();
    }
    /// When [`fire`](Self::fire) is due, in microseconds since 1970.
    fn next_timer(&self) -> Option<u64> {
        None
    }
    /// Runs the timers that are due.
    fn fire(&mut self, moment: &mut Moment) {}
    /// No command of this session follows.
    fn session_ended(&mut self, session: u64, has_expired: bool, moment: &mut Moment) {}

    /// For a large state: begins a snapshot in pieces. Commands run between the pieces, and all pieces must show the state of now.
    fn begin_snapshot(&mut self, writer: &mut SnapshotWriter) -> Result<Progress, Failure> {
        self.snapshot(writer).map(|()| Progress::Done)
    }
    /// Writes about `budget` more bytes.
    fn continue_snapshot(&mut self, budget: usize, writer: &mut SnapshotWriter) -> Result<Progress, Failure> {
        Err("begin_snapshot has returned More: implement continue_snapshot".into())
    }
    /// The snapshot is complete, or is given up.
    fn end_snapshot(&mut self) {}
    /// Bytes that commands have set aside for the snapshot.
    fn snapshot_backlog(&self) -> usize {
        0
    }
    /// Returns how many bytes it has taken. The rest comes again with the next piece.
    fn restore_piece(&mut self, piece: Piece) -> Result<usize, Failure> {
        match piece.is_last {
            true => self.restore(piece.data, piece.version).map(|()| piece.data.len()),
            false => Ok(0),
        }
    }
}

/// Which state is to be made.
#[derive(Clone, Copy, Debug)]
pub struct Place {
    /// 0 in a cluster without shards.
    pub shard: u32,
    /// 0 in a cluster without partitions.
    pub partition: u32,
}

/// How far a snapshot has got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// It is complete.
    Done,
    /// More pieces follow.
    More,
}

/// A part of a snapshot.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct Piece<'a> {
    pub data: &'a [u8],
    pub version: u32,
    pub is_first: bool,
    pub is_last: bool,
}

/// The library refuses only more than 1 GiB, and a call out of turn.
#[inline(always)]
fn expect(call: impl FnOnce(*mut trireme_error) -> c_int) {
    // A panic in place would keep compilers from inlining the calls that run for each command.
    #[cold]
    #[inline(never)]
    unsafe fn fail(error: *const trireme_error) -> ! {
        panic!("{}", Error::of(error))
    }
    let mut error = MaybeUninit::uninit();
    if call(prepared(&mut error)) != sys::TRIREME_OK {
        // SAFETY: the call has failed, so it has filled the error.
        unsafe { fail(error.as_ptr()) }
    }
}

/// What a command and a query share.
pub(crate) struct Turn<'a> {
    pub batch: &'a trireme_batch,
    pub effects: *mut trireme_effects,
    pub index: u32,
    pub wants_reply: bool,
    pub has_replied: bool,
}

impl Turn<'_> {
    #[inline]
    pub fn reply(&mut self, data: &[u8]) {
        assert!(!self.has_replied, "this request has a reply already; it takes one at most");
        if self.wants_reply {
            // SAFETY: see the head of this file.
            expect(|error| unsafe { sys::trireme_reply(self.effects, self.index, data.as_ptr().cast(), data.len(), error) });
        }
        self.has_replied = true;
    }
    /// A gap would make the library copy all later replies.
    #[inline]
    pub fn finish(&mut self) {
        if !self.has_replied {
            self.reply(&[]);
        }
    }
}

#[inline]
fn emit(effects: *mut trireme_effects, index: u32, event: &[u8]) {
    // SAFETY: see the head of this file.
    expect(|error| unsafe { sys::trireme_emit(effects, index, event.as_ptr().cast(), event.len(), error) });
}

/// The command that is being executed.
pub struct Command<'a>(pub(crate) Turn<'a>);

impl<'a> Command<'a> {
    /// Without it the reply is empty. A second reply panics.
    #[inline]
    pub fn reply(&mut self, data: &[u8]) {
        self.0.reply(data);
    }
    /// Tells the subscribers.
    #[inline]
    pub fn emit(&mut self, event: &[u8]) {
        emit(self.0.effects, self.0.index, event);
    }
    /// The agreed time, in microseconds since 1970.
    pub fn time_us(&self) -> u64 {
        self.0.batch.time_us
    }
    /// The version of the state machine that is in force.
    pub fn version(&self) -> u32 {
        self.0.batch.version
    }
    /// The command's slot, and its index there.
    pub fn place(&self) -> (u64, u32) {
        let (batch, index) = (self.0.batch, self.0.index);
        // SAFETY: a list of the batch has an element for each command.
        (
            batch.slot,
            if batch.indexes.is_null() { batch.first_index + index } else { unsafe { *batch.indexes.add(index as usize) } },
        )
    }
    /// The authenticated user whose remote client sent the command. A local client has none, so grant `None` no rights.
    pub fn user(&self) -> Option<&'a str> {
        let mut name = sys::trireme_bytes::default();
        // SAFETY: see the head of this file.
        expect(|error| unsafe { sys::trireme_user_of(self.0.effects, self.0.index, &mut name, error) });
        std::str::from_utf8(unsafe { slice(name.data, name.length) }).ok().filter(|name| !name.is_empty())
    }
    /// The number of the command's session.
    pub fn session(&self) -> Option<u64> {
        let sessions = self.0.batch.sessions;
        // SAFETY: as in `place`.
        (!sessions.is_null()).then(|| unsafe { *sessions.add(self.0.index as usize) }).filter(|&number| number != 0)
    }
}

/// The read that is being answered.
pub struct Query<'a>(pub(crate) Turn<'a>);

impl Query<'_> {
    /// Without it the answer is empty. A second one panics.
    #[inline]
    pub fn reply(&mut self, data: &[u8]) {
        self.0.reply(data);
    }
    /// The client gets `InvalidArgument`, unless the query has its answer already.
    pub fn refuse(&mut self) {
        if !std::mem::replace(&mut self.0.has_replied, true) {
            // SAFETY: see the head of this file.
            unsafe { sys::trireme_refuse_read(self.0.effects, self.0.index, std::ptr::null_mut()) };
        }
    }
    /// The answer changes at this time without a command, as when a lease ends.
    pub fn expires_at(&mut self, time_us: u64) {
        // SAFETY: see the head of this file.
        expect(|error| unsafe { sys::trireme_answers_expire(self.0.effects, time_us, error) });
    }
    /// The agreed time, in microseconds since 1970.
    pub fn time_us(&self) -> u64 {
        self.0.batch.time_us
    }
}

/// A place between two batches, where a timer fires or a session ends.
pub struct Moment<'a>(pub(crate) &'a trireme_moment, pub(crate) *mut trireme_effects);

impl Moment<'_> {
    /// Tells the subscribers.
    pub fn emit(&mut self, event: &[u8]) {
        emit(self.1, 0, event);
    }
    /// The agreed time, in microseconds since 1970.
    pub fn time_us(&self) -> u64 {
        self.0.time_us
    }
    /// The version of the state machine that is in force.
    pub fn version(&self) -> u32 {
        self.0.version
    }
}

/// Takes a snapshot's bytes, as an [`io::Write`].
pub struct SnapshotWriter<'a>(pub(crate) *mut trireme_writer, pub(crate) &'a u32);

impl SnapshotWriter<'_> {
    /// The version whose form the snapshot must have.
    pub fn version(&self) -> u32 {
        *self.1
    }
}

impl io::Write for SnapshotWriter<'_> {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        let length = data.len().min(1 << 30);
        // SAFETY: see the head of this file.
        let result = checked(|error| unsafe { sys::trireme_write(self.0, data.as_ptr().cast(), length, error) });
        result.map(|()| length).map_err(|error| io::Error::new(io::ErrorKind::Other, error))
    }
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
