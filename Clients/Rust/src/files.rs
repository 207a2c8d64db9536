//! A state on disk, and a state machine that ends its own replica.
use crate::machine::Failure;
use crate::sys;
use std::ffi::CString;
use std::path::Path;

/// The files of a state that lives on disk. A snapshot links them, so it writes only those that are new.
///
/// [`StateMachine::FILES`](crate::StateMachine::FILES) gives one. The replica owns all folders.
pub trait StateFiles: Send + Sync {
    /// Closes any former database, and builds one in the empty folder `work`. An error ends the replica.
    ///
    /// `saved` has the files of the snapshot, if there are any: link those that never change, and copy the others. This is the first call,
    /// and it comes again before each restore.
    fn open(&self, work: &Path, saved: Option<&Path>) -> Result<(), Failure>;
    /// Fills an empty folder with the files of the state as it was at the snapshot. Commands run meanwhile.
    fn save(&self, folder: &Path) -> Result<(), Failure>;
}

/// Ends the replica that has called this state machine, for a local error such as a failed write. Return soon after it.
///
/// The batch's replies and events are dropped. With `is_damage`, the next start fetches another member's files. It returns false where no
/// replica has called this thread.
pub fn fail(why: &str, is_damage: bool) -> bool {
    let why = CString::new(why.replace('\0', " ")).unwrap_or_default();
    // SAFETY: the library copies the text.
    unsafe { sys::trireme_fail(is_damage.into(), why.as_ptr()) == sys::TRIREME_OK }
}
