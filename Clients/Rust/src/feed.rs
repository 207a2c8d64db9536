//! A subscription for tasks and threads. Its thread reads one batch ahead, so the replica keeps a slow consumer's backlog.
use crate::client::spawn;
use crate::connection::{Connection, Interrupter, Start};
use crate::error::{Code, Error};
use crate::handoff::{handoff, Pending, Promise, Waiter};
use crate::position::Position;
use std::sync::mpsc::{self, Receiver, Sender, TryRecvError};
use std::time::Duration;

/// An event or an executed command. All of it is the same at every replica.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Entry {
    /// Its bytes.
    pub value: Vec<u8>,
    /// Subscribe after it to get the next entry.
    pub position: Position,
    /// The agreed time, in microseconds since 1970.
    pub time_us: u64,
}

/// Entries that have come together.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Entries {
    /// One at least, in their order.
    pub all: Vec<Entry>,
    /// With `by_key`: the place after them. Store it with their effects.
    pub cursor: Option<String>,
}

/// Follows a feed without gaps or duplicates, until it is dropped.
pub struct Feed {
    wishes: Option<Sender<Promise<Entries>>>,
    interrupter: Interrupter,
    awaited: Option<Pending<Entries>>,
    waiter: Waiter,
}

impl Feed {
    /// Takes over a connection that has nothing outstanding, and follows the events.
    pub fn events(connection: Connection, start: &Start) -> Result<Self, Error> {
        Self::new(connection, start, false)
    }
    /// The same for the executed commands, which the replicas have to keep.
    pub fn commands(connection: Connection, start: &Start) -> Result<Self, Error> {
        Self::new(connection, start, true)
    }
    fn new(mut connection: Connection, start: &Start, of_commands: bool) -> Result<Self, Error> {
        connection.subscribe(start, of_commands, 0)?;
        let ((wishes, asked), interrupter) = (mpsc::channel(), connection.interrupter());
        let waiter = Waiter { is_local: connection.is_local };
        spawn(move || follow(connection, asked))?;
        Ok(Self { wishes: Some(wishes), interrupter, awaited: None, waiter })
    }

    /// The next entries. Dropping the future loses none. After an error, subscribe again from the stored place.
    pub async fn receive(&mut self) -> Result<Entries, Error> {
        let wishes = &self.wishes;
        let awaited = self.awaited.get_or_insert_with(|| {
            let (promise, pending) = handoff(self.waiter);
            let _ = wishes.as_ref().map(|wishes| wishes.send(promise));
            pending
        });
        let result = awaited.await;
        self.awaited = None;
        result
    }
    /// As [`receive`](Self::receive), and blocks this thread.
    pub fn wait(&mut self) -> Result<Entries, Error> {
        self.waiter.wait(self.receive())
    }
    /// The same with a timeout, after which it returns `None` and loses no entry.
    pub fn wait_timeout(&mut self, timeout: Duration) -> Option<Result<Entries, Error>> {
        self.waiter.wait_timeout(self.receive(), timeout)
    }
}

impl Drop for Feed {
    fn drop(&mut self) {
        self.wishes = None;
        self.interrupter.interrupt();
    }
}

fn follow(mut connection: Connection, asked: Receiver<Promise<Entries>>) {
    let (mut wish, mut failure) = (None, None);
    while failure.is_none() {
        let mut all = Vec::new();
        failure = take_entries(&mut connection, &mut all).err();
        if !all.is_empty() {
            let entries = Entries { all, cursor: connection.cursor(0).ok() };
            match wish.take().or_else(|| asked.recv().ok()) {
                Some(mut promise) => promise.keep(Ok(entries)),
                None => return,
            }
        }
        // The consumer has one wish at a time. The end may wait behind it, and interrupts only once.
        loop {
            match asked.try_recv() {
                Ok(promise) => wish = Some(promise),
                Err(TryRecvError::Disconnected) => return,
                Err(TryRecvError::Empty) => break,
            }
        }
    }
    for mut promise in wish.into_iter().chain(asked) {
        failure.iter().for_each(|error| promise.keep(Err(error.clone())));
    }
}

fn take_entries(connection: &mut Connection, all: &mut Vec<Entry>) -> Result<(), Error> {
    for completion in connection.poll(None)? {
        let value = completion.value()?.into();
        if !completion.is_entry() {
            return Err(Error::new(Code::Stopped, "the subscription has ended"));
        }
        all.push(Entry { value, position: completion.position(), time_us: completion.0.time_us });
    }
    Ok(())
}
