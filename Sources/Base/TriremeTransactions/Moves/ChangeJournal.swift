// What has changed in the ranges of a stream since it began (PROTOCOL §20). The thread that executes.
import TriremeConfiguration

/// It names what has changed, and a piece takes the present value. Every replica that has executed the stream's start has the same entries
/// at the same offsets. It is in no snapshot, so a replica that has restored one since then gives no pieces ◆.
package final class ChangeJournal {
    package struct Change {
        package let kind: UInt8
        package let key: UnsafeRawBufferPointer
        package let detail: UnsafeRawBufferPointer
    }
    private static var bytesMaximum: Int { 8 << 20 }
    /// Whether a later entry repeats it, its kind, and the two lengths.
    private static var headerBytes: Int { 10 }
    private static var recentCount: Int { 1 << 15 }

    package let stream: RangeStream
    /// Why it is of no use any more.
    private(set) var loss: TransactionRefusal?
    private let isMoving: [Bool]
    /// By key: the kind of a change that is noted only at the freeze.
    private var postponed: [[UInt8]: UInt8] = [:]
    private var postponedBytes: Int = 0
    @exclusivity(unchecked) private var bytes: [UInt8] = []
    /// The offset of the first byte.
    private var start: UInt64 = 0
    /// By the hash of an entry: the offset of the last such entry. It finds most repetitions, so a busy key is sent once.
    @exclusivity(unchecked) private var recent: [UInt64] = Array(repeating: 0, count: recentCount)

    init(_ stream: RangeStream) {
        var isMoving = [Bool](repeating: false, count: KeyRange.count)
        for range in stream.request.ranges.all { isMoving[range] = true }
        (self.stream, self.isMoving) = (stream, isMoving)
    }

    package var ranges: KeyRanges { stream.request.ranges }
    package func covers(range: Int) -> Bool { isMoving[range] }
    package var end: UInt64 { start + UInt64(bytes.count) }
    func reaches(_ offset: UInt64) -> Bool { (start...end).contains(offset) }

    package func note(_ kind: UInt8, _ key: UnsafeRawBufferPointer, _ detail: UnsafeRawBufferPointer) {
        guard loss == nil else { return }
        guard bytes.count <= Self.bytesMaximum else { return lose(.outrun) }
        let first = bytes.count
        bytes.append(0)
        bytes.append(kind)
        withUnsafeBytes(of: (UInt32(key.count), UInt32(detail.count))) { bytes += $0 }
        bytes += key
        bytes += detail
        let hash: UInt64 = bytes[first...].reduce(0) { ($0 ^ UInt64($1)) &* 0x9E37_79B9_7F4A_7C15 }
        let found = exchange(&recent[Int(hash >> 32) % Self.recentCount], with: start + UInt64(first))
        guard let earlier = found >= start ? Int(exactly: found - start) : nil, earlier < first,
            bytes[earlier...].starts(with: bytes[first...])
        else { return }
        bytes[earlier] = 1
    }

    /// Has the freeze note a change of this key, unless too many wait for that.
    package func postpone(_ kind: UInt8, _ key: UnsafeRawBufferPointer) {
        guard postponedBytes < Self.bytesMaximum / 8 else { return }
        postponed[Array(key)] = kind
        postponedBytes += Self.headerBytes + key.count
    }
    package func isPostponed(_ key: UnsafeRawBufferPointer) -> Bool {
        !postponed.isEmpty && postponed[Array(key)] != nil
    }
    func freeze() {
        for (key, kind) in exchange(&postponed, with: [:]).sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
            key.withUnsafeBytes { note(kind, $0, UnsafeRawBufferPointer(start: nil, count: 0)) }
        }
    }

    /// Shows the changes from an offset on while `body` returns true, and moves the offset past them.
    package func visit(from offset: inout UInt64, _ body: (Change) -> Bool) {
        bytes.withUnsafeBytes { all in
            var (place, goesOn, looks) = (Int(offset - start), true, 0)
            while place + Self.headerBytes <= all.count, goesOn, looks < 65_536 {
                let key = place + Self.headerBytes
                let detail = key + Int(all.loadUnaligned(fromByteOffset: place + 2, as: UInt32.self))
                let next = detail + Int(all.loadUnaligned(fromByteOffset: place + 6, as: UInt32.self))
                // An offset that no piece gave.
                guard next <= all.count else { break }
                if all[place] == 0 {
                    goesOn = body(
                        Change(
                            kind: all[place + 1], key: .init(rebasing: all[key..<detail]),
                            detail: .init(rebasing: all[detail..<next])))
                }
                (place, looks) = (next, looks + 1)
            }
            offset = start + UInt64(place)
        }
    }

    func forget(before offset: UInt64) {
        guard reaches(offset) else { return }
        bytes.removeFirst(Int(offset - start))
        start = offset
    }

    package func lose(_ reason: TransactionRefusal) { (loss, bytes, recent) = (loss ?? reason, [], []) }
}
