// The bytes of messages, records and snapshots (docs/internals/byzantine-protocol.md#formats).
import TriremeByzantineCore

package enum MemberCoding {
    package static let messages: Wire<Message> = TransactionCoding.wire()
    package static let records: Wire<Record> = TransactionCoding.wire()
    private static let heads: Wire<Head> = TransactionCoding.wire()
    private static let heading: [UInt8] = Array("trireme-byzantine-snapshot/1\n".utf8)

    /// What stands before the service's state, in a data directory and in a backup.
    package struct Head {
        package let terms: ClusterTerms
        package let stable: StableCheckpoint
    }

    /// The state follows these bytes.
    package static func head(of snapshot: Snapshot, _ terms: ClusterTerms) -> [UInt8] {
        let head = heads.encode(Head(terms: terms, stable: snapshot.stable))
        return heading + withUnsafeBytes(of: UInt32(head.count).littleEndian, Array.init) + head
    }

    /// `nil` where the bytes are no snapshot. Nothing is verified.
    package static func split(snapshot bytes: [UInt8]) -> (head: Head, state: [UInt8])? {
        guard bytes.starts(with: heading) else { return nil }
        return bytes.withUnsafeBytes { all in
            var rest = UnsafeRawBufferPointer(rebasing: all[heading.count...])
            return takeCounted(from: &rest).flatMap(heads.value).map { ($0, Array(rest)) }
        }
    }

    /// The records of one write; `nil` where one is of a newer release.
    package static func records(in payload: UnsafeRawBufferPointer) -> [Record]? {
        var (rest, found) = (payload, [Record]())
        while !rest.isEmpty {
            guard let record = takeCounted(from: &rest).flatMap(records.value) else { return nil }
            found.append(record)
        }
        return found
    }

    /// Takes a length of four bytes, and so many bytes.
    private static func takeCounted(from rest: inout UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        guard rest.count >= 4, case let end = 4 + Int(UInt32(littleEndian: rest.loadUnaligned(as: UInt32.self))),
            end <= rest.count
        else { return nil }
        defer { rest = UnsafeRawBufferPointer(rebasing: rest[end...]) }
        return UnsafeRawBufferPointer(rebasing: rest[4..<end])
    }
}
