// The bytes of messages, records and snapshots (docs/internals/byzantine-protocol.md#formats).
import TriremeByzantineCore

package enum MemberCoding {
    package static let messages: Wire<Message> = TransactionCoding.wire()
    package static let records: Wire<Record> = TransactionCoding.wire()
    private static let heads: Wire<Head> = TransactionCoding.wire()
    private static let heading: [UInt8] = Array("trireme-byzantine-snapshot/1\n".utf8)
    private static let tails: Wire<Tail> = TransactionCoding.wire()
    private static let tailHeading: [UInt8] = Array("trireme-byzantine-tail/1\n".utf8)

    /// What stands before the snapshot in a stale backup.
    struct Tail {
        /// Other types would execute its commands differently.
        let sharedTypes: Hash
        let log: LogTail
    }

    static func parts(of tail: Tail) -> [[UInt8]] {
        let bytes = tails.encode(tail)
        return [tailHeading + withUnsafeBytes(of: UInt64(bytes.count).littleEndian, Array.init), bytes]
    }

    /// `nil` where the tail is damaged. Nothing is verified.
    static func split(backup bytes: [UInt8]) -> (tail: Tail?, snapshot: [UInt8])? {
        guard bytes.starts(with: tailHeading) else { return (nil, bytes) }
        return bytes.withUnsafeBytes { all in
            var rest = UnsafeRawBufferPointer(rebasing: all[tailHeading.count...])
            return takeCounted(by: UInt64.self, from: &rest).flatMap(tails.value).map { ($0, Array(rest)) }
        }
    }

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
            return takeCounted(by: UInt32.self, from: &rest).flatMap(heads.value).map { ($0, Array(rest)) }
        }
    }

    /// The records of one write; `nil` where one is of a newer release.
    package static func records(in payload: UnsafeRawBufferPointer) -> [Record]? {
        var (rest, found) = (payload, [Record]())
        while !rest.isEmpty {
            guard let record = takeCounted(by: UInt32.self, from: &rest).flatMap(records.value) else { return nil }
            found.append(record)
        }
        return found
    }

    /// Takes a length, and so many bytes.
    private static func takeCounted<Length: FixedWidthInteger & BitwiseCopyable>(
        by _: Length.Type, from rest: inout UnsafeRawBufferPointer
    ) -> UnsafeRawBufferPointer? {
        let start = MemoryLayout<Length>.size
        guard rest.count >= start, case let length = Length(littleEndian: rest.loadUnaligned(as: Length.self)),
            length <= rest.count - start
        else { return nil }
        defer { rest = UnsafeRawBufferPointer(rebasing: rest[(start + Int(length))...]) }
        return UnsafeRawBufferPointer(rebasing: rest[start..<start + Int(length)])
    }
}
