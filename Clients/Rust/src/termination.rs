//! Lets a service's main thread wait for SIGINT and SIGTERM.
use crate::error::{Code, Error};
use crate::replica::Replica;
use std::marker::PhantomData;
use std::os::raw::{c_int, c_long, c_void};
use std::ptr;

/// glibc's `sigset_t`.
type Signals = [u64; 16];
const SIGINT: u32 = 2;
const SIGTERM: u32 = 15;
const SIG_BLOCK: c_int = 0;
const SIG_UNBLOCK: c_int = 1;

extern "C" {
    fn pthread_sigmask(how: c_int, set: *const Signals, former: *mut Signals) -> c_int;
    fn sigtimedwait(set: *const Signals, info: *mut c_void, timeout: *const [c_long; 2]) -> c_int;
}

/// Makes SIGINT and SIGTERM wait for this thread.
pub struct Termination(Signals, PhantomData<*const ()>);

impl Termination {
    /// Call it before any other thread starts, since those inherit what this one blocks.
    pub fn block_signals() -> Self {
        let mut signals = [0; 16];
        signals[0] = (1 << (SIGINT - 1)) | (1 << (SIGTERM - 1));
        // SAFETY: the set has glibc's layout.
        unsafe { pthread_sigmask(SIG_BLOCK, &signals, ptr::null_mut()) };
        Self(signals, PhantomData)
    }

    /// Returns after one of the signals. A later one ends the process, also where a state machine hangs.
    pub fn wait_for_signal(&self) {
        while !self.takes_signal() {}
    }
    /// The same, and it returns an error when the replica has ended.
    pub fn wait(&self, replica: &Replica) -> Result<(), Error> {
        while !self.takes_signal() {
            let status = replica.view().status()?;
            if status.has_ended {
                return Err(Error::new(Code::Stopped, status.reason));
            }
        }
        Ok(())
    }

    /// Without a signal it returns after 100 ms.
    fn takes_signal(&self) -> bool {
        // SAFETY: a `timespec` is two longs.
        let take = |nanoseconds| unsafe { sigtimedwait(&self.0, ptr::null_mut(), &[0, nanoseconds]) } > 0;
        let has_come = take(100_000_000);
        if has_come {
            // Wrappers such as timeout(1) send one request several times.
            std::thread::sleep(std::time::Duration::from_millis(100));
            while take(0) {}
            unsafe { pthread_sigmask(SIG_UNBLOCK, &self.0, ptr::null_mut()) };
        }
        has_come
    }
}
