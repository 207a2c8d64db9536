// How a state that is larger than memory goes into snapshots.

/// The files of a state that lives on disk, such as those of a database. A snapshot links them, so it writes only those that are new.
///
/// Return one from ``StateMachine/stateFiles``. The replica owns all folders, and calls both methods on a thread that is not pinned.
public protocol StateFiles: AnyObject, Sendable {
    /// Closes any former database, and builds one in the empty folder `work`.
    ///
    /// It comes before every other call of the state machine, and again when another member's snapshot replaces the state. If the replica
    /// has a snapshot, ``StateMachine/restore(from:)`` follows. Each start discards `work`, so the database needs no write-ahead log.
    ///
    /// - Parameter saved: a folder with the files of the snapshot, or `nil` where there are none. Link those that never change, and copy the
    ///   others. The folder is removed after the call.
    /// - Throws: any error. The replica then ends.
    func open(work: String, saved: String?) throws

    /// Fills an empty folder with the files of the state as it was at ``StateMachine/snapshot(to:)``. Commands run meanwhile.
    ///
    /// Link the files that never change, and copy the others. The folder takes no subfolders and no symbolic links.
    ///
    /// - Throws: any error. The replica warns, and tries another snapshot.
    func save(to folder: String) throws
}
