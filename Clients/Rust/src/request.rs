//! A command or a query, with its terms.
use crate::error::size_of;
use crate::position::Position;
use crate::session::{CommandId, Control, SessionId};
use crate::sys::*;
use std::time::{Duration, Instant};

/// What a read must see.
#[derive(Clone, Copy, Debug)]
pub enum Strength {
    /// Every command that was acknowledged before it.
    Linearizable,
    /// This position, and all before it.
    AtLeast(Position),
    /// Whatever the replica has.
    Local,
}

/// A command or a query. `B` is a slice for a [`Connection`](crate::Connection), and a vector for a [`Client`](crate::Client).
#[derive(Clone, Debug)]
pub struct Request<B> {
    data: B,
    key: Option<B>,
    deadline: Option<Instant>,
    strength: Option<Strength>,
    id: Option<CommandId>,
    waits_for_lock: bool,
    pub(crate) control: Option<Control>,
}

/// Only for a client in a replica's process. A remote one has a session of its own.
impl<B: AsRef<[u8]> + Default> Request<B> {
    /// Opens a session, which expires when it is idle for so long. Give the reply to [`SessionId::of`].
    pub fn open_session(idle: Duration) -> Self {
        Self::of(Control::Open(idle))
    }
    /// Keeps a session from expiring, and frees its replies below a number.
    pub fn keep_alive(session: SessionId, oldest_unanswered: u64) -> Self {
        Self::of(Control::KeepAlive(session, oldest_unanswered))
    }
    /// Ends a session.
    pub fn close_session(session: SessionId) -> Self {
        Self::of(Control::Close(session))
    }
    fn of(control: Control) -> Self {
        Self { control: Some(control), ..Self::command(B::default()) }
    }
}

impl<B: AsRef<[u8]>> Request<B> {
    /// A command, which the log orders.
    pub fn command(data: B) -> Self {
        Self { data, key: None, deadline: None, strength: None, id: None, waits_for_lock: false, control: None }
    }
    /// A query, which one replica answers.
    pub fn query(data: B, strength: Strength) -> Self {
        Self { strength: Some(strength), ..Self::command(data) }
    }
    /// In a cluster with shards: the key that chooses the shard.
    pub fn key(self, key: B) -> Self {
        Self { key: Some(key), ..self }
    }
    /// For a client in a replica's process: makes it safe to send the command again, also at another replica.
    pub fn id(self, id: CommandId) -> Self {
        Self { id: Some(id), ..self }
    }
    /// While a typed service has locked the key, the command waits for up to 10 s. Later ones may pass it.
    pub fn wait_for_lock(self) -> Self {
        Self { waits_for_lock: true, ..self }
    }
    /// A command is not executed later than so long from now.
    pub fn deadline(self, span: Duration) -> Self {
        Self { deadline: Instant::now().checked_add(span), ..self }
    }

    /// One call of the library takes requests that agree in this: whether they read, and whether they have keys.
    pub(crate) fn is_query(&self) -> bool {
        self.strength.is_some()
    }
    pub(crate) fn kind(&self) -> (bool, bool) {
        (self.is_query(), self.key.is_some())
    }
    /// It is `&[u8]` that the library copies, so `B` cannot change the bytes meanwhile.
    pub(crate) fn borrowed(&self) -> Request<&[u8]> {
        Request {
            data: self.data.as_ref(),
            key: self.key.as_ref().map(B::as_ref),
            deadline: self.deadline,
            strength: self.strength,
            id: self.id,
            waits_for_lock: self.waits_for_lock,
            control: self.control,
        }
    }
}

/// The results point into the request's bytes.
impl Request<&[u8]> {
    pub(crate) fn raw_key(&self) -> trireme_bytes {
        let key = self.key.unwrap_or_default();
        trireme_bytes { data: key.as_ptr().cast(), length: key.len() }
    }
    pub(crate) fn raw_command(&self, tag: u64) -> trireme_command {
        let left = |deadline: Instant| deadline.saturating_duration_since(Instant::now()).as_micros().clamp(1, 1 << 60) as u64;
        trireme_command {
            size: size_of::<trireme_command>(),
            data: self.data.as_ptr().cast(),
            length: self.data.len(),
            tag,
            deadline_us: self.deadline.map_or(0, left),
            flags: u32::from(self.waits_for_lock) * TRIREME_WAIT_FOR_LOCK,
            session: self.id.map(|id| id.session.raw()).unwrap_or_default(),
            number: self.id.map_or(0, |id| id.number),
            oldest_unanswered: self.id.map_or(0, |id| id.oldest_unanswered),
        }
    }
    pub(crate) fn raw_query(&self, tag: u64) -> trireme_query {
        let (strength, position) = match self.strength {
            Some(Strength::AtLeast(position)) => (TRIREME_AT_LEAST, position.0),
            Some(Strength::Local) => (TRIREME_LOCAL, Default::default()),
            _ => (TRIREME_LINEARIZABLE, Default::default()),
        };
        trireme_query {
            size: size_of::<trireme_query>(),
            strength,
            data: self.data.as_ptr().cast(),
            length: self.data.len(),
            tag,
            position,
        }
    }
}
