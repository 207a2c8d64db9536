// Prefetching for the commands or reads of a batch.
import Trireme

/// Decodes commands ahead of their execution, so that their cache misses overlap with the work on earlier ones. A key's slot is fetched
/// first. When the slot has arrived, its record is fetched. A prefetch changes no result, so the table may change in between.
struct KeyValueLookahead {
    struct Entry {
        /// `nil` when the bytes are no command.
        var command: KeyValueCommand?
        /// Of its first argument; 0 for a command without one, and for a read that is skipped.
        var hash: UInt64
    }
    /// Commands between the prefetch of a slot and the execution. A power of two.
    static var capacity: Int { 32 }
    /// Commands between the prefetch of a record and the execution.
    private static var recordDistance: Int { 16 }

    private let entries: UnsafeMutablePointer<Entry>
    private let skipsReads: Bool
    /// How many commands have passed each step.
    private var decoded: Int = 0
    private var probed: Int = 0
    private var taken: Int = 0

    /// - Parameters:
    ///   - memory: room for ``capacity`` entries.
    ///   - skipsReads: nobody wants their replies, so their keys are not hashed.
    init(_ memory: UnsafeMutableBufferPointer<Entry>, skipsReads: Bool) {
        entries = memory.baseAddress!
        self.skipsReads = skipsReads
    }

    /// The next command, or `nil` after the last. The batch outlives the entries.
    @inline(__always) @_lifetime(commands: copy commands)
    mutating func next(from commands: inout CommandBatch.Commands, _ store: borrowing KeyValueStore) -> Entry? {
        while decoded &- taken < Self.capacity, let bytes = commands.next() {
            var entry = Entry(command: KeyValueCommand(bytes.withUnsafeBytes { $0 }), hash: 0)
            if let command = entry.command, command.count > 0, !(skipsReads && command.operation.isRead) {
                entry.hash = store.hash(command.first)
                store.table.prefetchSlot(entry.hash)
            }
            self.entry(decoded).initialize(to: entry)
            decoded &+= 1
        }
        while probed < min(decoded, taken &+ Self.recordDistance) {
            let hash = entry(probed).pointee.hash
            if hash != 0 { store.table.prefetchRecord(hash) }
            probed &+= 1
        }
        guard taken < decoded else { return nil }
        defer { taken &+= 1 }
        return entry(taken).pointee
    }

    @inline(__always)
    private func entry(_ number: Int) -> UnsafeMutablePointer<Entry> { entries + number & (Self.capacity &- 1) }
}
