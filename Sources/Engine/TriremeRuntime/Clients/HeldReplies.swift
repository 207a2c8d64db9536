// Replies that were made and are not given yet: their batches lie on too few members (PROTOCOL §5). The reactor's thread.
import TriremeStateMachine

/// One client's batches that wait for copies, in the order of their execution, with their replies.
///
/// Takes memory for as many replies as wait, and the client bounds these: they are unanswered commands. Nothing is allocated by a
/// client that never waits. Cost: two copies of a batch's replies.
struct HeldReplies {
    private struct Batch {
        /// Its place in the own lane; 0: nothing has to be waited for but those before it.
        var sequence: UInt64
        var commands: Range<UInt64>
        var place: OrderPosition
        var bytes: Int
        var isUnknown: Bool
    }
    private var batches: [Batch] = []
    private var bytes = ByteQueue()

    var count: Int { batches.count }
    var byteCount: Int { bytes.count }

    mutating func add(
        _ sequence: UInt64, _ commands: Range<UInt64>, replies: UnsafeRawBufferPointer, at place: OrderPosition
    ) {
        batches.append(
            Batch(sequence: sequence, commands: commands, place: place, bytes: replies.count, isUnknown: false))
        bytes.append(replies)
    }
    /// A batch whose replies nobody here has: its client hears so after those before it.
    mutating func addUnknown(_ commands: Range<UInt64>) {
        batches.append(Batch(sequence: 0, commands: commands, place: .none, bytes: 0, isUnknown: true))
    }

    /// Hands out the batches up to a sequence of the own lane: their commands' numbers, and their replies, nil for an unknown outcome.
    /// - Returns: how many batches there were.
    mutating func release(
        upTo sequence: UInt64, _ body: (Range<UInt64>, UnsafeRawBufferPointer?, OrderPosition) -> Void
    )
        -> Int
    {
        var released = 0
        var offset = 0
        bytes.withBytes { held in
            while released < batches.count, batches[released].sequence <= sequence {
                let batch = batches[released]
                let replies = UnsafeRawBufferPointer(rebasing: held[offset..<offset + batch.bytes])
                body(batch.commands, batch.isUnknown ? nil : replies, batch.place)
                offset += batch.bytes
                released += 1
            }
        }
        batches.removeFirst(released)
        bytes.removeFirst(offset)
        return released
    }

    /// The client is gone.
    mutating func removeAll() {
        guard !batches.isEmpty else { return }
        batches = []
        bytes = ByteQueue()
    }
}
