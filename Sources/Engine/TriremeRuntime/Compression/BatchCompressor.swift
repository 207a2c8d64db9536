// Compresses an own batch in its buffer, before it gets its checksum (PROTOCOL §10, compression). The reactor's thread.
import TriremeCore

/// When an origin compresses its batches.
public enum CompressionMode: Sendable {
    case off
    case on
    /// While a disk or a link is the bottleneck, and commands flow faster for it.
    case automatic
}

package struct BatchCompressor: ~Copyable {
    /// A smaller batch is one datagram and one page of the log anyway.
    private static var leastBytes: Int { 512 }

    private let room: UnsafeMutableRawPointer?
    private var choice: CompressionChoice?

    package init(_ mode: CompressionMode) {
        room = mode == .off ? nil : .allocate(byteCount: CompressedPayload.roomBytes, alignment: Limits.pageBytes)
        choice = mode == .automatic ? CompressionChoice() : nil
    }
    deinit { room?.deallocate() }

    package var isWanted: Bool { room != nil }

    /// Replaces the payload by its compressed form, if that saves an eighth. Less does not pay for expanding it at every replica.
    ///
    /// - Parameter isBottleneck: whether a disk or a link holds this batch up.
    package mutating func compress(
        _ submission: inout Submission, payload: UnsafeMutableRawPointer, isBottleneck: Bool, now: UInt64
    ) {
        let bytes = submission.payloadBytes
        guard let room, bytes >= Self.leastBytes,
            choice?.tries(bytes: bytes, isBottleneck: isBottleneck, now: now) ?? true
        else { return }
        let compressed = CompressedPayload.compress(
            UnsafeRawBufferPointer(start: payload, count: bytes),
            into: UnsafeMutableRawBufferPointer(start: room, count: bytes - bytes / 8))
        choice?.noteTry(hasShrunk: compressed != nil)
        guard let compressed else { return }
        payload.copyMemory(from: room, byteCount: compressed)
        (submission.payloadBytes, submission.originalBytes) = (compressed, bytes)
    }
}
