// Finds the batches in catch-up streams as their chunks leave a donor, so that the checkers see them like any other batch (PROTOCOL §8).
import TriremeCore

/// It reads the format by itself, since a checker must not share a mistake with the receiver's code.
struct StreamReader {
    private static var headerBytes: Int { 3 }
    private static var batchKind: UInt8 { 2 }

    /// A thawed process and its successor may both answer one pull. Only their tags tell the two streams apart.
    private struct Name: Hashable {
        let donor: ReplicaID
        let member: ReplicaID
        let stream: UInt64
        let tag: UInt64
    }

    private struct Stream {
        var sentBytes: UInt64 = 0
        /// The start of a record that goes on in the next chunk.
        var rest: [UInt8] = []
    }

    private var streams: [Name: Stream] = [:]

    /// Calls `found` for each batch that this chunk completes.
    ///
    /// - Returns: whether the chunk follows the one before it, and has only valid records.
    mutating func read(
        _ chunk: BatchDescriptor, _ bytes: UnsafeRawBufferPointer, from donor: ReplicaID, to member: ReplicaID,
        found: (BatchDescriptor, UnsafeRawBufferPointer) -> Void
    ) -> Bool {
        let name = Name(donor: donor, member: member, stream: chunk.digest, tag: chunk.generation.rawValue)
        var stream = streams.removeValue(forKey: name) ?? Stream()
        guard chunk.sequence == stream.sentBytes + 1 else { return false }
        stream.sentBytes += UInt64(bytes.count)
        stream.rest += bytes
        guard let used = stream.rest.withUnsafeBytes({ Self.readRecords($0, found) }) else { return false }
        stream.rest.removeFirst(used)
        streams[name] = stream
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
