// What threads beside the reactor are executing (ARCHITECTURE, principle 6). The reactor's thread.

/// Batches that were handed over and are not known to be executed, oldest first. Bounded, so that nothing is allocated.
struct HandedBatches {
    struct Batch {
        var buffer: UInt32 = 0
        var commands: UInt32 = 0
        var slot: UInt64 = 0
    }
    private var batches = InlineArray<8, Batch>(repeating: Batch())
    private var head = 0
    private var count = 0

    /// The slot of the oldest one; `.max` where there is none.
    var firstSlot: UInt64 { count == 0 ? .max : batches[head].slot }

    var isFull: Bool { count == EngineSettings.handedBatches }

    mutating func add(_ buffer: UInt32, commands: UInt32, slot: UInt64) {
        precondition(count < EngineSettings.handedBatches, "more batches are handed over than there is room for")
        batches[(head + count) % EngineSettings.handedBatches] = Batch(buffer: buffer, commands: commands, slot: slot)
        count += 1
    }
    mutating func removeFirst() -> Batch {
        precondition(count > 0, "a batch was executed that nobody was given")
        defer {
            head = (head + 1) % EngineSettings.handedBatches
            count -= 1
        }
        return batches[head]
    }
}
