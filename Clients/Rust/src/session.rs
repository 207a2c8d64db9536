//! Sessions of a client in a replica's process. The manual is `docs/coding/sessions.md`.
use crate::error::{checked, size_of, Error};
use crate::position::Position;
use crate::sys::*;
use std::os::raw::c_int;
use std::time::Duration;

/// A session. It is valid at every replica, so you may store it and go on elsewhere.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SessionId {
    /// The ID of its cluster.
    pub cluster: u128,
    /// As the state machine sees it.
    pub number: u64,
}

impl SessionId {
    /// From the reply to [`Request::open_session`](crate::Request::open_session).
    pub fn of(reply: &[u8], position: Position) -> Result<Self, Error> {
        let (size, mut raw) = (size_of::<trireme_completion>(), trireme_session::default());
        let done = trireme_completion {
            size,
            data: reply.as_ptr().cast(),
            length: reply.len(),
            position: position.0,
            ..Default::default()
        };
        checked(|error| unsafe { trireme_session_of(&done, &mut raw, error) })?;
        Ok(Self { cluster: (u128::from(raw.cluster.high) << 64) | u128::from(raw.cluster.low), number: raw.number })
    }
    pub(crate) fn raw(self) -> trireme_session {
        trireme_session {
            cluster: trireme_cluster { high: (self.cluster >> 64) as u64, low: self.cluster as u64 },
            number: self.number,
        }
    }
}

/// Of all copies of a command with this ID, one is executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CommandId {
    /// Its session.
    pub session: SessionId,
    /// Count from 0. It must be less than 65,536 above `oldest_unanswered`.
    pub number: u64,
    /// The cluster forgets the replies below it.
    pub oldest_unanswered: u64,
}

/// A request for the table of sessions.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Control {
    Open(Duration),
    KeepAlive(SessionId, u64),
    Close(SessionId),
}

impl Control {
    /// # Safety
    /// As for `trireme_submit`.
    pub unsafe fn submit(self, client: *mut trireme_client, tag: u64, taken: *mut usize, error: *mut trireme_error) -> c_int {
        let code = match self {
            Self::Open(idle) => trireme_open_session(client, idle.as_millis().clamp(1, u32::MAX.into()) as u32, tag, error),
            Self::KeepAlive(session, oldest) => trireme_keep_alive(client, &session.raw(), oldest, tag, error),
            Self::Close(session) => trireme_close_session(client, &session.raw(), tag, error),
        };
        *taken = usize::from(code == TRIREME_OK);
        code
    }
}
