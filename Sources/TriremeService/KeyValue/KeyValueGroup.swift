// Prefetching for the commands or reads of a batch.
import Trireme

/// Commands that are decoded before the first of them is executed, so that their cache misses overlap.
struct KeyValueGroup {
    private(set) var bytes = InlineArray<16, UnsafeRawBufferPointer>(
        repeating: UnsafeRawBufferPointer(start: nil, count: 0))
    private(set) var hashes = InlineArray<16, UInt64>(repeating: 0)
    private(set) var count = 0
    var isFull: Bool { count == bytes.count }

    /// The batch outlives the group.
    @inline(__always) @_lifetime(commands: copy commands)
    mutating func fill(from commands: inout CommandBatch.Commands, _ store: borrowing KeyValueStore) {
        count = 0
        while !isFull, let command = commands.next() {
            bytes[count] = command.withUnsafeBytes { $0 }
            if let command = KeyValueCommand(bytes[count]), command.count > 0 {
                hashes[count] = store.hash(command.first)
                store.table.prefetchSlot(hashes[count])
            } else {
                hashes[count] = 0
            }
            count &+= 1
        }
        for index in 0..<count { store.table.prefetchRecord(hashes[index]) }
    }
}
