// One partition's snapshot on its way out and back in, piece by piece. The thread that executes the partition, or the reactor while nothing is
// under way.
import CTrireme
import TriremeStateMachine

/// Holds the bytes that a state machine has written and nobody has taken, or those that it could not use yet.
final class PartitionSnapshot {
    private let machine: AnyStateMachine
    /// Names the partition in front of each piece; `nil` where there is only one.
    private let label: SnapshotLabel?
    @exclusivity(unchecked) private var writer = SnapshotWriter()
    /// How much of what the writer holds was handed on, and whether more follows it.
    @exclusivity(unchecked) private var given = 0
    @exclusivity(unchecked) private var progress = SnapshotProgress.finished
    /// Why the state machine could not write; it is told to whoever takes the next piece.
    @exclusivity(unchecked) private(set) var error: (any Error)?
    /// Bytes of a snapshot that the state machine could not use yet.
    @exclusivity(unchecked) private var unread: [UInt8] = []
    /// The longest that execution has waited for one of these calls, in nanoseconds.
    @exclusivity(unchecked) private(set) var longestPause: UInt64 = 0

    private let usesThreads: Bool
    /// Set while another thread writes the snapshot.
    @exclusivity(unchecked) private var stream: SnapshotStream?

    init(_ machine: AnyStateMachine, label: SnapshotLabel?, usesThreads: Bool) {
        self.usesThreads = usesThreads
        self.machine = machine
        self.label = label
    }

    // MARK: Out

    func begin(version: Int) {
        writer.version = version
        error = nil
        timed {
            stream = usesThreads ? machine.frozenCopy().flatMap { $0.isLarge ? SnapshotStream($0) : nil } : nil
            write { (machine, writer) throws in stream == nil ? try machine.beginSnapshot(to: &writer) : .unfinished }
        }
    }
    /// Writes the next piece, once everything before it was taken.
    func fill(budgetBytes: Int) {
        guard progress == .unfinished, error == nil else { return }
        if let stream {
            return write { (_, writer) throws in try stream.take(budgetBytes: budgetBytes, into: &writer) }
        }
        timed {
            write { (machine, writer) throws in try machine.continueSnapshot(to: &writer, budgetBytes: budgetBytes) }
        }
    }
    private func write(_ body: (AnyStateMachine, inout SnapshotWriter) throws -> SnapshotProgress) {
        writer.removeAll()
        given = 0
        do {
            if label != nil { try writer.write(UInt64(0)) }
            progress = try body(machine, &writer)
            if let label {
                writer.replaceFirst(
                    label.header(bytes: writer.byteCount - SnapshotLabel.headerBytes, isLast: progress == .finished)
                )
            }
        } catch {
            self.error = error
        }
    }

    /// Whether ``fill(budgetBytes:)`` leaves the state machine alone, so that any thread may call it.
    var isStreamed: Bool { stream != nil }
    /// Another thread has not written the next piece yet.
    var isWaiting: Bool { isTaken && progress == .unfinished && stream?.hasNews == false }
    /// Everything was taken.
    var isTaken: Bool { given == writer.byteCount }
    /// Nothing will follow it.
    var isOver: Bool { isTaken && progress == .finished }

    func take(into memory: UnsafeMutableRawBufferPointer) -> Int {
        let bytes = min(memory.count, writer.byteCount - given)
        if bytes > 0 {
            writer.withBytes { memory.copyMemory(from: UnsafeRawBufferPointer(rebasing: $0[given..<given + bytes])) }
        }
        given += bytes
        return bytes
    }
    func end() {
        timed { machine.endSnapshot() }
        stream = nil
        writer.removeAll()
        given = 0
        progress = .finished
    }
    private func timed(_ body: () -> Void) {
        let since = trm_monotonic_nanoseconds()
        body()
        longestPause = max(longestPause, trm_monotonic_nanoseconds() &- since)
    }

    // MARK: In

    func beginRestore() throws {
        unread.removeAll()
        // Freeing a large state takes long.
        var former = usesThreads ? machine.frozenCopy().flatMap { $0.isLarge ? $0 : nil } : nil
        try machine.beginRestore()
        if former != nil { _ = SideThread.start("trireme-free") { former = nil } }
    }
    /// What the state machine leaves unread it sees again in front of the next piece.
    func restore(_ piece: UnsafeRawBufferPointer, isLast: Bool, version: Int) throws {
        if unread.isEmpty {
            let read = try restoreSome(piece, isLast: isLast, version: version)
            unread.append(contentsOf: UnsafeRawBufferPointer(rebasing: piece[read...]))
        } else {
            unread.append(contentsOf: piece)
            let read = try unread.withUnsafeBytes { try restoreSome($0, isLast: isLast, version: version) }
            unread.removeFirst(read)
        }
        guard isLast else { return }
        guard unread.isEmpty else { throw SnapshotError.malformed("\(unread.count) bytes are left over") }
        unread = []
        try machine.endRestore()
    }
    private func restoreSome(_ bytes: UnsafeRawBufferPointer, isLast: Bool, version: Int) throws -> Int {
        var reader = SnapshotReader(bytes, isLast: isLast, version: version)
        try machine.continueRestore(from: &reader)
        return bytes.count - reader.leftBytes
    }
}
