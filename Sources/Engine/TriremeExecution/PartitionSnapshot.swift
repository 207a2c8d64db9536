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

    init(_ machine: AnyStateMachine, label: SnapshotLabel? = nil) {
        self.machine = machine
        self.label = label
    }

    // MARK: Out

    func begin(version: Int) {
        writer.version = version
        error = nil
        write { (machine, writer) throws in try machine.beginSnapshot(to: &writer) }
    }
    /// Writes the next piece, once everything before it was taken.
    func fill(budgetBytes: Int) {
        guard progress == .unfinished, error == nil else { return }
        write { (machine, writer) throws in try machine.continueSnapshot(to: &writer, budgetBytes: budgetBytes) }
    }
    private func write(_ body: (AnyStateMachine, inout SnapshotWriter) throws -> SnapshotProgress) {
        timed {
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
    }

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
        try machine.beginRestore()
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
