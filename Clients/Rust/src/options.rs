//! What a replica or a host is opened with, and the closures that the library calls back.
use crate::callbacks::{self, guarded};
use crate::error::{size_of, Error, Strings};
use crate::machine::{Place, StateMachine};
use crate::sys::*;
use std::ffi::CStr;
use std::os::raw::{c_char, c_int, c_void};
use std::path::PathBuf;
use std::ptr;
use std::sync::Arc;

type Log = dyn Fn(u32, &str) + Send + Sync;

/// The settings of one member. A limit of 0 means the default of `docs/reference/limits.md`.
#[derive(Clone, Default)]
#[allow(missing_docs)]
pub struct Options {
    /// The path of the cluster file. Give this or `cluster_json`.
    pub cluster_file: Option<PathBuf>,
    pub cluster_json: Option<String>,
    pub id: u32,
    pub directory: PathBuf,
    /// Prepares the directory if it is absent or empty, and then joins the cluster or founds it. Any start may set it.
    pub format: bool,
    /// Prepares it for a member that was added or replaced, or that has lost its data.
    pub join: bool,
    /// Gets a level from 0 (debug) to 3 (error), and a line. Without it, lines go to stderr. It must not wait for the replica.
    pub log: Option<Arc<Log>>,
    /// The replica has ended by itself. It must not wait for the replica.
    pub on_failure: Option<Arc<dyn Fn(Error) + Send + Sync>>,
    pub event_bytes: u64,
    pub command_bytes: u64,
    pub hold_bytes: u64,
    pub maximum_sessions: u64,
    pub session_reply_bytes: u64,
    pub session_kept_mebibytes: u64,
}

impl Options {
    /// The defaults, for one member of the cluster in this file.
    pub fn new(cluster_file: impl Into<PathBuf>, id: u32, directory: impl Into<PathBuf>) -> Self {
        Self { cluster_file: Some(cluster_file.into()), id, directory: directory.into(), ..Self::default() }
    }
}

type Make = dyn Fn(Place) -> *mut c_void + Send + Sync;
pub(crate) type Accepts = dyn Fn(&trireme_survival) -> bool + Send + Sync;

/// The `user` of all callbacks. It is in an `Arc`, since the library's threads point to it while its owner moves.
pub(crate) struct Hooks {
    options: Options,
    machine: Option<(trireme_machine, Box<Make>)>,
    pub accepts_loss: Option<Box<Accepts>>,
}

impl Hooks {
    pub fn without_machine(options: Options) -> Self {
        Self { options, machine: None, accepts_loss: None }
    }
    pub fn new<M: StateMachine>(options: Options, make: impl Fn(Place) -> M + Send + Sync + 'static) -> Self {
        let machine = trireme_machine { create_in_shard: Some(create), ..callbacks::of::<M>() };
        Self { machine: Some((machine, Box::new(move |place| callbacks::boxed(make(place))))), ..Self::without_machine(options) }
    }

    /// The result points into `self` and `strings`.
    pub fn raw(&self, strings: &mut Strings) -> Result<trireme_options, Error> {
        let options = &self.options;
        Ok(trireme_options {
            size: size_of::<trireme_options>(),
            id: options.id,
            cluster_file: strings.add_optional(options.cluster_file.as_ref())?,
            cluster_json: strings.add_optional(options.cluster_json.as_ref())?,
            directory: strings.add(&options.directory)?,
            machine: self.machine.as_ref().map_or(ptr::null(), |(machine, _)| machine),
            user: self as *const Self as *mut c_void,
            flags: (u32::from(options.format) * TRIREME_FORMAT) | (u32::from(options.join) * TRIREME_JOIN),
            reserved: 0,
            log: options.log.as_ref().map(|_| log as _),
            failed: Some(failed),
            event_bytes: options.event_bytes,
            command_bytes: options.command_bytes,
            hold_bytes: options.hold_bytes,
            maximum_sessions: options.maximum_sessions,
            session_reply_bytes: options.session_reply_bytes,
            session_kept_mebibytes: options.session_kept_mebibytes,
        })
    }
}

unsafe fn hooks<'a>(user: *mut c_void) -> &'a Hooks {
    &*user.cast()
}

unsafe extern "C" fn create(user: *mut c_void, shard: u32, partition: u32) -> *mut c_void {
    hooks(user).machine.as_ref().and_then(|(_, make)| guarded(|| make(Place { shard, partition }))).unwrap_or(ptr::null_mut())
}

unsafe extern "C" fn log(user: *mut c_void, level: u32, line: *const c_char) {
    if let Some(log) = &hooks(user).options.log {
        guarded(|| log(level, &CStr::from_ptr(line).to_string_lossy()));
    }
}

unsafe extern "C" fn failed(user: *mut c_void, why: *const trireme_error) {
    if let Some(on_failure) = &hooks(user).options.on_failure {
        guarded(|| on_failure(Error::of(why)));
    }
}

pub(crate) unsafe extern "C" fn accepts_loss(user: *mut c_void, found: *const trireme_survival) -> c_int {
    hooks(user).accepts_loss.as_ref().and_then(|accepts| guarded(|| accepts(&*found))).unwrap_or(false).into()
}
