//! Replicas and hosts. The library lets any thread call them, and their pointers are valid until they are dropped.
use crate::agent::{Agent, AgentOptions, Turn};
use crate::backup::{BackupFile, BackupSummary, PooledBackup};
use crate::connection::{ConnectOptions, Connection};
use crate::error::{checked, is_in_callback, milliseconds, size_of, text, Error, Strings};
use crate::machine::{Place, StateMachine};
use crate::options::{Hooks, Options};
use crate::sys::*;
use std::ffi::CStr;
use std::marker::PhantomData;
use std::mem::ManuallyDrop;
use std::os::raw::{c_char, c_int};
use std::ptr;
use std::sync::{atomic::AtomicPtr, Arc};
use std::time::Duration;

/// How a replica fares.
#[derive(Clone, Debug)]
#[non_exhaustive]
#[allow(missing_docs)]
pub struct Status {
    pub is_ready: bool,
    pub has_ended: bool,
    pub has_diverged: bool,
    pub sequencer: Option<u32>,
    pub executed_slot: u64,
    pub decided_slot: u64,
    /// How many there are.
    pub members: u32,
    pub cluster_version: u32,
    /// Of the state machine.
    pub version: u32,
    /// The agreed time, in microseconds since 1970.
    pub time_us: Option<u64>,
    /// Why it is not ready.
    pub reason: String,
}

impl Status {
    fn of(raw: &trireme_status) -> Self {
        Self {
            is_ready: raw.is_ready != 0,
            has_ended: raw.has_ended != 0,
            has_diverged: raw.has_diverged != 0,
            sequencer: raw.sequencer.try_into().ok(),
            executed_slot: raw.executed_slot,
            decided_slot: raw.decided_slot,
            members: raw.members,
            cluster_version: raw.cluster_version,
            version: raw.version,
            time_us: (raw.time_us != 0).then_some(raw.time_us),
            reason: unsafe { CStr::from_ptr(raw.reason.as_ptr()) }.to_string_lossy().into(),
        }
    }
}

/// A replica that a [`Replica`] or a [`Host`] owns.
#[derive(Clone, Copy)]
pub struct ReplicaView<'a>(*mut trireme_replica, PhantomData<&'a ()>);
// SAFETY: see the head of this file.
unsafe impl Send for ReplicaView<'_> {}
unsafe impl Sync for ReplicaView<'_> {}

impl ReplicaView<'_> {
    /// How the replica fares now.
    pub fn status(&self) -> Result<Status, Error> {
        let mut raw = trireme_status { size: size_of::<trireme_status>(), ..Default::default() };
        checked(|error| unsafe { trireme_get_status(self.0, &mut raw, error) })?;
        Ok(Status::of(&raw))
    }
    /// Waits until the readiness, the sequencer, the number of members or the divergence differs, the replica ends, or the time is over.
    pub fn await_status(&self, known: &Status, timeout: Option<Duration>) -> Result<Status, Error> {
        let mut raw = trireme_status {
            size: size_of::<trireme_status>(),
            is_ready: known.is_ready.into(),
            has_diverged: known.has_diverged.into(),
            sequencer: known.sequencer.map_or(-1, |id| id as i32),
            members: known.members,
            ..Default::default()
        };
        checked(|error| unsafe { trireme_await_status(self.0, &mut raw, milliseconds(timeout), error) })?;
        Ok(Status::of(&raw))
    }
    /// The cluster file in force, for a new member.
    pub fn configuration(&self) -> Result<String, Error> {
        text(|buffer, capacity, length, error| unsafe { trireme_get_configuration(self.0, buffer, capacity, length, error) })
    }
    /// In Prometheus's text format.
    pub fn metrics(&self) -> Result<String, Error> {
        text(|buffer, capacity, length, error| unsafe { trireme_get_metrics(self.0, buffer, capacity, length, error) })
    }
    /// A connection within this process. It does not retry, and may outlive the replica.
    pub fn attach(&self) -> Result<Connection, Error> {
        self.attach_with(0, 0)
    }
    /// The same with room for so many requests, and replies that wait for so many copies more than a quorum. 0 means the default.
    pub fn attach_with(&self, outstanding: u32, extra_copies: u32) -> Result<Connection, Error> {
        let options =
            trireme_attach_options { size: size_of::<trireme_attach_options>(), outstanding, extra_copies, reserved: 0 };
        Connection::make(|client, error| unsafe { trireme_attach(self.0, &options, client, error) })
    }
    /// Runs a client on the replica's own thread. `work` is called in each turn before a batch is sealed, and again when outcomes have come.
    /// It must never block. If it panics, the agent ends.
    pub fn start_agent(&self, options: &AgentOptions, work: impl FnMut(Turn) + Send + 'static) -> Result<Agent, Error> {
        Agent::start(self.0, options, work)
    }
    /// Writes a new file with every command that was acknowledged before the call.
    pub fn backup(&self, file: &BackupFile, timeout: Option<Duration>) -> Result<BackupSummary, Error> {
        let mut strings = Strings::default();
        let file = file.raw(&mut strings)?;
        BackupSummary::of(|summary, error| unsafe { trireme_backup(self.0, &file, milliseconds(timeout), summary, error) })
    }
    /// The same for a state with files, of which it stores only those that the pool lacks.
    pub fn backup_to_pool(&self, backup: &PooledBackup, timeout: Option<Duration>) -> Result<BackupSummary, Error> {
        let mut strings = Strings::default();
        let file = backup.raw(&mut strings)?;
        BackupSummary::of(|summary, error| unsafe { trireme_backup(self.0, &file, milliseconds(timeout), summary, error) })
    }
    /// Writes a snapshot, so that the next start has less to execute. Returns its slot, once it is durable.
    pub fn snapshot(&self, timeout: Option<Duration>) -> Result<u64, Error> {
        let mut slot = 0;
        checked(|error| unsafe { trireme_snapshot(self.0, milliseconds(timeout), &mut slot, error) }).map(|()| slot)
    }
    /// Reads the cluster file's `keyFile` again.
    pub fn reload_keys(&self) -> Result<(), Error> {
        checked(|error| unsafe { trireme_reload_keys(self.0, error) })
    }
    /// Replaces a state that has diverged by that of one member, or by the majority's for `None`.
    pub fn resync(&self, from: Option<u16>, timeout: Option<Duration>) -> Result<(), Error> {
        checked(|error| unsafe { trireme_resync(self.0, from.map_or(-1, i32::from), milliseconds(timeout), error) })
    }
    /// For the calls of [`sys`](crate::sys) that this crate does not wrap.
    pub fn as_ptr(&self) -> *mut trireme_replica {
        self.0
    }
}

fn port(address: Option<&str>, call: impl FnOnce(*const c_char, *mut u16, *mut trireme_error) -> c_int) -> Result<u16, Error> {
    let (mut strings, mut port) = (Strings::default(), 0);
    let address = strings.add_optional(address)?;
    checked(|error| call(address, &mut port, error)).map(|()| port)
}

type Open<T> = unsafe extern "C" fn(*const trireme_options, *mut *mut T, *mut trireme_error) -> c_int;

fn open<T>(hooks: Hooks, call: Open<T>) -> Result<(*mut T, Arc<Hooks>), Error> {
    let (hooks, mut strings, mut handle) = (Arc::new(hooks), Strings::default(), ptr::null_mut());
    let options = hooks.raw(&mut strings)?;
    checked(|error| unsafe { call(&options, &mut handle, error) }).map(|()| (handle, hooks))
}

/// A replica cannot end while it waits for one of its callbacks, so another thread ends it after that.
fn end<T: 'static>(handle: *mut T, hooks: &Arc<Hooks>, free: unsafe extern "C" fn(*mut T)) {
    if !is_in_callback() {
        return unsafe { free(handle) };
    }
    // If no thread starts, the replica runs on, and needs its hooks.
    let (handle, hooks) = (AtomicPtr::new(handle), ManuallyDrop::new(hooks.clone()));
    std::thread::spawn(move || {
        unsafe { free(handle.into_inner()) };
        drop(ManuallyDrop::into_inner(hooks));
    });
}

/// One replica, on threads of its own. Dropping it ends it, and waits until the state machine has returned.
/// Call [`stop`](Self::stop) first, to hand the order over.
pub struct Replica {
    handle: *mut trireme_replica,
    hooks: Arc<Hooks>,
}
// SAFETY: see the head of this file.
unsafe impl Send for Replica {}
unsafe impl Sync for Replica {}

impl Replica {
    /// Recovers from the directory, and starts. It does not wait for a quorum. `make` returns a state machine in its initial state.
    pub fn open<M: StateMachine>(options: Options, make: impl Fn(Place) -> M + Send + Sync + 'static) -> Result<Self, Error> {
        open(Hooks::new(options, make), trireme_open).map(|(handle, hooks)| Self { handle, hooks })
    }
    /// Starts a witness, which has no state machine.
    pub fn open_witness(options: Options) -> Result<Self, Error> {
        open(Hooks::without_machine(options), trireme_open).map(|(handle, hooks)| Self { handle, hooks })
    }

    /// Its status, its clients and its backups.
    pub fn view(&self) -> ReplicaView<'_> {
        ReplicaView(self.handle, PhantomData)
    }
    /// Serves remote clients at `host:port`, and returns the port. Behind NAT, `advertised` is the address that clients are told.
    pub fn listen(&self, address: &str, advertised: Option<&str>) -> Result<u16, Error> {
        let mut strings = Strings::default();
        let advertised = strings.add_optional(advertised)?;
        port(Some(address), |address, port, error| unsafe { trireme_listen(self.handle, address, advertised, port, error) })
    }
    /// Closes that port and its connections.
    pub fn stop_listening(&self) -> Result<(), Error> {
        checked(|error| unsafe { trireme_stop_listening(self.handle, error) })
    }
    /// Serves the live page and the metrics, by default at the cluster file's `adminAddress`. Returns the port.
    pub fn serve_admin(&self, address: Option<&str>) -> Result<u16, Error> {
        port(address, |address, port, error| unsafe { trireme_serve_admin(self.handle, address, port, error) })
    }
    /// Reads the certificates and the users again.
    pub fn reload_access(&self) -> Result<(), Error> {
        checked(|error| unsafe { trireme_reload_access(self.handle, error) })
    }
    /// Hands the order over, lets commands in flight finish, and ends the replica.
    pub fn stop(&self, timeout: Duration) -> Result<(), Error> {
        checked(|error| unsafe { trireme_stop(self.handle, milliseconds(Some(timeout)) as u32, error) })
    }
}

impl Drop for Replica {
    fn drop(&mut self) {
        end(self.handle, &self.hooks, trireme_replica_free)
    }
}

/// One host of a cluster with shards. Dropping it ends it, and waits until the state machine has returned.
/// Call [`stop`](Self::stop) first, to hand the order over.
pub struct Host {
    handle: *mut trireme_host,
    hooks: Arc<Hooks>,
}
// SAFETY: see the head of this file.
unsafe impl Send for Host {}
unsafe impl Sync for Host {}

impl Host {
    /// Starts the host's shards, each with a state machine of its own.
    pub fn open<M: StateMachine>(options: Options, make: impl Fn(Place) -> M + Send + Sync + 'static) -> Result<Self, Error> {
        open(Hooks::new(options, make), trireme_open_host).map(|(handle, hooks)| Self { handle, hooks })
    }

    /// The replica of a shard on this host.
    pub fn shard(&self, shard: u32) -> Result<ReplicaView<'_>, Error> {
        let mut replica = ptr::null_mut();
        checked(|error| unsafe { trireme_host_replica(self.handle, shard, &mut replica, error) })?;
        Ok(ReplicaView(replica, PhantomData))
    }
    /// A connection to all shards, which needs a key for each request. The options need no addresses.
    pub fn attach(&self, options: &ConnectOptions) -> Result<Connection, Error> {
        let mut strings = Strings::default();
        let options = options.raw(&mut strings)?;
        Connection::make(|client, error| unsafe { trireme_attach_host(self.handle, &options, client, error) })
    }
    /// As [`Replica::serve_admin`].
    pub fn serve_admin(&self, address: Option<&str>) -> Result<u16, Error> {
        port(address, |address, port, error| unsafe { trireme_serve_host_admin(self.handle, address, port, error) })
    }
    /// As [`Replica::reload_access`].
    pub fn reload_access(&self) -> Result<(), Error> {
        checked(|error| unsafe { trireme_reload_host_access(self.handle, error) })
    }
    /// As [`Replica::stop`], for all shards at once.
    pub fn stop(&self, timeout: Duration) -> Result<(), Error> {
        checked(|error| unsafe { trireme_stop_host(self.handle, milliseconds(Some(timeout)) as u32, error) })
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        end(self.handle, &self.hooks, trireme_host_free)
    }
}
