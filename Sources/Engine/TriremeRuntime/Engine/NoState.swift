// What a witness has in the place of a state machine (PROTOCOL §10, witnesses).
import TriremeCore

/// It takes every batch and every snapshot, and keeps nothing. So "executed" still means that the log holds everything up to there.
final class NoState: Application {
    func apply(_ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool) {}
    var stateDigest: UInt64 { 0 }

    // A snapshot of nothing would replace the state of whoever fetched it ◆.
    func beginSnapshot() throws { preconditionFailure("a witness takes no snapshot") }
    func continueSnapshot(into memory: UnsafeMutableRawBufferPointer) throws -> (bytes: Int, isFinished: Bool) {
        preconditionFailure("a witness takes no snapshot")
    }
    func endSnapshot() {}
    var snapshotBacklogBytes: Int { 0 }

    func beginRestore() throws {}
    func restore(_ piece: UnsafeRawBufferPointer, isLast: Bool) throws {}
    func skipOwn(batches count: Int) {}
}
