// Keeps a start from calling `create` while another replica uses its data directory.
import Glibc
import Trireme

/// `create` may empty the service's own files, and it runs before the replica locks its directory. So a start first waits until that lock is free.
/// It then holds a record lock on the same file until it has ended or holds the directory, which keeps a simultaneous start away.
struct StartClaim: ~Copyable {
    /// A process that has just died keeps the directory until its last writes are over.
    private static var patience: Duration { .seconds(10) }
    /// `F_OFD_SETLK`, which Swift does not import. Such a lock is independent of the replica's `flock`.
    private static var setRecordLock: Int32 { 37 }

    /// -1 where no replica has run yet.
    private let descriptor: Int32

    init(_ directory: String) throws(TriremeError) {
        let file = open(directory + "/lock", O_RDWR | O_CLOEXEC)
        let deadline = ContinuousClock.now + Self.patience
        while file >= 0, !Self.set(F_WRLCK, on: file) || Self.isInUse(file) {
            guard ContinuousClock.now < deadline else {
                close(file)
                throw TriremeError(
                    .locked, "data directory \(directory): a replica runs or starts there already; stop that one first")
            }
            usleep(10_000)
        }
        descriptor = file
    }

    deinit {
        guard descriptor >= 0 else { return }
        // A child that `create` has forked would keep the lock.
        _ = Self.set(F_UNLCK, on: descriptor)
        close(descriptor)
    }

    /// Returns false only if another start holds the record lock.
    private static func set(_ kind: Int32, on file: Int32) -> Bool {
        var whole = flock()
        whole.l_type = Int16(kind)
        return fcntl(file, setRecordLock, &whole) == 0 || errno != EAGAIN
    }

    private static func isInUse(_ file: Int32) -> Bool {
        guard flock(file, LOCK_SH | LOCK_NB) == 0 else { return errno == EWOULDBLOCK }
        flock(file, LOCK_UN)
        return false
    }
}
