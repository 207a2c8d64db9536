// Many commands or replies in one allocation.
import TriremeConfiguration

@usableFromInline package struct ByteList: Sendable {
    @usableFromInline package private(set) var bytes: [UInt8] = []
    @usableFromInline package private(set) var count: Int = 0
    /// The length of every item, as long as ``ends`` is empty.
    @usableFromInline var each: Int = 0
    @usableFromInline var ends: [Int] = []
    private let expected: Int

    /// - Parameter expected: how many items there will probably be.
    @usableFromInline package init(expected: Int) { self.expected = expected }

    package init(_ items: [[UInt8]]) {
        self.init(expected: items.count)
        for item in items { item.withUnsafeBytes { append($0) } }
    }

    package init(_ items: [UInt8], each length: Int) throws(TriremeError) {
        guard length > 0, items.count % length == 0 else { throw .notWhole(bytes: items.count, each: length) }
        (bytes, count, each, expected) = (items, items.count / length, length, 0)
    }

    @usableFromInline @inline(__always) package mutating func append(_ item: UnsafeRawBufferPointer) {
        if count == 0 || item.count != each || !ends.isEmpty { noteLength(of: item) }
        if !item.isEmpty { bytes.append(contentsOf: item) }
        count &+= 1
    }

    @inline(never) private mutating func noteLength(of item: UnsafeRawBufferPointer) {
        if count == 0 {
            each = item.count
            bytes.reserveCapacity(min(expected, 65_536 / max(each, 1)) * each)
        } else if ends.isEmpty, item.count != each {
            ends = (1...count).map { $0 * each }
        }
        if !ends.isEmpty { ends.append(bytes.count + item.count) }
    }

    @inlinable package func range(of index: Int) -> Range<Int> {
        ends.isEmpty ? index * each..<(index + 1) * each : (index == 0 ? 0 : ends[index - 1])..<ends[index]
    }

    /// The bytes of an item and of those after it, as far as they are known to have its length.
    func run(from index: Int) -> Range<Int> { ends.isEmpty ? index * each..<bytes.count : range(of: index) }
}
