//! Hands one result from a client's thread to a task of any runtime, or to a waiting thread.
use crate::error::{is_in_callback, Code, Error};
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

/// None of this crate's locks guards something that a panic leaves half done.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

struct Slot<T> {
    result: Option<Result<T, Error>>,
    waker: Option<Waker>,
}

/// A result that is still to come. Await it, or call [`wait`](Self::wait).
#[must_use = "a request that is dropped may never be sent"]
pub struct Pending<T>(Arc<Mutex<Slot<T>>>, Waiter);

/// The other end. Dropping it without a result tells that the outcome is unknown.
pub(crate) struct Promise<T>(Option<Arc<Mutex<Slot<T>>>>);

pub(crate) fn handoff<T>(waiter: Waiter) -> (Promise<T>, Pending<T>) {
    let slot = Arc::new(Mutex::new(Slot { result: None, waker: None }));
    (Promise(Some(slot.clone())), Pending(slot, waiter))
}

impl<T> Promise<T> {
    pub fn is_wanted(&self) -> bool {
        self.0.as_ref().map_or(false, |slot| Arc::strong_count(slot) > 1)
    }
    pub fn keep(&mut self, result: Result<T, Error>) {
        let waker = self.0.take().and_then(|slot| {
            let mut slot = lock(&slot);
            slot.result = Some(result);
            slot.waker.take()
        });
        if let Some(waker) = waker {
            waker.wake();
        }
    }
}

impl<T> Drop for Promise<T> {
    fn drop(&mut self) {
        if self.is_wanted() {
            self.keep(Err(Error::new(Code::OutcomeUnknown, "the client's thread has ended while the request was in flight")));
        }
    }
}

impl<T> Future for Pending<T> {
    type Output = Result<T, Error>;

    fn poll(self: Pin<&mut Self>, context: &mut Context) -> Poll<Self::Output> {
        let mut slot = lock(&self.0);
        if let Some(result) = slot.result.take() {
            return Poll::Ready(result);
        }
        slot.waker = Some(context.waker().clone());
        Poll::Pending
    }
}

impl<T> Pending<T> {
    /// Blocks this thread until the result is there.
    pub fn wait(self) -> Result<T, Error> {
        self.1.wait(self)
    }
    /// The same with a timeout, after which it returns `None`. The request goes on until this is dropped, so you may wait again.
    pub fn wait_timeout(&mut self, timeout: Duration) -> Option<Result<T, Error>> {
        self.1.wait_timeout(self, timeout)
    }
}

/// Blocks a thread for a result, unless that needs a replica which waits for this thread.
#[derive(Clone, Copy)]
pub(crate) struct Waiter {
    pub is_local: bool,
}

impl Waiter {
    pub fn may_wait(self) -> bool {
        !(self.is_local && is_in_callback())
    }
    pub fn wait<T>(self, future: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        self.wait_timeout(future, Duration::MAX).expect("that time is never over")
    }
    pub fn wait_timeout<T>(self, future: impl Future<Output = Result<T, Error>>, timeout: Duration) -> Option<Result<T, Error>> {
        if self.may_wait() || timeout.is_zero() {
            return block_until(future, Instant::now().checked_add(timeout));
        }
        let sentence =
            "a callback must not wait for a local client, and the request may be executed or not: wait on another thread";
        block_until(future, Some(Instant::now())).or_else(|| Some(Err(Error::new(Code::OutcomeUnknown, sentence))))
    }
}

fn block_until<F: Future>(future: F, end: Option<Instant>) -> Option<F::Output> {
    struct Unpark(Thread);
    impl Wake for Unpark {
        fn wake(self: Arc<Self>) {
            self.0.unpark();
        }
    }
    let (mut future, waker) = (Box::pin(future), Waker::from(Arc::new(Unpark(thread::current()))));
    loop {
        match (future.as_mut().poll(&mut Context::from_waker(&waker)), end) {
            (Poll::Ready(result), _) => return Some(result),
            (Poll::Pending, Some(end)) => thread::park_timeout(end.checked_duration_since(Instant::now())?),
            (Poll::Pending, None) => thread::park(),
        }
    }
}
