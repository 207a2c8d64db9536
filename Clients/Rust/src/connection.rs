//! The fast client: one thread submits and polls. `&mut self` keeps a second thread out of the library's client.
use crate::error::{checked, milliseconds, size_of, slice, text, Code, Error, Strings};
use crate::position::Position;
use crate::request::Request;
use crate::sys::*;
use std::os::raw::c_int;
use std::os::unix::io::BorrowedFd;
use std::path::PathBuf;
use std::ptr;
use std::sync::Arc;
use std::time::Duration;

/// How a client reaches its cluster. `None` and 0 mean the default.
#[derive(Clone, Default)]
#[allow(missing_docs)]
pub struct ConnectOptions {
    /// `host:port` of one replica or more, with commas between them.
    pub addresses: String,
    /// Needed for a cluster with shards.
    pub by_key: bool,
    /// A shard that is down and has no room refuses requests, so that they do not hold up those of other shards.
    /// [`crate::Client::connect`] sets it with `by_key`.
    pub fail_fast: bool,
    pub user: Option<String>,
    pub secret: Option<String>,
    /// Uses TLS with the system's authorities. Each of the three paths turns TLS on, too.
    pub tls: bool,
    pub tls_authority: Option<PathBuf>,
    pub tls_certificate: Option<PathBuf>,
    pub tls_private_key: Option<PathBuf>,
    /// Refuses commands once the session has ended, instead of opening another.
    pub one_session: bool,
    /// A [`Connection`]'s requests leave together at its next poll, which saves a system call for each.
    pub send_at_poll: bool,
    /// Requests that may be unanswered.
    pub outstanding: u32,
    pub session_idle: Option<Duration>,
    /// After so long the client leaves a silent replica.
    pub silence_timeout: Option<Duration>,
    /// After so long without progress, connecting and the outstanding requests fail.
    pub timeout: Option<Duration>,
}

impl ConnectOptions {
    /// The defaults, with the addresses to begin with.
    pub fn new(addresses: impl Into<String>) -> Self {
        Self { addresses: addresses.into(), ..Self::default() }
    }
    pub(crate) fn raw(&self, strings: &mut Strings) -> Result<trireme_connect_options, Error> {
        let span = |span| milliseconds(span).max(0) as u32;
        let flags = [
            (self.tls, TRIREME_TLS),
            (self.one_session, TRIREME_ONE_SESSION),
            (self.by_key, TRIREME_BY_KEY),
            (self.fail_fast, TRIREME_FAIL_FAST),
            (self.send_at_poll, TRIREME_SEND_AT_POLL),
        ];
        Ok(trireme_connect_options {
            size: size_of::<trireme_connect_options>(),
            outstanding: self.outstanding,
            addresses: strings.add(&self.addresses)?,
            user: strings.add_optional(self.user.as_ref())?,
            secret: strings.add_optional(self.secret.as_ref())?,
            tls_authority: strings.add_optional(self.tls_authority.as_ref())?,
            tls_certificate: strings.add_optional(self.tls_certificate.as_ref())?,
            tls_private_key: strings.add_optional(self.tls_private_key.as_ref())?,
            flags: flags.iter().map(|&(is_set, bit)| u32::from(is_set) * bit).sum(),
            session_idle_ms: span(self.session_idle),
            silence_timeout_ms: span(self.silence_timeout),
            timeout_ms: span(self.timeout),
            schema: ptr::null(),
        })
    }
}

/// Where a subscription begins.
#[derive(Clone, Debug)]
pub enum Start {
    /// With the cluster's very first entry.
    First,
    /// With the oldest one that the replica keeps.
    OldestKept,
    /// With the next one.
    Newest,
    /// After this position.
    After(Position),
    /// With `by_key`: after a stored cursor.
    Cursor(String),
}

/// The outcome of a request, or an entry of a subscription. It lasts until the next poll.
#[repr(transparent)]
pub struct Completion(pub(crate) trireme_completion);

impl Completion {
    /// The tag that the request had.
    #[inline]
    pub fn tag(&self) -> u64 {
        self.0.tag
    }
    /// The reply or the entry.
    #[inline]
    pub fn value(&self) -> Result<&[u8], Error> {
        // SAFETY: `self` borrows the connection, so nobody polls meanwhile.
        let bytes = unsafe { slice(self.0.data, self.0.length) };
        match self.0.code {
            TRIREME_OK => Ok(bytes),
            code => Err(Error::of_completion(code, bytes, self.0.kind == TRIREME_UNKNOWN)),
        }
    }
    /// Of a reply or an entry. With [`Code::Trimmed`]: the position after which entries are kept.
    pub fn position(&self) -> Position {
        Position(self.0.position)
    }
    /// More completions with this tag follow.
    pub fn is_entry(&self) -> bool {
        self.0.kind == TRIREME_ENTRY
    }
}

struct Handle(*mut trireme_client);
// SAFETY: only `trireme_wake` is called without the one `Connection`, and any thread may do that.
unsafe impl Send for Handle {}
unsafe impl Sync for Handle {}
impl Drop for Handle {
    fn drop(&mut self) {
        unsafe { trireme_client_free(self.0) }
    }
}

/// Ends the wait of a connection's present or next poll, from any thread.
#[derive(Clone)]
pub struct Interrupter(Arc<Handle>);

impl Interrupter {
    /// It never waits.
    pub fn interrupt(&self) {
        unsafe { trireme_wake(self.0 .0, ptr::null_mut()) };
    }
}

/// A client without a thread and without copies. Poll a remote one even while it is idle, or give it to a [`Client`](crate::Client).
pub struct Connection {
    handle: Arc<Handle>,
    pub(crate) completions: Vec<Completion>,
    /// Its replica is in this process.
    pub(crate) is_local: bool,
}
// SAFETY: the completions point into the client, which moves with them.
unsafe impl Send for Connection {}

impl Connection {
    /// Waits until a replica has accepted the client, by default for 10 s. Each of its commands executes once.
    pub fn open(options: &ConnectOptions) -> Result<Self, Error> {
        let mut strings = Strings::default();
        let (raw, timeout) = (options.raw(&mut strings)?, milliseconds(options.timeout.or(Some(Duration::from_secs(10)))));
        Self::make(|client, error| unsafe { trireme_connect(&raw, timeout, client, error) })
            .map(|made| Self { is_local: false, ..made })
    }
    pub(crate) fn make(call: impl FnOnce(*mut *mut trireme_client, *mut trireme_error) -> c_int) -> Result<Self, Error> {
        let mut client = ptr::null_mut();
        checked(|error| call(&mut client, error))?;
        Ok(Self::around(client))
    }

    pub(crate) fn around(client: *mut trireme_client) -> Self {
        let empty = trireme_completion { size: size_of::<trireme_completion>(), ..Default::default() };
        Self { handle: Arc::new(Handle(client)), completions: (0..512).map(|_| Completion(empty)).collect(), is_local: true }
    }

    /// Takes requests with their tags from the first on, and never waits. Each taken tag comes back once from [`poll`](Self::poll).
    ///
    /// It returns how many it has taken: poll, and pass the others again. An error is about the first request, and none is taken then.
    pub fn send(&mut self, requests: &[(Request<&[u8]>, u64)]) -> Result<usize, Error> {
        if let Some((Request { control: Some(control), .. }, tag)) = requests.first() {
            return Self::taking(|taken, error| unsafe { control.submit(self.handle.0, *tag, taken, error) });
        }
        let (reads, has_keys) = requests.first().map_or((false, false), |(first, _)| first.kind());
        let alike =
            || requests.iter().take_while(|(request, _)| request.kind() == (reads, has_keys) && request.control.is_none());
        let keys: Vec<_> = alike().filter(|_| has_keys).map(|(request, _)| request.raw_key()).collect();
        let queries: Vec<_> = alike().filter(|_| reads).map(|(request, tag)| request.raw_query(*tag)).collect();
        let commands: Vec<_> = alike().filter(|_| !reads).map(|(request, tag)| request.raw_command(*tag)).collect();
        let client = self.handle.0;
        Self::taking(|taken, error| unsafe {
            match (reads, has_keys) {
                (false, false) => trireme_submit(client, commands.as_ptr(), commands.len(), taken, error),
                (false, true) => trireme_submit_by_key(client, commands.as_ptr(), keys.as_ptr(), commands.len(), taken, error),
                (true, false) => trireme_read(client, queries.as_ptr(), queries.len(), taken, error),
                (true, true) => trireme_read_by_key(client, queries.as_ptr(), keys.as_ptr(), queries.len(), taken, error),
            }
        })
    }
    /// As [`send`](Self::send), for commands of `length` bytes each whose tags count up. It allocates nothing.
    pub fn send_packed(&mut self, commands: &[u8], length: usize, first_tag: u64) -> Result<usize, Error> {
        if commands.len().checked_rem(length) != Some(0) {
            return Err(Error::new(Code::InvalidArgument, "the bytes are no whole number of commands of that length"));
        }
        let first = trireme_command { length, ..Request::command(commands).raw_command(first_tag) };
        Self::taking(|taken, error| unsafe {
            trireme_submit_packed(self.handle.0, &first, commands.len() / length, taken, error)
        })
    }
    pub(crate) fn taking(call: impl FnOnce(*mut usize, *mut trireme_error) -> c_int) -> Result<usize, Error> {
        let mut taken = 0;
        let result = checked(|error| match call(&mut taken, error) {
            TRIREME_OVERLOADED => TRIREME_OK,
            // The next call reports the error of the first request that is left.
            _ if taken > 0 => TRIREME_OK,
            code => code,
        });
        result.map(|()| taken)
    }

    /// Follows the events, or the executed commands. The tag comes back with any number of entries, and then with one outcome.
    pub fn subscribe(&mut self, start: &Start, of_commands: bool, tag: u64) -> Result<(), Error> {
        let mut strings = Strings::default();
        let feed = if of_commands { TRIREME_COMMANDS } else { TRIREME_EVENTS };
        let mut raw = trireme_subscription { size: size_of::<trireme_subscription>(), feed, tag, ..Default::default() };
        match start {
            Start::First => raw.from = TRIREME_FROM_FIRST,
            Start::OldestKept => raw.from = TRIREME_FROM_OLDEST_KEPT,
            Start::Newest => raw.from = TRIREME_FROM_NEWEST,
            Start::After(position) => (raw.from, raw.position) = (TRIREME_FROM_AFTER, position.0),
            Start::Cursor(cursor) => raw.cursor = strings.add(cursor)?,
        }
        checked(|error| unsafe { trireme_subscribe(self.handle.0, &raw, error) })
    }
    /// The subscription's outcome is an empty reply then.
    pub fn unsubscribe(&mut self, tag: u64) -> Result<(), Error> {
        checked(|error| unsafe { trireme_unsubscribe(self.handle.0, tag, error) })
    }
    /// Says that nobody waits for a read any more, so that it goes to no further replica. Its tag still comes back.
    pub fn abandon_read(&mut self, tag: u64) -> Result<(), Error> {
        checked(|error| unsafe { trireme_abandon_read(self.handle.0, tag, error) })
    }
    /// With `by_key`: a subscription's place after the entries that were polled.
    pub fn cursor(&mut self, tag: u64) -> Result<String, Error> {
        text(|buffer, capacity, length, error| unsafe { trireme_get_cursor(self.handle.0, tag, buffer, capacity, length, error) })
    }

    /// Waits for a completion, for new room, or for an [`Interrupter`]. `None` means no timeout.
    #[inline]
    pub fn poll(&mut self, timeout: Option<Duration>) -> Result<&[Completion], Error> {
        let (all, capacity, mut count) = (self.completions.as_mut_ptr().cast(), self.completions.len(), 0);
        checked(|error| unsafe { trireme_poll(self.handle.0, all, capacity, milliseconds(timeout), &mut count, error) })?;
        Ok(&self.completions[..count])
    }
    /// For an event loop. When it is readable, poll with a timeout of zero until nothing comes.
    pub fn descriptor(&mut self) -> Result<BorrowedFd<'_>, Error> {
        let mut descriptor = -1;
        checked(|error| unsafe { trireme_descriptor(self.handle.0, &mut descriptor, error) })?;
        // SAFETY: the client owns it for as long as it lives.
        Ok(unsafe { BorrowedFd::borrow_raw(descriptor) })
    }
    /// For another thread.
    pub fn interrupter(&self) -> Interrupter {
        Interrupter(self.handle.clone())
    }
    /// Waits for outstanding requests, and ends the session. Poll then for the tags that are left. Dropping does neither.
    pub fn close(&mut self, timeout: Duration) -> Result<(), Error> {
        checked(|error| unsafe { trireme_close(self.handle.0, milliseconds(Some(timeout)), error) })
    }
    /// For the calls of [`sys`](crate::sys) that this crate does not wrap.
    pub fn as_ptr(&mut self) -> *mut trireme_client {
        self.handle.0
    }
}
