//! Errors, and the helpers that call the library.
use crate::sys::{self, trireme_error};
use std::ffi::{CStr, CString, OsStr};
use std::mem::MaybeUninit;
use std::os::raw::{c_char, c_int};
use std::os::unix::ffi::OsStrExt;
use std::time::Duration;
use std::{fmt, ptr};

macro_rules! codes {
    ($($name:ident = $number:ident,)*) => {
        /// A kind of failure. `docs/reference/errors.md` explains each.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        #[non_exhaustive]
        #[allow(missing_docs)]
        pub enum Code {
            $($name,)*
            /// A code of a later release of the library.
            Unknown,
        }
        impl Code {
            fn of(number: c_int) -> Self {
                match number { $(sys::$number => Self::$name,)* _ => Self::Unknown }
            }
        }
    };
}
codes! {
    InvalidArgument = TRIREME_INVALID_ARGUMENT,
    InvalidConfiguration = TRIREME_INVALID_CONFIGURATION,
    DataDirectory = TRIREME_DATA_DIRECTORY,
    Locked = TRIREME_LOCKED,
    WrongCluster = TRIREME_WRONG_CLUSTER,
    DamagedLog = TRIREME_DAMAGED_LOG,
    DiskFull = TRIREME_DISK_FULL,
    Storage = TRIREME_STORAGE,
    Network = TRIREME_NETWORK,
    UnsupportedMachine = TRIREME_UNSUPPORTED_MACHINE,
    UnsupportedVersion = TRIREME_UNSUPPORTED_VERSION,
    StateMachine = TRIREME_STATE_MACHINE,
    Unavailable = TRIREME_UNAVAILABLE,
    Overloaded = TRIREME_OVERLOADED,
    CommandTooLarge = TRIREME_COMMAND_TOO_LARGE,
    UnattainableDurability = TRIREME_UNATTAINABLE_DURABILITY,
    Stopped = TRIREME_STOPPED,
    NotSubmitted = TRIREME_NOT_SUBMITTED,
    OutcomeUnknown = TRIREME_OUTCOME_UNKNOWN,
    Expired = TRIREME_EXPIRED,
    SessionEnded = TRIREME_SESSION_ENDED,
    TooManySessions = TRIREME_TOO_MANY_SESSIONS,
    ReplyDropped = TRIREME_REPLY_DROPPED,
    NumberRetired = TRIREME_NUMBER_RETIRED,
    Trimmed = TRIREME_TRIMMED,
    Internal = TRIREME_INTERNAL,
    Unauthenticated = TRIREME_UNAUTHENTICATED,
    NotPermitted = TRIREME_NOT_PERMITTED,
    Conflict = TRIREME_CONFLICT,
}

/// What went wrong: a code to branch on, and one sentence for a person.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    code: Code,
    message: String,
    may_have_executed: bool,
}

impl Error {
    pub(crate) fn new(code: Code, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), may_have_executed: code == Code::OutcomeUnknown }
    }
    pub(crate) fn of_completion(number: c_int, sentence: &[u8], may_have_executed: bool) -> Self {
        Self { code: Code::of(number), message: String::from_utf8_lossy(sentence).into(), may_have_executed }
    }
    /// # Safety
    /// The library has filled the error.
    pub(crate) unsafe fn of(raw: *const trireme_error) -> Self {
        Self::new(Code::of((*raw).code), CStr::from_ptr(ptr::addr_of!((*raw).message).cast()).to_string_lossy())
    }

    /// The kind of failure.
    pub fn code(&self) -> Code {
        self.code
    }
    /// Whether the command may have been executed. Otherwise it had no effect.
    pub fn may_have_executed(&self) -> bool {
        self.may_have_executed
    }
}

impl fmt::Display for Error {
    fn fmt(&self, formatter: &mut fmt::Formatter) -> fmt::Result {
        formatter.write_str(&self.message)
    }
}
impl std::error::Error for Error {}

/// The library reads only an error's size, and fills the rest when it fails.
#[inline]
pub(crate) fn prepared(raw: &mut MaybeUninit<trireme_error>) -> *mut trireme_error {
    // SAFETY: it writes one field, and reads none.
    unsafe { ptr::addr_of_mut!((*raw.as_mut_ptr()).size).write(size_of::<trireme_error>()) };
    raw.as_mut_ptr()
}

/// Runs one call of the library.
#[inline]
pub(crate) fn checked(call: impl FnOnce(*mut trireme_error) -> c_int) -> Result<(), Error> {
    let mut raw = MaybeUninit::uninit();
    match call(prepared(&mut raw)) {
        sys::TRIREME_OK => Ok(()),
        // SAFETY: the call has failed, so it has filled the error.
        _ => Err(unsafe { Error::of(raw.as_ptr()) }),
    }
}

/// Runs a call that fills a buffer, and tells the length that it needs.
pub(crate) fn text(call: impl Fn(*mut c_char, usize, *mut usize, *mut trireme_error) -> c_int) -> Result<String, Error> {
    let mut buffer = vec![0u8; 4096];
    loop {
        let mut length = 0;
        match checked(|error| call(buffer.as_mut_ptr().cast(), buffer.len(), &mut length, error)) {
            Ok(()) => return Ok(String::from_utf8_lossy(&buffer[..length]).into()),
            Err(error) if length < buffer.len() => return Err(error),
            Err(_) => buffer.resize(2 * length, 0),
        }
    }
}

/// Runs a call that fills a list, none of which has more elements.
pub(crate) fn list<T: Clone>(
    empty: T,
    call: impl FnOnce(*mut T, usize, *mut usize, *mut trireme_error) -> c_int,
) -> Result<Vec<T>, Error> {
    let (mut all, mut count) = (vec![empty; 256], 0);
    checked(|error| call(all.as_mut_ptr(), all.len(), &mut count, error))?;
    all.truncate(count);
    Ok(all)
}

/// Whether a replica waits for this thread.
pub(crate) fn is_in_callback() -> bool {
    unsafe { sys::trireme_is_in_callback() != 0 }
}

pub(crate) fn size_of<T>() -> u32 {
    std::mem::size_of::<T>() as u32
}

/// `None` means no limit.
pub(crate) fn milliseconds(limit: Option<Duration>) -> i32 {
    limit.map_or(-1, |limit| ((limit.as_nanos() + 999_999) / 1_000_000).try_into().unwrap_or(i32::MAX))
}

/// # Safety
/// The bytes stay valid and unchanged for the lifetime.
#[inline]
pub(crate) unsafe fn slice<'a>(data: *const std::os::raw::c_void, length: usize) -> &'a [u8] {
    match length {
        0 => &[],
        _ => std::slice::from_raw_parts(data.cast(), length),
    }
}

/// Keeps the C strings of one call.
#[derive(Default)]
pub(crate) struct Strings(Vec<CString>);

impl Strings {
    pub fn add(&mut self, text: impl AsRef<OsStr>) -> Result<*const c_char, Error> {
        let nul = |_| Error::new(Code::InvalidArgument, "a path or a text contains a NUL character: remove it");
        self.0.push(CString::new(text.as_ref().as_bytes()).map_err(nul)?);
        Ok(self.0[self.0.len() - 1].as_ptr())
    }
    pub fn add_optional(&mut self, text: Option<impl AsRef<OsStr>>) -> Result<*const c_char, Error> {
        text.map_or(Ok(ptr::null()), |text| self.add(text))
    }
}
