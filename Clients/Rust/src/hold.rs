//! Holds, which make every replica keep a feed's entries for a consumer. Each call blocks, and may be repeated after any error.
use crate::connection::{ConnectOptions, Start};
use crate::error::{checked, list, milliseconds, size_of, Code, Error, Strings};
use crate::position::Position;
use crate::replica::ReplicaView;
use crate::sys::*;
use std::ffi::CStr;
use std::ptr;
use std::time::Duration;

/// What a feed gives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FeedKind {
    /// What the state machine has emitted.
    Events = TRIREME_EVENTS as isize,
    /// What it has executed.
    Commands = TRIREME_COMMANDS as isize,
}

/// A consumer's claim on the entries that it has not handled yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeedHold {
    /// 1 to 64 bytes.
    pub name: String,
    /// The feed that it holds.
    pub kind: FeedKind,
    /// `None` is before the first entry.
    pub after: Option<Position>,
    /// If more bytes follow, the oldest entries are dropped.
    pub bound_bytes: u64,
}

impl ReplicaView<'_> {
    /// Makes a hold, or advances it and sets its bound.
    pub fn set_hold(&self, hold: &FeedHold, timeout: Option<Duration>) -> Result<(), Error> {
        let position = hold.after.map(|after| after.0).unwrap_or_default();
        let mut raw = trireme_hold {
            size: size_of::<trireme_hold>(),
            feed: hold.kind as u32,
            position,
            bound_bytes: hold.bound_bytes,
            name: [0; 72],
        };
        // It refuses a NUL, which would end the name.
        Strings::default().add(&hold.name)?;
        raw.name.iter_mut().zip(hold.name.bytes()).for_each(|(target, byte)| *target = byte as _);
        checked(|error| unsafe { trireme_set_hold(self.as_ptr(), &raw, milliseconds(timeout), error) })
    }
    /// It is no error if there is no such hold.
    pub fn release_hold(&self, name: &str, timeout: Option<Duration>) -> Result<(), Error> {
        let mut strings = Strings::default();
        let name = strings.add(name)?;
        checked(|error| unsafe { trireme_release_hold(self.as_ptr(), name, milliseconds(timeout), error) })
    }
    /// All holds of the cluster.
    pub fn holds(&self, timeout: Option<Duration>) -> Result<Vec<FeedHold>, Error> {
        let empty = trireme_hold { size: size_of::<trireme_hold>(), ..Default::default() };
        let all = list(empty, |all, capacity, count, error| unsafe {
            trireme_get_holds(self.as_ptr(), all, capacity, count, milliseconds(timeout), error)
        })?;
        let hold = |raw: &trireme_hold| FeedHold {
            name: unsafe { CStr::from_ptr(raw.name.as_ptr()) }.to_string_lossy().into(),
            kind: if raw.feed == TRIREME_EVENTS { FeedKind::Events } else { FeedKind::Commands },
            after: (raw.position.slot > 0).then_some(Position(raw.position)),
            bound_bytes: raw.bound_bytes,
        };
        Ok(all.iter().map(hold).collect())
    }
    /// This replica keeps the entries after the first position, up to the second.
    pub fn feed_bounds(&self, kind: FeedKind) -> Result<Option<(Position, Position)>, Error> {
        let none = Position(Default::default());
        let (mut oldest, mut newest) = (none, none);
        checked(|error| unsafe { trireme_get_feed_bounds(self.as_ptr(), kind as u32, &mut oldest.0, &mut newest.0, error) })?;
        Ok((newest != none).then_some((oldest, newest)))
    }
}

/// The hold of a consumer on another host, in each shard. Dropping it does not release the hold.
pub struct RemoteHold(*mut trireme_remote_hold);
// SAFETY: the library lets any thread call it.
unsafe impl Send for RemoteHold {}
unsafe impl Sync for RemoteHold {}

impl RemoteHold {
    /// Sends nothing yet. The options' user needs the permission `write`.
    pub fn new(options: &ConnectOptions, name: &str, kind: FeedKind, bound_bytes: u64) -> Result<Self, Error> {
        let (mut strings, mut hold) = (Strings::default(), ptr::null_mut());
        let (options, name) = (options.raw(&mut strings)?, strings.add(name)?);
        checked(|error| unsafe { trireme_open_remote_hold(&options, name, kind as u32, bound_bytes, &mut hold, error) })
            .map(|()| Self(hold))
    }
    /// Makes the hold or advances it, so that a subscription can begin at `start`.
    pub fn keep(&self, start: &Start, timeout: Option<Duration>) -> Result<(), Error> {
        let mut strings = Strings::default();
        let after = match start {
            Start::First | Start::OldestKept => ptr::null(),
            Start::After(position) => strings.add(position.to_string())?,
            Start::Cursor(cursor) => strings.add(cursor)?,
            Start::Newest => return Err(Error::new(Code::InvalidArgument, "a hold cannot begin at Newest: pass a position")),
        };
        checked(|error| unsafe { trireme_keep_remote_hold(self.0, after, milliseconds(timeout), error) })
    }
    /// Ends the hold.
    pub fn release(&self, timeout: Option<Duration>) -> Result<(), Error> {
        checked(|error| unsafe { trireme_release_remote_hold(self.0, milliseconds(timeout), error) })
    }
}

impl Drop for RemoteHold {
    fn drop(&mut self) {
        unsafe { trireme_remote_hold_free(self.0) }
    }
}
