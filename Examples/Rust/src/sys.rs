//! The part of trireme.h that the counter uses, and the signals of Linux. A struct may end early, since it carries its size.
use std::ffi::CStr;
use std::os::raw::{c_char, c_int, c_void};

pub const FORMAT: u32 = 1;
pub const JOIN: u32 = 2;

#[repr(C)]
pub struct Effects([u8; 0]);
#[repr(C)]
pub struct Writer([u8; 0]);
#[repr(C)]
pub struct Replica([u8; 0]);

#[repr(C)]
pub struct Error {
    size: u32,
    code: i32,
    message: [c_char; 1016],
}

/// Makes a call that takes a trireme_error, and turns a failure into its sentence.
pub fn checked(call: impl FnOnce(*mut Error) -> c_int) -> Result<(), String> {
    let mut error = Error { size: size_of::<Error>(), code: 0, message: [0; 1016] };
    match call(&mut error) {
        0 => Ok(()),
        // SAFETY: the message ends with a NUL.
        _ => Err(unsafe { CStr::from_ptr(error.message.as_ptr()) }.to_string_lossy().into_owned()),
    }
}

/// The value of a struct's field `size`.
pub fn size_of<T>() -> u32 {
    std::mem::size_of::<T>() as u32
}

/// C may pass NULL with a length of 0, which a slice must not have.
///
/// # Safety
/// `data` points to `length` elements, which stay unchanged for `'a`.
pub unsafe fn slice<'a, T>(data: *const T, length: usize) -> &'a [T] {
    match length {
        0 => &[],
        _ => std::slice::from_raw_parts(data, length),
    }
}

#[repr(C)]
pub struct Bytes {
    data: *const u8,
    length: usize,
}

#[repr(C)]
pub struct Batch {
    size: u32,
    count: u32,
    commands: *const Bytes,
}

impl Batch {
    /// Each command, with its index.
    pub fn commands(&self) -> impl Iterator<Item = (u32, &[u8])> {
        // SAFETY: only the library makes a batch, and it keeps the commands as long as the batch.
        let commands = unsafe { slice(self.commands, self.count as usize) };
        (0..).zip(commands.iter().map(|command| unsafe { slice(command.data, command.length) }))
    }
}

#[repr(C)]
pub struct Machine {
    pub size: u32,
    pub newest_version: u32,
    pub create: unsafe extern "C" fn(user: *mut c_void, partition: u32) -> *mut c_void,
    pub destroy: unsafe extern "C" fn(state: *mut c_void),
    pub apply: unsafe extern "C" fn(state: *mut c_void, batch: *const Batch, effects: *mut Effects),
    pub snapshot: unsafe extern "C" fn(state: *mut c_void, version: u32, writer: *mut Writer) -> c_int,
    pub restore: unsafe extern "C" fn(state: *mut c_void, version: u32, data: *const u8, length: usize) -> c_int,
    pub digest: unsafe extern "C" fn(state: *const c_void) -> u64,
    pub query: unsafe extern "C" fn(state: *const c_void, queries: *const Batch, effects: *mut Effects),
}

#[repr(C)]
pub struct Options {
    pub size: u32,
    pub id: u32,
    pub cluster_file: *const c_char,
    pub cluster_json: *const c_char,
    pub directory: *const c_char,
    pub machine: *const Machine,
    pub user: *mut c_void,
    pub flags: u32,
    pub reserved: u32,
    pub log: Option<extern "C" fn(user: *mut c_void, level: u32, line: *const c_char)>,
    pub failed: Option<extern "C" fn(user: *mut c_void, why: *const Error)>,
    pub event_bytes: u64,
    pub command_bytes: u64,
}

impl Options {
    /// The arguments must live until `trireme_open` has returned.
    pub fn new(cluster_file: &CStr, id: u32, directory: &CStr, machine: &Machine) -> Options {
        Options {
            size: size_of::<Options>(),
            id,
            cluster_file: cluster_file.as_ptr(),
            cluster_json: std::ptr::null(),
            directory: directory.as_ptr(),
            machine,
            user: std::ptr::null_mut(),
            flags: 0,
            reserved: 0,
            log: None,
            failed: None,
            event_bytes: 0,
            command_bytes: 0,
        }
    }
}

extern "C" {
    pub fn trireme_reply(effects: *mut Effects, index: u32, data: *const u8, length: usize, error: *mut Error) -> c_int;
    pub fn trireme_emit(effects: *mut Effects, index: u32, data: *const u8, length: usize, error: *mut Error) -> c_int;
    pub fn trireme_write(writer: *mut Writer, data: *const u8, length: usize, error: *mut Error) -> c_int;
    pub fn trireme_open(options: *const Options, replica: *mut *mut Replica, error: *mut Error) -> c_int;
    pub fn trireme_listen(
        replica: *mut Replica,
        address: *const c_char,
        advertised: *const c_char,
        port: *mut u16,
        error: *mut Error,
    ) -> c_int;
    pub fn trireme_stop(replica: *mut Replica, patience_ms: u32, error: *mut Error) -> c_int;
    pub fn trireme_replica_free(replica: *mut Replica);
}

pub const SIGINT: c_int = 2;
pub const SIGUSR1: c_int = 10;
pub const SIGTERM: c_int = 15;
const SIG_BLOCK: c_int = 0;

/// A sigset_t.
#[repr(C)]
pub struct Signals([u64; 16]);

impl Signals {
    /// Threads that start later inherit the mask, so only `wait` gets these signals.
    pub fn block(numbers: &[c_int]) -> Signals {
        let mut set = Signals([0; 16]);
        // SAFETY: the set has the size of a sigset_t, and zeros make it empty.
        unsafe {
            for &number in numbers {
                sigaddset(&mut set, number);
            }
            pthread_sigmask(SIG_BLOCK, &set, std::ptr::null_mut());
        }
        set
    }

    pub fn wait(&self) -> c_int {
        let mut number = 0;
        // SAFETY: both pointers are valid during the call.
        unsafe { sigwait(self, &mut number) };
        number
    }
}

extern "C" {
    fn sigaddset(set: *mut Signals, number: c_int) -> c_int;
    fn pthread_sigmask(how: c_int, set: *const Signals, former: *mut Signals) -> c_int;
    fn sigwait(set: *const Signals, number: *mut c_int) -> c_int;
    pub fn kill(process: c_int, number: c_int) -> c_int;
}
