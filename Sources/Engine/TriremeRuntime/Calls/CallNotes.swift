// The calls into the state machine that are in progress, kept where they outlive a crash of the process.
//
// The records are in a file of /dev/shm, which the data directory's file `executing` names. A mapped file of the data directory would do,
// but a store into it ends the process with SIGBUS where the disk is full or failing. A reboot or a new container loses /dev/shm. The start
// after that also copies each note into `executing`, so that a crash which repeats is named by the start after it.
import CTrireme
import Glibc
import Synchronization

public final class CallNotes: @unchecked Sendable {
    /// The reactor, and a thread for each partition.
    static let threads = 65
    /// The first record's place has the name of the shared file in `executing`, and is unused in the shared file.
    private static let bytes = (1 + threads) * CallRecord.bytes
    private static let prefix = "/dev/shm/trireme-"

    private let page: UnsafeMutableRawPointer
    private let copyTarget: UnsafeMutablePointer<UInt64>
    private let files = Mutex<(descriptor: Int32, shared: String?)>((-1, nil))

    /// Notes that only this process sees, until ``open(in:)``.
    public init() {
        let page = mmap(nil, Self.bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
        precondition(page != MAP_FAILED, "out of memory")
        self.page = page!
        copyTarget = .allocate(capacity: 1)
        copyTarget.initialize(to: 0)
    }
    deinit {
        munmap(page, Self.bytes)
        copyTarget.deallocate()
        files.withLock { if $0.descriptor >= 0 { Glibc.close($0.descriptor) } }
    }

    /// - Parameter thread: 0 is the reactor.
    public func record(ofThread thread: Int) -> CallRecord {
        precondition((0..<Self.threads).contains(thread), "more threads execute than there are partitions")
        return CallRecord(at: (1 + thread) * CallRecord.bytes, in: page, copyTarget: copyTarget)
    }

    /// Takes over from the process before. The directory is locked, and no call has begun. A failure only loses the notes.
    ///
    /// - Returns: the calls in which that process ended, in the order of their slots.
    public func open(in directory: String) -> [MachineCall] {
        let path = directory + "/executing"
        let former = Self.read(path)
        if let shared = former?.shared { unlink(shared) }
        // A new file: the process before may still empty its own.
        unlink(path)
        let descriptor = Glibc.open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o644)
        if descriptor >= 0 {
            let name = Self.prefix + String(UInt64.random(in: 0 ... .max), radix: 16)
            let isNamed = write(descriptor, name + "\n", name.utf8.count + 1) == name.utf8.count + 1
            let isShared = isNamed && share(as: name)
            files.withLock { $0 = (descriptor, isShared ? name : nil) }
            if let former, former.shared == nil { trm_store_relaxed_u64(copyTarget, UInt64(descriptor) + 1) }
        }
        return Set(former?.calls.map(\.call) ?? []).sorted {
            ($0.slot, $0.lane, $0.sequence) < ($1.slot, $1.lane, $1.sequence)
        }
    }
    private func share(as name: String) -> Bool {
        let descriptor = Glibc.open(name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { return false }
        defer { Glibc.close(descriptor) }
        // The pages exist before the first store, so a full /dev/shm raises no signal.
        let isMapped =
            posix_fallocate(descriptor, 0, Self.bytes) == 0
            && mmap(page, Self.bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, descriptor, 0) == page
        if !isMapped { unlink(name) }
        return isMapped
    }

    /// The replica has got past whatever ended the process before: notes need no system call from here on.
    func stopCopying() { trm_store_relaxed_u64(copyTarget, 0) }

    /// The replica has ended, and no call is in progress.
    public func close() {
        files.withLock { files in
            if files.descriptor >= 0 { _ = ftruncate(files.descriptor, 0) }
            if let shared = files.shared.take() { unlink(shared) }
        }
    }

    // MARK: Other processes

    /// The call in which the replica that runs in a directory is stuck, if it is.
    public static func stuckCall(in directory: String) -> StuckCall? {
        read(directory + "/executing")?.calls.filter { $0.nanoseconds > 0 }.max { $0.nanoseconds < $1.nanoseconds }
    }

    /// `nil` where the last process stopped its replica. `shared` is `nil` where that file is gone.
    private static func read(_ path: String) -> (shared: String?, calls: [StuckCall])? {
        guard let own = contents(of: path), own.bytes[0] != 0 else { return nil }
        let name = String(decoding: own.bytes.prefix(CallRecord.bytes).prefix { $0 != 10 }, as: UTF8.self)
        let isOurs = name.hasPrefix(prefix) && name.dropFirst(prefix.count).allSatisfy(\.isHexDigit)
        let shared = isOurs ? contents(of: name).flatMap { $0.owner == own.owner ? $0.bytes : nil } : nil
        var page = shared ?? own.bytes
        let calls = withUnsafePointer(to: UInt64(0)) { noTarget in
            page.withUnsafeMutableBytes { page in
                (1...threads).compactMap { place -> StuckCall? in
                    let record = CallRecord(at: place * CallRecord.bytes, in: page.baseAddress!, copyTarget: noTarget)
                    return record.present.map { StuckCall(call: $0.call, nanoseconds: record.stuckNanoseconds) }
                }
            }
        }
        return (shared == nil ? nil : name, calls)
    }
    /// Padded with zeros.
    private static func contents(of path: String) -> (bytes: [UInt8], owner: uid_t)? {
        let descriptor = Glibc.open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)
        guard descriptor >= 0 else { return nil }
        defer { Glibc.close(descriptor) }
        var status = stat()
        var contents = [UInt8](repeating: 0, count: bytes)
        guard fstat(descriptor, &status) == 0, pread(descriptor, &contents, bytes, 0) >= 0 else { return nil }
        return (contents, status.st_uid)
    }
}
