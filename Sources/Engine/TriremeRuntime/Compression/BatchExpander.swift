// Expands a compressed batch right before it is executed (PROTOCOL §10, compression). The thread that hands batches to the state machine.
import CTrireme
import TriremeCore

package struct BatchExpander: ~Copyable {
    package enum Outcome {
        /// The payload stays as it is until the next call, or for longer with ``keep()``.
        case expanded(BatchDescriptor, payload: UnsafeRawPointer)
        /// The origin's bytes do not expand, here or at any other replica.
        case malformed
        /// This replica cannot tell, and must not go on.
        case failed(Sentence)
    }

    /// One place for each batch that other threads may be executing. One more follows them, for a second try.
    private static var places: Int { EngineSettings.handedBatches }
    private let memory: UnsafeMutableRawPointer?
    private var next: Int = 0

    /// - Parameter knows: what this binary can execute.
    package init(knows: Versions) {
        memory =
            knows.compresses
            ? .allocate(byteCount: (Self.places + 1) * Limits.batchBytesMaximum, alignment: Limits.pageBytes) : nil
    }
    deinit { memory?.deallocate() }

    /// - Parameter payload: has the checksum that `batch` names.
    package func expand(_ batch: BatchDescriptor, payload: UnsafeRawPointer) -> Outcome {
        guard let memory else { return .failed(Versions.compressionRefusal) }
        let room = memory + next * Limits.batchBytesMaximum
        if let original = CompressedPayload.expand(batch, payload: payload, into: room) {
            return .expanded(original, payload: room)
        }
        // A fault of this machine must not pass for one of the batch, which the other replicas would execute ◆.
        let spare = memory + Self.places * Limits.batchBytesMaximum
        guard CompressedPayload.expand(batch, payload: payload, into: spare) == nil,
            trm_crc32c(0, payload, Int(batch.payloadBytes)) == batch.payloadChecksum
        else {
            return .failed(
                "memory: the bytes of \(Self.name(batch)) changed while they were expanded; they were not executed; "
                    + "test this machine's memory, then start the replica again")
        }
        return .malformed
    }

    /// Other threads execute the batch that was expanded last, so the next ones leave its payload alone.
    package mutating func keep() { next = (next + 1) % Self.places }

    /// The line for the log about a malformed batch.
    static func notice(_ batch: BatchDescriptor, slot: UInt64) -> Sentence {
        "compression: the batch of \(name(batch)) in slot \(slot) does not expand, so no replica executes its commands; "
            + "test the memory of replica \(batch.lane), which compressed it"
    }
    private static func name(_ batch: BatchDescriptor) -> String {
        "lane \(batch.lane), generation \(batch.generation), sequence \(batch.sequence)"
    }
}
