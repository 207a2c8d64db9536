//! The client for tasks and threads. A thread of its own runs a [`Connection`], so its futures need no particular runtime.
use crate::connection::{ConnectOptions, Connection, Interrupter};
use crate::error::{Code, Error};
use crate::handoff::{handoff, lock, Pending, Promise, Waiter};
use crate::position::Position;
use crate::request::{Request, Strength};
use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// The state machine's reply to a command or a read.
#[derive(Clone, Debug)]
pub struct Reply {
    /// Its bytes.
    pub value: Vec<u8>,
    /// The place of the command, or of the state that was read.
    pub position: Position,
}

type Job = (Request<Vec<u8>>, Promise<Reply>);

#[derive(Default)]
struct Inbox {
    jobs: Vec<Job>,
    is_closed: bool,
}

struct Shared {
    inbox: Arc<Mutex<Inbox>>,
    interrupter: Interrupter,
    waiter: Waiter,
    thread: Mutex<Option<JoinHandle<()>>>,
}

/// Any number of tasks and threads may share it, and their requests share batches. Requests leave in the order of the calls.
///
/// It ends when its last clone is dropped, and no request of it is awaited any more.
#[derive(Clone)]
pub struct Client(Arc<Shared>);

impl Client {
    /// Blocks as [`Connection::open`] does. All shards share one queue here, so `by_key` implies `fail_fast`.
    pub fn connect(options: &ConnectOptions) -> Result<Self, Error> {
        Self::new(Connection::open(&ConnectOptions { fail_fast: options.fail_fast || options.by_key, ..options.clone() })?)
    }
    /// Takes over a connection that has nothing outstanding.
    pub fn new(connection: Connection) -> Result<Self, Error> {
        let (inbox, interrupter) = (Arc::<Mutex<Inbox>>::default(), connection.interrupter());
        let waiter = Waiter { is_local: connection.is_local };
        let driver = Driver {
            connection,
            inbox: inbox.clone(),
            unsent: VecDeque::new(),
            in_flight: HashMap::new(),
            next_tag: 0,
            unseen_end: None,
        };
        Ok(Self(Arc::new(Shared { inbox, interrupter, waiter, thread: Mutex::new(Some(spawn(|| driver.run())?)) })))
    }

    /// Executes a command. Dropping the result withdraws it, unless it has left already.
    pub fn submit(&self, command: impl Into<Vec<u8>>) -> Pending<Reply> {
        self.send(Request::command(command.into()))
    }
    /// A linearizable read.
    pub fn read(&self, query: impl Into<Vec<u8>>) -> Pending<Reply> {
        self.send(Request::query(query.into(), Strength::Linearizable))
    }
    /// For a request with a key, a deadline or another strength.
    pub fn send(&self, request: Request<Vec<u8>>) -> Pending<Reply> {
        let (mut promise, pending) = handoff(self.0.waiter);
        let mut inbox = lock(&self.0.inbox);
        if inbox.is_closed {
            promise.keep(Err(Error::new(Code::Stopped, "the client is closed: make a new one")));
        } else {
            inbox.jobs.push((request, promise));
            if inbox.jobs.len() == 1 {
                self.0.interrupter.interrupt();
            }
        }
        pending
    }

    /// Refuses new requests of all clones, and blocks until the awaited ones have their outcomes and the session has ended.
    pub fn close(&self) {
        self.0.begin_closing();
        if !self.0.waiter.may_wait() {
            return;
        }
        let thread = lock(&self.0.thread).take();
        // A waker may run a task on the client's own thread.
        if let Some(thread) = thread.filter(|thread| thread.thread().id() != thread::current().id()) {
            let _ = thread.join();
        }
    }
}

impl Shared {
    fn begin_closing(&self) {
        lock(&self.inbox).is_closed = true;
        self.interrupter.interrupt();
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        self.begin_closing();
    }
}

pub(crate) fn spawn(body: impl FnOnce() + Send + 'static) -> Result<JoinHandle<()>, Error> {
    let refusal = |cause| Error::new(Code::UnsupportedMachine, format!("the client's thread cannot start: {cause}"));
    thread::Builder::new().name("trireme-client".into()).spawn(body).map_err(refusal)
}

struct Driver {
    connection: Connection,
    inbox: Arc<Mutex<Inbox>>,
    unsent: VecDeque<Job>,
    in_flight: HashMap<u64, Promise<Reply>>,
    next_tag: u64,
    /// The session has ended, and only futures that were dropped were told. So the next commands are refused too.
    unseen_end: Option<Error>,
}

impl Driver {
    /// While the library has no room, and while closing, nothing else tells of futures that were dropped.
    const TICK: Duration = Duration::from_millis(50);
    const OFFERED: usize = 512;

    fn run(mut self) {
        let mut kept = 0;
        loop {
            let (jobs, is_closed) = {
                let mut inbox = lock(&self.inbox);
                (std::mem::take(&mut inbox.jobs), inbox.is_closed)
            };
            self.unsent.extend(jobs);
            self.unseen_end = self.unseen_end.take().filter(|error| !self.refuse_unsent(error));
            // Callers that give up during an outage must not fill the queue.
            if self.unsent.len() > 2 * kept || is_closed {
                self.unsent.retain(|(_, promise)| promise.is_wanted());
                kept = self.unsent.len();
            }
            let mut offered = Self::OFFERED;
            while self.send(&mut offered) {}
            kept = kept.min(self.unsent.len());
            if is_closed && self.unsent.is_empty() && !self.in_flight.values().any(Promise::is_wanted) {
                break;
            }
            if self.receive((is_closed || !self.unsent.is_empty()).then_some(Self::TICK)).is_err() {
                break;
            }
        }
        let _ = self.connection.close(Duration::from_secs(1));
    }

    /// Returns whether the library may take more.
    fn send(&mut self, offered: &mut usize) -> bool {
        while matches!(self.unsent.front(), Some((_, promise)) if !promise.is_wanted()) {
            self.unsent.pop_front();
        }
        let wanted = self.unsent.iter().take(*offered).take_while(|(_, promise)| promise.is_wanted());
        let requests: Vec<_> = wanted.map(|(request, _)| request.borrowed()).zip(self.next_tag..).collect();
        if requests.is_empty() {
            return !self.unsent.is_empty();
        }
        let result = self.connection.send(&requests);
        // A refusal concerns one request, and the next is likely refused too.
        *offered = if result.is_ok() { Self::OFFERED } else { 1 };
        match result {
            Ok(taken) => {
                self.in_flight.extend((self.next_tag..).zip(self.unsent.drain(..taken).map(|(_, promise)| promise)));
                self.next_tag += taken as u64;
                taken > 0
            }
            Err(error) => {
                self.unsent[0].1.keep(Err(error));
                true
            }
        }
    }

    fn receive(&mut self, timeout: Option<Duration>) -> Result<(), Error> {
        let is_remote = !self.connection.is_local;
        // A remote connection refuses all its commands in two cases. Their callers hear of that last, so no retry is refused too.
        let mut refused = Vec::new();
        for completion in self.connection.poll(timeout)? {
            let Some(mut promise) = self.in_flight.remove(&completion.tag()) else { continue };
            match completion.value().map(|value| Reply { value: value.into(), position: completion.position() }) {
                Err(error) if is_remote && matches!(error.code(), Code::Overloaded | Code::SessionEnded) => {
                    refused.push((promise, error))
                }
                outcome => promise.keep(outcome),
            }
        }
        let is_end = |error: &Error| error.code() == Code::SessionEnded;
        if let Some(error) = refused.iter().map(|(_, error)| error).max_by_key(|error| is_end(error)).cloned() {
            self.unsent.extend(std::mem::take(&mut lock(&self.inbox).jobs));
            let is_seen =
                self.refuse_unsent(&error) || refused.iter().any(|(promise, error)| is_end(error) && promise.is_wanted());
            if is_end(&error) {
                self.unseen_end = (!is_seen).then_some(error);
            }
            refused.into_iter().for_each(|(mut promise, error)| promise.keep(Err(error)));
        }
        Ok(())
    }

    /// Commands must not pass one that was refused. Returns whether somebody waited for one.
    fn refuse_unsent(&mut self, error: &Error) -> bool {
        let mut is_seen = false;
        for (_, promise) in self.unsent.iter_mut().filter(|(request, _)| !request.is_query()) {
            is_seen |= promise.is_wanted();
            promise.keep(Err(error.clone()));
        }
        self.unsent.retain(|(request, _)| request.is_query());
        is_seen
    }
}
