// Finds the batches in catch-up streams as their chunks leave a donor, so that the checkers see them like any other batch (PROTOCOL §8).
import TriremeCore

/// It reads the format by itself, since a checker must not share a mistake with the receiver's code.
struct StreamReader {
    private static var headerBytes: Int { 3 }
    private static var batchKind: UInt8 { 2 }

    private struct Link: Hashable {
        let donor: ReplicaID
        let member: ReplicaID
    }

    private struct Stream {
        /// The member's name for the stream, and the donor's.
        let name: (UInt64, Generation)
        var sentBytes: UInt64 = 0
        /// The start of a record that goes on in the next chunk.
        var rest: [UInt8] = []
    }

    private var streams: [Link: Stream] = [:]

    /// Calls `found` for each batch that this chunk completes.
    ///
    /// - Returns: whether the chunk follows the one before it, and has only valid records.
    mutating func read(
        _ chunk: BatchDescriptor, _ bytes: UnsafeRawBufferPointer, from donor: ReplicaID, to member: ReplicaID,
        found: (BatchDescriptor, UnsafeRawBufferPointer) -> Void
    ) -> Bool {
        let (link, name) = (Link(donor: donor, member: member), (chunk.digest, chunk.generation))
        var stream = streams.removeValue(forKey: link).flatMap { $0.name == name ? $0 : nil } ?? Stream(name: name)
        guard chunk.sequence == stream.sentBytes + 1 else { return false }
        stream.sentBytes += UInt64(bytes.count)
        stream.rest += bytes
        guard let used = stream.rest.withUnsafeBytes({ Self.readRecords($0, found) }) else { return false }
        stream.rest.removeFirst(used)
        streams[link] = stream
        return true
    }

    /// Returns the length of the whole records; `nil` if a batch is malformed.
    private static func readRecords(
        _ bytes: UnsafeRawBufferPointer, _ found: (BatchDescriptor, UnsafeRawBufferPointer) -> Void
    ) -> Int? {
        var start = 0
        while start + headerBytes <= bytes.count {
            let end = start + headerBytes + Int(bytes[start + 1]) + Int(bytes[start + 2]) << 8
            guard end <= bytes.count else { break }
            if bytes[start] == batchKind {
                let body = UnsafeRawBufferPointer(rebasing: bytes[start + headerBytes..<end])
                let payloadBytes = body.count - BatchDescriptor.encodedBytes
                guard let batch = BatchDescriptor.decode(body, payloadBytes: payloadBytes) else { return nil }
                found(batch, UnsafeRawBufferPointer(rebasing: body.suffix(payloadBytes)))
            }
            start = end
        }
        return start
    }
}
