// An ordered map from the upper halves of hashes, called *tags*, to 32-bit values. Copies share their nodes.
import CTriremeMemory

/// A trie over the tag's hexadecimal digits. A leaf is a hash table of 8-byte slots with linear probing, whose slots ascend. So a lookup
/// usually reads one cache line of one leaf, and a walk finds the tags in order.
///
/// Tags that a client has chosen can only deepen the trie to 6 levels, and crowd the slots of one leaf.
@usableFromInline struct TagIndex {
    /// A slot has the tag in its upper half. A free one is greater than all others, so it ends a search.
    @inlinable static var free: UInt64 { .max }
    @inlinable static var digitBits: UInt32 { 4 }
    private static var width: Int { 1 << Int(digitBits) }
    /// A leaf with more tags becomes a node, and a node with fewer becomes a leaf.
    private static var leafCounts: ClosedRange<UInt32> { 256...1_024 }
    /// A leaf has at least so many slots after its homes.
    @inlinable static var spareSlots: Int { 6 }

    /// All that a lookup needs of a child is here, so it never reads the child's header.
    @usableFromInline struct Link {
        /// A node's links, or a leaf's slots; `nil` without tags.
        @usableFromInline var row: AnyObject?
        /// The slots at which a search in a leaf may begin; 0 for a node.
        @usableFromInline var homes: UInt32 = 0
        /// The tags in and below the row.
        var count: UInt32 = 0
    }

    @usableFromInline var root: Link = Link()
    /// While a table loads: the tags that it will have. New leaves get the size for their share of those.
    var expectedCount: Int = 0

    @usableFromInline init() {}

    // MARK: Reading

    /// - Parameter shift: the bits that all tags of the leaf share.
    @inlinable @inline(__always) static func home(of tag: UInt32, shift: UInt32, homes: UInt32) -> Int {
        Int(truncatingIfNeeded: (UInt64(tag &<< shift) &* UInt64(homes)) >> 32)
    }

    @inlinable @inline(__always) static func digit(of tag: UInt32, shift: UInt32) -> Int {
        Int(truncatingIfNeeded: (tag &<< shift) &>> (32 - digitBits))
    }

    /// The slot that has the tag, or else the one that it would take.
    @inlinable @inline(__always)
    static func slot(for tag: UInt32, in leaf: RawRow, shift: UInt32, homes: UInt32) -> UnsafeMutablePointer<UInt64> {
        var slot = leaf.elements(UInt64.self) + Self.home(of: tag, shift: shift, homes: homes)
        let (home, end) = (slot, slot + 32)
        // Most searches end here. Without a branch to mispredict, the CPU goes on to the next lookup while this one waits for memory.
        for offset in 0..<spareSlots { slot += home[offset] < UInt64(tag) << 32 ? 1 : 0 }
        while slot.pointee < UInt64(tag) << 32 {
            slot += 1
            if slot == end { return search(for: tag, in: leaf, from: slot) }
        }
        return slot
    }

    @inlinable @inline(__always)
    static func value(for tag: UInt32, in leaf: RawRow, shift: UInt32, homes: UInt32) -> UInt32? {
        let word = slot(for: tag, in: leaf, shift: shift, homes: homes).pointee
        return word >> 32 == tag && word != free ? UInt32(truncatingIfNeeded: word) : nil
    }

    /// A search often reaches the next cache line.
    @inlinable @inline(__always) static func prefetch(_ tag: UInt32, in leaf: RawRow, shift: UInt32, homes: UInt32) {
        let slot = leaf.elements(UInt64.self) + home(of: tag, shift: shift, homes: homes)
        trm_prefetch_line(slot)
        trm_prefetch_line(slot + 6)
    }

    /// For a crowded leaf. From a tag's home on, all lower tags come before the first slot that is free or has another tag.
    @usableFromInline @inline(never)
    static func search(for tag: UInt32, in leaf: RawRow, from first: UnsafeMutablePointer<UInt64>)
        -> UnsafeMutablePointer<UInt64>
    {
        var (low, high) = (first, leaf.elements(UInt64.self) + leaf.count - 1)
        while low < high {
            let middle = low + (high - low) / 2
            if middle.pointee < UInt64(tag) << 32 { low = middle + 1 } else { high = middle }
        }
        return low
    }

    @inlinable @inline(__always) var reader: Reader { Reader(root: root.row.map(RawRow.init), homes: root.homes) }
    @inlinable @inline(__always) subscript(tag: UInt32) -> UInt32? { reader[tag] }

    /// It holds no reference, since a retain would wait for all earlier loads. It is valid while the index lives and does not change.
    @usableFromInline struct Reader {
        @usableFromInline let root: RawRow?
        @usableFromInline let homes: UInt32

        @inlinable @inline(__always) init(root: RawRow?, homes: UInt32) { (self.root, self.homes) = (root, homes) }

        /// The leaf that covers a tag, which is `nil` if it has no tags.
        @inlinable @inline(__always) func leaf(for tag: UInt32) -> (row: RawRow?, homes: UInt32, shift: UInt32) {
            var (row, homes, shift) = (root, homes, UInt32(0))
            while homes == 0, let node = row {
                let link = node.elements(Link.self) + digit(of: tag, shift: shift)
                (row, homes, shift) = (RawRow(at: link), link.pointee.homes, shift &+ digitBits)
            }
            return (row, homes, shift)
        }

        @inlinable @inline(__always) subscript(tag: UInt32) -> UInt32? {
            guard case (let leaf?, let homes, let shift) = leaf(for: tag) else { return nil }
            return value(for: tag, in: leaf, shift: shift, homes: homes)
        }

        /// Takes up to 32 tags. ``PrefetchQueue`` says why each step has its own loop.
        @inline(never) func prefetchForInsertion(_ tags: ArraySlice<UInt32>) {
            var leaves = InlineArray<32, (row: RawRow?, homes: UInt32, shift: UInt32)>(repeating: (nil, 0, 0))
            for (index, tag) in tags.enumerated() { leaves[index] = leaf(for: tag) }
            for (index, tag) in tags.enumerated() {
                guard case (let leaf?, let homes, let shift) = leaves[index] else { continue }
                prefetch(tag, in: leaf, shift: shift, homes: homes)
                leaf.prefetchHeader()
            }
        }
    }

    // MARK: Writing

    /// Returns the tag's value, and keeps that, if the index has the tag already. No value may be `UInt32.max`.
    @usableFromInline mutating func insert(_ value: UInt32, for tag: UInt32) -> UInt32? {
        assert(value != .max)
        let expectedCount: Int = expectedCount
        return withUnsafeMutablePointer(to: &root) { root in
            var (link, shift) = (root, UInt32(0))
            while true {
                if link.pointee.homes == 0, link.pointee.row != nil {
                    link.pointee.count &+= 1
                    link = Self.child(of: link, tag, &shift)
                    continue
                }
                switch Self.enter(UInt64(tag) << 32 | UInt64(value), into: link, shift: shift) {
                case .entered: return nil
                case .noRoom:
                    // Sizing for all tags at once would allocate the whole index for the first few, and trust a count that may be damaged.
                    var expected: Int = expectedCount
                    while expected > max(65_536, 32 * Int(root.pointee.count)) { expected >>= 4 }
                    Self.rebuild(link, shift: shift, expecting: expected >> shift)
                case .taken(let held):
                    (link, shift) = (root, 0)
                    while link.pointee.homes == 0 {
                        link.pointee.count -= 1
                        link = Self.child(of: link, tag, &shift)
                    }
                    return held
                }
            }
        }
    }

    /// The index has the tag.
    @usableFromInline mutating func replace(with value: UInt32, for tag: UInt32) {
        assert(value != .max && self[tag] != nil)
        withUnsafeMutablePointer(to: &root) { root in
            var (link, shift) = (root, UInt32(0))
            while link.pointee.homes == 0 { link = Self.child(of: link, tag, &shift) }
            Self.slot(for: tag, in: Self.ownLeaf(link), shift: shift, homes: link.pointee.homes).pointee =
                UInt64(tag) << 32 | UInt64(value)
        }
    }

    /// The index has the tag.
    @usableFromInline mutating func remove(_ tag: UInt32) {
        assert(self[tag] != nil)
        withUnsafeMutablePointer(to: &root) { root in
            var (link, shift) = (root, UInt32(0))
            while link.pointee.homes == 0 {
                guard link.pointee.count > Self.leafCounts.lowerBound else {
                    Self.rebuild(link, shift: shift)
                    break
                }
                link.pointee.count -= 1
                link = Self.child(of: link, tag, &shift)
            }
            let (leaf, homes) = (Self.ownLeaf(link), link.pointee.homes)
            var slot = Self.slot(for: tag, in: leaf, shift: shift, homes: homes)
            while slot[1] != Self.free,
                leaf.elements(UInt64.self) + Self.home(of: UInt32(slot[1] >> 32), shift: shift, homes: homes) <= slot
            {
                slot.pointee = slot[1]
                slot += 1
            }
            slot.pointee = Self.free
            link.pointee.count -= 1
            if link.pointee.count == 0 {
                link.pointee = Link()
            } else if 5 * link.pointee.count + 10 < 2 * homes {
                Self.rebuild(link, shift: shift)
            }
        }
    }

    @inline(__always) private static func rowLink(_ link: UnsafeMutablePointer<Link>) -> UnsafeMutablePointer<
        AnyObject?
    > {
        UnsafeMutableRawPointer(link).assumingMemoryBound(to: AnyObject?.self)
    }

    @inline(__always) private static func ownLeaf(_ link: UnsafeMutablePointer<Link>) -> RawRow {
        TreeRow<UInt64>.own(rowLink(link))
    }

    @inline(__always)
    private static func child(of link: UnsafeMutablePointer<Link>, _ tag: UInt32, _ shift: inout UInt32)
        -> UnsafeMutablePointer<Link>
    {
        defer { shift += digitBits }
        return TreeRow<Link>.own(rowLink(link)).elements(Link.self) + digit(of: tag, shift: shift)
    }

    private enum Entering {
        case entered, noRoom
        case taken(UInt32)
    }

    /// Searches get long once four fifths of a leaf's slots are in use, and its last slot has to stay free.
    @inline(__always) private static func enter(_ word: UInt64, into link: UnsafeMutablePointer<Link>, shift: UInt32)
        -> Entering
    {
        guard link.pointee.homes > 0 else { return .noRoom }
        let leaf = ownLeaf(link)
        var slot = slot(for: UInt32(word >> 32), in: leaf, shift: shift, homes: link.pointee.homes)
        if slot.pointee >> 32 == word >> 32, slot.pointee != free {
            return .taken(UInt32(truncatingIfNeeded: slot.pointee))
        }
        var end = slot
        while end.pointee != free { end += 1 }
        guard 5 * link.pointee.count < 4 * link.pointee.homes, end < leaf.elements(UInt64.self) + leaf.count - 1 else {
            return .noRoom
        }
        // Few slots move, so a call of memmove would cost more.
        var carried: UInt64 = word
        repeat {
            swap(&carried, &slot.pointee)
            slot += 1
        } while carried != free
        link.pointee.count &+= 1
        return .entered
    }

    /// Gives a leaf, or a node with few tags, the size that fits its count, or the count that it will have.
    @inline(never)
    private static func rebuild(_ link: UnsafeMutablePointer<Link>, shift: UInt32, expecting expected: Int = 0) {
        let count = Int(link.pointee.count)
        link.pointee = withUnsafeTemporaryAllocation(of: UInt64.self, capacity: count + 1) { memory in
            var end = memory.baseAddress.unsafelyUnwrapped
            gather(link.pointee, at: &end)
            precondition(end == memory.baseAddress.unsafelyUnwrapped + count, "an index has lost count of its tags")
            var words = UnsafeBufferPointer(rebasing: memory[..<count])
            // A leaf with one digit left has at most 16 tags, so no node is that deep.
            guard max(count, expected) > leafCounts.upperBound else {
                return makeLeaf(words, shift: shift, expecting: expected)
            }
            let node = TreeRow<Link>.make(capacity: width)
            for place in 0..<width {
                let own = words.prefix { digit(of: UInt32($0 >> 32), shift: shift) == place }
                node.insert(own.isEmpty ? Link() : makeLeaf(.init(rebasing: own), shift: shift + digitBits), at: place)
                words = UnsafeBufferPointer(rebasing: words[own.count...])
            }
            return Link(row: node, homes: 0, count: UInt32(count))
        }
    }

    /// It may write one word after the last.
    private static func gather(_ link: Link, at end: inout UnsafeMutablePointer<UInt64>) {
        guard let row = link.row.map(RawRow.init) else { return }
        defer { withExtendedLifetime(link.row) {} }
        guard link.homes > 0 else {
            for place in 0..<width { gather(row.elements(Link.self)[place], at: &end) }
            return
        }
        var next = end
        for word in UnsafeBufferPointer(start: row.elements(UInt64.self), count: row.count) {
            next.pointee = word
            next += word == free ? 0 : 1
        }
        end = next
    }

    /// The words use under two thirds of the slots, so the leaf can grow by a quarter.
    private static func makeLeaf(_ words: UnsafeBufferPointer<UInt64>, shift: UInt32, expecting expected: Int = 0)
        -> Link
    {
        let homes = UInt32(min(max(words.count, expected) * 25 / 16, Int(leafCounts.upperBound) * 5 / 4) + 4)
        var end = 0
        for word in words { end = max(end, home(of: UInt32(word >> 32), shift: shift, homes: homes)) + 1 }
        let leaf = TreeRow<UInt64>.make(capacity: Int(homes) + max(0, end - Int(homes)) * 5 / 4 + spareSlots)
        let slots = leaf.elements
        leaf.count = leaf.room
        slots.initialize(repeating: free, count: leaf.count)
        end = 0
        for word in words {
            end = max(end, home(of: UInt32(word >> 32), shift: shift, homes: homes)) + 1
            slots[end - 1] = word
        }
        return Link(row: leaf, homes: homes, count: UInt32(words.count))
    }
}
