// Keeps a start or a recovery from calling `create` while somebody else uses its data directory.
import CTrireme
import CTriremeAPI
import Glibc
import Trireme
import TriremeStorage

/// `create` may empty the service's own files, and it runs before the replica locks its directory. So a start first waits until that lock is free.
/// It holds a record lock on the directory until the replica has its own lock, which keeps a simultaneous start away.
struct StartClaim: ~Copyable {
    /// `F_OFD_GETLK` and `F_OFD_SETLK`, which Swift does not import. Such a lock is independent of any `flock`.
    private static var commands: (ask: Int32, set: Int32) { (36, 37) }

    /// -1 where there is no directory. The start then says what is wrong.
    private let descriptor: Int32
    private let madeDirectory: String?

    /// - Parameters:
    ///   - isNew: whether an absent directory is to be made.
    ///   - timeout: a process that has just died keeps the directory until its last writes are over.
    init(_ directory: String, isNew: Bool, timeout: Duration = .seconds(10)) throws(TriremeError) {
        let isMade = isNew && mkdir(directory, 0o700) == 0
        let opened = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        if opened >= 0 { trm_close_on_fork(opened) }
        let deadline = ContinuousClock.now + timeout
        while opened >= 0, !Self.take(opened) || trm_lock_is_held(directory + "/lock") {
            guard ContinuousClock.now < deadline else {
                close(opened)
                throw TriremeError(
                    .locked, "data directory \(directory): a replica runs or starts there already; stop that one first")
            }
            usleep(.random(in: 5_000...15_000))
        }
        (descriptor, madeDirectory) = (opened, isMade ? directory : nil)
    }

    /// For a start with these options.
    ///
    /// - Parameter makesParents: a replica makes the directories above its own, and a host does not.
    init(_ directory: String, flags: UInt32, makesParents: Bool = false) throws(TriremeError) {
        let (path, isNew) = (absolute(directory), Int(flags) & (TRIREME_FORMAT | TRIREME_JOIN) != 0)
        // The start says what is wrong where this fails.
        if isNew, makesParents, access(path, F_OK) != 0, (try? DirectoryEntries.makeDirectories(path)) != nil {
            rmdir(path)
        }
        try self.init(path, isNew: isNew)
    }

    deinit {
        // Only a refused start leaves the directory empty, and rmdir keeps any other.
        if let madeDirectory { rmdir(madeDirectory) }
        if descriptor >= 0 { close(descriptor) }
    }

    /// A directory takes only shared record locks. So each start takes one, and steps back if it then sees another.
    private static func take(_ directory: Int32) -> Bool {
        @discardableResult func call(_ command: Int32, _ kind: Int32) -> Int32 {
            var whole = flock()
            whole.l_type = Int16(kind)
            return fcntl(directory, command, &whole) == 0 ? Int32(whole.l_type) : F_UNLCK
        }
        call(commands.set, F_RDLCK)
        guard call(commands.ask, F_WRLCK) != F_UNLCK else { return true }
        call(commands.set, F_UNLCK)
        return false
    }
}
