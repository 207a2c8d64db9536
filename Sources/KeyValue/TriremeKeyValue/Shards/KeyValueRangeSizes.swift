// How many keys and bytes each range has in the store of a shard, and which ranges are hidden. It follows from the state.
import Trireme

/// A hidden range has keys here that the shard does not own: they are arriving, or have left. No command for all keys sees them.
struct KeyValueRangeSizes: ~Copyable {
    struct Entry {
        var bytes: Int = 0
        var keys: UInt32 = 0
        var isHidden: Bool = false
    }
    /// `nil` in a store that is no shard.
    private let entries: UnsafeMutablePointer<Entry>?
    private(set) var hiddenKeys: Int = 0

    init(isKept: Bool) {
        entries = isKept ? .allocate(capacity: KeyRange.count) : nil
        entries?.initialize(repeating: Entry(), count: KeyRange.count)
    }
    deinit { entries?.deallocate() }

    var isKept: Bool { entries != nil }
    subscript(range: Int) -> Entry { entries?[range] ?? Entry() }
    func bytes(of ranges: KeyRanges) -> Int { ranges.all.reduce(0) { $0 + self[$1].bytes } }
    func hides(_ key: UnsafeRawBufferPointer) -> Bool { hiddenKeys > 0 && self[KeyRange.of(key)].isHidden }

    @inline(__always)
    mutating func change(_ range: @autoclosure () -> Int, keys: Int, bytes: Int) {
        guard let entries, keys != 0 || bytes != 0 else { return }
        let entry = entries + range()
        entry.pointee.bytes &+= bytes
        entry.pointee.keys &+= UInt32(truncatingIfNeeded: keys)
        if entry.pointee.isHidden { hiddenKeys &+= keys }
    }

    mutating func hide(_ ranges: KeyRanges) {
        guard let entries else { return }
        for range in 0..<KeyRange.count { entries[range].isHidden = false }
        for range in ranges.all { entries[range].isHidden = true }
        hiddenKeys = ranges.all.reduce(0) { $0 + Int(entries[$1].keys) }
    }

    mutating func removeAll() {
        guard let entries else { return }
        for range in 0..<KeyRange.count { entries[range] = Entry(isHidden: entries[range].isHidden) }
        hiddenKeys = 0
    }
}
