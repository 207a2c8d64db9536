//! Hands one result from a client's thread to a task of any runtime, or to a waiting thread.
use crate::error::{Code, Error};
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};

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
pub struct Pending<T>(Arc<Mutex<Slot<T>>>);

/// The other end. Dropping it without a result tells that the outcome is unknown.
pub(crate) struct Promise<T>(Option<Arc<Mutex<Slot<T>>>>);

pub(crate) fn handoff<T>() -> (Promise<T>, Pending<T>) {
    let slot = Arc::new(Mutex::new(Slot { result: None, waker: None }));
    (Promise(Some(slot.clone())), Pending(slot))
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
        block_on(self)
    }
}

pub(crate) fn block_on<F: Future>(future: F) -> F::Output {
    struct Unpark(Thread);
    impl Wake for Unpark {
        fn wake(self: Arc<Self>) {
            self.0.unpark();
        }
    }
    let (mut future, waker) = (Box::pin(future), Waker::from(Arc::new(Unpark(thread::current()))));
    loop {
        match future.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(result) => return result,
            Poll::Pending => thread::park(),
        }
    }
}
