//! A client on the replica's own thread. The manual is `docs/coding/agents.md`.
use crate::callbacks::guarded;
use crate::connection::{Completion, Connection};
use crate::error::{checked, Error};
use crate::request::Request;
use crate::sys::*;
use std::marker::PhantomData;
use std::ops::Range;
use std::os::raw::c_void;
use std::os::unix::io::{AsRawFd, BorrowedFd};
use std::ptr;

/// Zero means the default.
#[derive(Clone, Copy, Debug, Default)]
pub struct AgentOptions<'a> {
    /// Leads to a call whenever it is readable. The library watches a duplicate.
    pub descriptor: Option<BorrowedFd<'a>>,
    /// Requests that may be unanswered at a time.
    pub outstanding: u32,
    /// A reply waits until so many more members than a quorum hold its command.
    pub extra_copies: u32,
}

/// One call of an agent. None of its methods waits.
pub struct Turn<'a> {
    connection: &'a mut Connection,
    raw: &'a mut trireme_turn,
    /// The completions of the last poll that outlast a panic.
    unread: &'a mut Range<usize>,
    thread: PhantomData<*mut ()>,
}

impl Turn<'_> {
    /// Takes a command or a read, without allocation. Returns false while there is no room: try again in a later call.
    pub fn send(&mut self, request: Request<&[u8]>, tag: u64) -> Result<bool, Error> {
        let client = self.connection.as_ptr();
        let taken = Connection::taking(|taken, error| match (request.kind().0, request.control) {
            (_, Some(control)) => unsafe { control.submit(client, tag, taken, error) },
            (true, _) => unsafe { trireme_read(client, &request.raw_query(tag), 1, taken, error) },
            (false, _) => unsafe { trireme_submit(client, &request.raw_command(tag), 1, taken, error) },
        });
        Ok(taken? == 1)
    }
    /// As [`Connection::send_packed`].
    pub fn send_packed(&mut self, commands: &[u8], length: usize, first_tag: u64) -> Result<usize, Error> {
        self.connection.send_packed(commands, length, first_tag)
    }
    /// Hands each completion that has arrived to `take`.
    #[inline]
    pub fn collect(&mut self, mut take: impl FnMut(&Completion)) {
        loop {
            self.unread.by_ref().for_each(|place| take(&self.connection.completions[place]));
            *self.unread = 0..self.connection.poll(None).map_or(0, <[_]>::len);
            if self.unread.end == 0 {
                return;
            }
        }
    }
    /// When this call began, in nanoseconds of `CLOCK_MONOTONIC`.
    pub fn now(&self) -> u64 {
        self.raw.now_ns
    }
    /// The descriptor is readable. If it still is after this call, another call follows.
    pub fn is_readable(&self) -> bool {
        self.raw.is_readable != 0
    }
    /// A batch leaves right after this call. Only after [`want_room`](Self::want_room).
    pub fn has_room(&self) -> bool {
        self.raw.has_room != 0
    }
    /// The replica takes no commands now, for example without a quorum. No room comes meanwhile, and `send` says why.
    pub fn is_refusing(&self) -> bool {
        self.raw.is_refusing != 0
    }
    /// No call follows. [`collect`](Self::collect) returns every tag that is left.
    pub fn is_last(&self) -> bool {
        self.raw.is_last != 0
    }
    /// Asks for a call at this time at the latest, on the clock of [`now`](Self::now).
    pub fn call_again_at(&mut self, time: u64) {
        self.raw.call_at_ns = time;
    }
    /// Whether the agent also gets a call whenever a batch can leave.
    pub fn want_room(&mut self, wants: bool) {
        self.raw.wants_room = wants.into();
    }
    /// Switch it off while you take no input, or a readable descriptor keeps the replica busy.
    pub fn watch_descriptor(&mut self, watches: bool) {
        self.raw.watches_descriptor = watches.into();
    }
    /// Ends the agent. One last call follows.
    pub fn stop(&mut self) {
        self.raw.stops = 1;
    }
}

/// Dropping it ends the agent, and waits for the last call.
#[must_use = "dropping it ends the agent"]
pub struct Agent(*mut trireme_agent);

// SAFETY: any thread may wake or free an agent.
unsafe impl Send for Agent {}
unsafe impl Sync for Agent {}

struct State<F> {
    work: F,
    connection: Option<Connection>,
    unread: Range<usize>,
}

/// The last call frees the state.
unsafe extern "C" fn call<F: FnMut(Turn)>(user: *mut c_void, client: *mut trireme_client, raw: *mut trireme_turn) {
    let (state, raw) = (&mut *user.cast::<State<F>>(), &mut *raw);
    let connection = state.connection.get_or_insert_with(|| Connection::around(client));
    if guarded(|| (state.work)(Turn { connection, raw, unread: &mut state.unread, thread: PhantomData })).is_none() {
        raw.stops = 1;
    }
    if raw.is_last != 0 {
        guarded(|| drop(Box::from_raw(user.cast::<State<F>>())));
    }
}

impl Agent {
    pub(crate) fn start<F: FnMut(Turn) + Send + 'static>(
        replica: *mut trireme_replica,
        options: &AgentOptions,
        work: F,
    ) -> Result<Self, Error> {
        let state = Box::into_raw(Box::new(State { work, connection: None, unread: 0..0 }));
        let raw = trireme_agent_options {
            size: std::mem::size_of::<trireme_agent_options>() as u32,
            flags: options.descriptor.map_or(0, |_| TRIREME_WATCH),
            work: Some(call::<F>),
            user: state.cast(),
            descriptor: options.descriptor.map_or(-1, |descriptor| descriptor.as_raw_fd()),
            outstanding: options.outstanding,
            extra_copies: options.extra_copies,
            reserved: 0,
        };
        let mut agent = ptr::null_mut();
        let result = checked(|error| unsafe { trireme_start_agent(replica, &raw, &mut agent, error) });
        if result.is_err() {
            // SAFETY: no call comes after a failure.
            drop(unsafe { Box::from_raw(state) });
        }
        result.map(|()| Self(agent))
    }
    /// Asks for a call soon, for example after you have put work into a queue that the agent reads.
    pub fn wake(&self) {
        unsafe { trireme_wake_agent(self.0, ptr::null_mut()) };
    }
}

impl Drop for Agent {
    fn drop(&mut self) {
        unsafe { trireme_agent_free(self.0) }
    }
}
