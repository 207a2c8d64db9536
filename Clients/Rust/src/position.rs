//! Places in the agreed order.
use crate::error::{checked, text, Error, Strings};
use crate::sys::{self, trireme_position};
use std::{cmp::Ordering, fmt, str::FromStr};

/// The place of a reply or an entry. It is valid at every replica. Store it as text.
#[derive(Clone, Copy, Debug)]
pub struct Position(pub(crate) trireme_position);

impl Position {
    /// The slot of the log.
    pub fn slot(&self) -> u64 {
        self.0.slot
    }
    fn parts(&self) -> (u64, u32, u32, u64, u64) {
        (self.0.slot, self.0.index, self.0.number, self.0.cluster.high, self.0.cluster.low)
    }
}

/// Positions of two shards have no order that means anything.
impl Ord for Position {
    fn cmp(&self, other: &Self) -> Ordering {
        unsafe { sys::trireme_position_compare(&self.0, &other.0) }.cmp(&0).then_with(|| self.parts().cmp(&other.parts()))
    }
}
impl PartialOrd for Position {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl PartialEq for Position {
    fn eq(&self, other: &Self) -> bool {
        self.parts() == other.parts()
    }
}
impl Eq for Position {}

impl fmt::Display for Position {
    fn fmt(&self, formatter: &mut fmt::Formatter) -> fmt::Result {
        // SAFETY: the buffer has the capacity, and ends with a NUL.
        let formatted = text(|buffer, capacity, length, error| unsafe {
            let code = sys::trireme_position_format(&self.0, buffer, capacity, error);
            *length = std::ffi::CStr::from_ptr(buffer).to_bytes().len();
            code
        });
        formatter.write_str(&formatted.map_err(|_| fmt::Error)?)
    }
}

impl FromStr for Position {
    type Err = Error;

    fn from_str(stored: &str) -> Result<Self, Error> {
        let (mut strings, mut raw) = (Strings::default(), trireme_position::default());
        let stored = strings.add(stored)?;
        // SAFETY: both pointers outlive the call.
        checked(|error| unsafe { sys::trireme_position_parse(stored, &mut raw, error) })?;
        Ok(Self(raw))
    }
}
