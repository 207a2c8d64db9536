// The message that carries one entry of a feed. Millions a second come in a row, so it checks its length once, and not for each field.
import TriremeConfiguration
import TriremeRequests

package enum EntryMessage {
    package typealias Entry = FeedEntry<UnsafeRawBufferPointer>

    package static var kind: UInt32 { 22 }
    /// The subscription's id, the position, the time, the session, the version and the value's length.
    private static var fieldBytes: Int { 64 }

    package static func write(_ entry: Entry, id: UInt64, to out: StreamBuffer) {
        let (position, bodyBytes): (FeedPosition, Int) = (entry.position, fieldBytes + entry.value.count)
        var next: UnsafeMutableRawPointer = out.reserve(ClientProtocol.headerBytes + bodyBytes)
        func put(_ word: UInt64) {
            next.storeBytes(of: word.littleEndian, as: UInt64.self)
            next += 8
        }
        func put(_ first: UInt32, _ second: UInt32) { put(UInt64(first) | UInt64(second) << 32) }
        put(UInt32(bodyBytes), kind)
        put(id)
        put(position.cluster.high)
        put(position.cluster.low)
        put(position.slot)
        put(position.index, position.number)
        put(entry.timestamp)
        put(entry.session ?? 0)
        put(UInt32(clamping: entry.version), UInt32(entry.value.count))
        if let value = entry.value.baseAddress { next.copyMemory(from: value, byteCount: entry.value.count) }
        out.commit(ClientProtocol.headerBytes + bodyBytes)
    }

    /// `nil` where the lengths do not agree.
    package static func read(_ body: UnsafeRawBufferPointer) -> (id: UInt64, entry: Entry)? {
        func word(_ place: Int) -> UInt64 {
            body.loadUnaligned(fromByteOffset: 8 &* place, as: UInt64.self).littleEndian
        }
        guard body.count >= fieldBytes, Int(word(7) >> 32) == body.count - fieldBytes else { return nil }
        let position: FeedPosition = FeedPosition(
            cluster: ClusterID(high: word(1), low: word(2)), slot: word(3), index: UInt32(truncatingIfNeeded: word(4)),
            number: UInt32(word(4) >> 32))
        let entry: Entry = Entry(
            position: position, timestamp: word(5), session: word(6) == 0 ? nil : word(6),
            version: Int(UInt32(truncatingIfNeeded: word(7))),
            value: UnsafeRawBufferPointer(rebasing: body[fieldBytes...]))
        return (word(0), entry)
    }
}
