//! Tests of a [`StateMachine`]: alone, for determinism, and in a simulated cluster. The manual is `docs/coding/native-tests.md`.
use crate::callbacks::{guarded, machine};
use crate::error::{checked, size_of, slice, Error, Strings};
use crate::machine::{Failure, Place, StateMachine};
use crate::options::Hooks;
use crate::sys::{trireme_bytes, trireme_error, TRIREME_OK, TRIREME_STATE_MACHINE};
use crate::testing_sys::*;
use std::marker::PhantomData;
use std::os::raw::{c_int, c_void};
use std::rc::Rc;
use std::time::Duration;
use std::{panic, ptr, thread};

/// What may go wrong in the background of a simulation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[allow(missing_docs)]
pub enum Fault {
    Crash = TRIREME_FAULT_CRASH as isize,
    Loss = TRIREME_FAULT_LOSS as isize,
    Partition = TRIREME_FAULT_PARTITION as isize,
    Snapshot = TRIREME_FAULT_SNAPSHOT as isize,
    Pause = TRIREME_FAULT_PAUSE as isize,
}

/// Names a member of a simulated cluster. The seed chooses where several fit.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub enum Member {
    Id(u16),
    Sequencer,
    Follower,
    Any,
}

/// 0 means the default.
#[derive(Clone, Debug, Default)]
pub struct TestOptions {
    /// By default 1.
    pub partitions: u32,
    /// Of one instance. By default the newest.
    pub version: u32,
    /// Of a cluster. By default 3.
    pub members: u32,
    /// How many runs a simulation has, by default 20. The variable `TRIREME_SEED` takes its place, as `7` or as `1-1000`.
    pub seeds: u32,
    /// Those that do not strike in the background.
    pub spared_faults: Vec<Fault>,
}

impl TestOptions {
    /// The result points into `hooks`.
    fn raw<M: StateMachine>(&self, hooks: &Hooks) -> Result<trireme_test_options, Error> {
        unsafe extern "C" fn invariant<M: StateMachine>(_: *mut c_void, state: *const c_void) -> c_int {
            (guarded(|| M::INVARIANT.map_or(true, |holds| holds(machine(state)))) == Some(true)).into()
        }
        let own = hooks.raw(&mut Strings::default())?;
        Ok(trireme_test_options {
            size: size_of::<trireme_test_options>(),
            partitions: self.partitions,
            machine: own.machine,
            user: own.user,
            invariant: Some(invariant::<M>),
            version: self.version,
            members: self.members,
            seeds: self.seeds,
            spared_faults: self.spared_faults.iter().fold(0, |all, &fault| all | fault as u32),
        })
    }
}

/// One instance of a state machine, or a simulated cluster for as long as `'a`.
pub struct Test<'a, M> {
    handle: *mut trireme_test,
    events: Vec<Vec<u8>>,
    /// Of one instance, which this owns.
    hooks: Option<Rc<Hooks>>,
    kind: PhantomData<&'a mut M>,
}

impl<M: StateMachine> Test<'_, M> {
    /// One instance without a cluster.
    pub fn new(options: &TestOptions, make: impl Fn(Place) -> M + Send + Sync + 'static) -> Result<Self, Error> {
        let (hooks, mut handle) = (Rc::new(Hooks::new(Default::default(), make)), ptr::null_mut());
        let raw = options.raw::<M>(&hooks)?;
        checked(|error| unsafe { trireme_test_open(&raw, &mut handle, error) })?;
        Ok(Self { handle, events: Vec::new(), hooks: Some(hooks), kind: PhantomData })
    }

    /// Executes a command once, and returns its reply.
    pub fn submit(&mut self, command: impl AsRef<[u8]>) -> Result<Vec<u8>, Error> {
        self.submit_in(0, command)
    }
    /// The same in a session.
    pub fn submit_in(&mut self, session: u64, command: impl AsRef<[u8]>) -> Result<Vec<u8>, Error> {
        self.take(trireme_step { session, ..step(TRIREME_STEP_SUBMIT, command.as_ref()) })
    }
    /// In a cluster it does not wait, so many commands can be in flight. The session may be 0.
    pub fn send_in(&mut self, session: u64, command: impl AsRef<[u8]>) -> Result<(), Error> {
        self.take(trireme_step { session, ..step(TRIREME_STEP_SEND, command.as_ref()) }).map(drop)
    }
    /// A linearizable read.
    pub fn read(&mut self, query: impl AsRef<[u8]>) -> Result<Vec<u8>, Error> {
        self.take(step(TRIREME_STEP_QUERY, query.as_ref()))
    }
    /// Lets virtual time pass, in which timers fire.
    pub fn wait(&mut self, time: Duration) -> Result<(), Error> {
        self.take(trireme_step { wait_us: time.as_micros().try_into().unwrap_or(u64::MAX), ..step(TRIREME_STEP_WAIT, &[]) })
            .map(drop)
    }
    /// All members write a snapshot. A single instance is replaced by one that has restored it.
    pub fn snapshot(&mut self) -> Result<(), Error> {
        self.take(step(TRIREME_STEP_SNAPSHOT, &[])).map(drop)
    }
    /// Returns the number of a session whose commands come from this user.
    pub fn open_session(&mut self, user: Option<&str>) -> Result<u64, Error> {
        let (mut strings, mut session) = (Strings::default(), 0);
        let user = strings.add_optional(user)?;
        checked(|error| unsafe { trireme_test_open_session(self.handle, user, &mut session, error) }).map(|()| session)
    }
    /// Ends a session.
    pub fn close_session(&mut self, session: u64) -> Result<(), Error> {
        self.take(trireme_step { session, ..step(TRIREME_STEP_END_SESSION, &[]) }).map(drop)
    }

    /// All events up to the last step.
    pub fn events(&self) -> &[Vec<u8>] {
        &self.events
    }
    /// One partition, after all commands that have a reply.
    pub fn state(&mut self, partition: u32) -> Result<&M, Error> {
        let mut state = ptr::null();
        checked(|error| unsafe { trireme_test_state(self.handle, partition, &mut state, error) })?;
        // SAFETY: the result borrows the test, so it takes no step meanwhile.
        Ok(unsafe { machine(state) })
    }
    /// Draw your workload from this, so that the seed repeats it.
    pub fn random(&mut self) -> u64 {
        unsafe { trireme_test_random(self.handle) }
    }

    /// Repeats a single instance's steps so far in other ways, and fails if something differs. The second process runs this test up to here.
    #[track_caller]
    pub fn check_determinism(&mut self, in_second_process: bool) -> Result<(), Error> {
        let (mut strings, own) = (Strings::default(), thread::current());
        // The test harness names each thread after its test.
        let test = own.name().filter(|&name| name != "main");
        let site = format!("{} {}", panic::Location::caller(), test.unwrap_or_default());
        let site = strings.add_optional(in_second_process.then_some(site))?;
        let arguments = strings.add_optional(test.map(|name| format!("{name} --exact --include-ignored --test-threads=2")))?;
        checked(|error| unsafe { trireme_check_determinism(self.handle, site, arguments, error) })
    }

    /// In a cluster: crashes a member, until [`heal`](Self::heal).
    pub fn kill(&mut self, member: Member) -> Result<(), Error> {
        self.disturb(TRIREME_STEP_KILL, member)
    }
    /// Cuts a member off, until [`heal`](Self::heal).
    pub fn isolate(&mut self, member: Member) -> Result<(), Error> {
        self.disturb(TRIREME_STEP_ISOLATE, member)
    }
    /// Starts a member again from its disk.
    pub fn restart(&mut self, member: Member) -> Result<(), Error> {
        self.disturb(TRIREME_STEP_RESTART, member)
    }
    /// Ends the faults that the test has caused.
    pub fn heal(&mut self) -> Result<(), Error> {
        self.disturb(TRIREME_STEP_HEAL, Member::Any)
    }
    /// Ends all faults for good, and waits until all members have executed all commands.
    pub fn settle(&mut self) -> Result<(), Error> {
        self.disturb(TRIREME_STEP_SETTLE, Member::Any)
    }

    fn disturb(&mut self, kind: u32, member: Member) -> Result<(), Error> {
        let member = match member {
            Member::Id(id) => id.into(),
            Member::Sequencer => TRIREME_THE_SEQUENCER,
            Member::Follower => TRIREME_A_FOLLOWER,
            Member::Any => TRIREME_ANY_MEMBER,
        };
        self.take(trireme_step { member, ..step(kind, &[]) }).map(drop)
    }
    fn take(&mut self, step: trireme_step) -> Result<Vec<u8>, Error> {
        let mut outcome = ptr::null();
        checked(|error| unsafe { trireme_test_step(self.handle, &step, &mut outcome, error) })?;
        // SAFETY: the outcome lasts until the next step.
        unsafe {
            let copy = |bytes: &trireme_bytes| slice(bytes.data, bytes.length).to_vec();
            self.events.extend(std::slice::from_raw_parts((*outcome).events, (*outcome).event_count).iter().map(copy));
            Ok(copy(&(*outcome).reply))
        }
    }
}

impl<M> Drop for Test<'_, M> {
    fn drop(&mut self) {
        if self.hooks.is_some() {
            unsafe { trireme_test_free(self.handle) }
        }
    }
}

fn step(kind: u32, data: &[u8]) -> trireme_step {
    let data = trireme_bytes { data: data.as_ptr().cast(), length: data.len() };
    trireme_step { size: size_of::<trireme_step>(), kind, data, ..Default::default() }
}

/// Calls `body` with a new simulated cluster for each seed. The error names the first seed in which members differ, or in which the
/// body fails or panics.
pub fn simulate<M: StateMachine>(
    options: &TestOptions,
    make: impl Fn(Place) -> M + Send + Sync + 'static,
    mut body: impl FnMut(&mut Test<M>) -> Result<(), Failure>,
) -> Result<(), Error> {
    type Body<'a, M> = &'a mut dyn FnMut(&mut Test<M>) -> Result<(), Failure>;
    unsafe extern "C" fn run<M>(body: *mut c_void, handle: *mut trireme_test, why: *mut trireme_error) -> c_int {
        let mut test = Test { handle, events: Vec::new(), hooks: None, kind: PhantomData };
        let sentence = match guarded(|| (*body.cast::<Body<M>>())(&mut test).map_err(|failure| failure.to_string())) {
            Some(Ok(())) => return TRIREME_OK,
            Some(Err(sentence)) => sentence,
            None => "the test has panicked".into(),
        };
        (*why).message.iter_mut().zip(sentence.bytes()).for_each(|(target, byte)| *target = byte as _);
        TRIREME_STATE_MACHINE
    }
    let (hooks, mut body): (_, Body<M>) = (Hooks::new(Default::default(), make), &mut body);
    let raw = options.raw::<M>(&hooks)?;
    checked(|error| unsafe { trireme_simulate(&raw, Some(run::<M>), ptr::addr_of_mut!(body).cast(), error) })
}
