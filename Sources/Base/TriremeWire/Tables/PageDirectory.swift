// An array of pages whose copies share their nodes. A write copies only the shared nodes on its path.

/// A tree of fixed width, in which the digits of a page's number are its path.
@usableFromInline struct PageDirectory {
    @usableFromInline typealias Links = TreeRow<AnyObject?>
    /// Narrower nodes would be spread over more pages of memory, and miss the TLB. Copying a wider one takes long, since that retains each child.
    @inlinable static var digitBits: Int { 9 }
    @inlinable static var width: Int { 1 << digitBits }

    /// A node doubles as it fills, so that a small table stays small.
    private static var firstCapacity: Int { 8 }

    @usableFromInline var root: AnyObject? = Links.make(capacity: firstCapacity)
    /// The bits of a page's number below the root's digit.
    @usableFromInline var shift: Int = 0
    private var count: Int = 0

    @usableFromInline init() {}

    /// The levels of nodes above the pages.
    var height: Int { shift / Self.digitBits + 1 }

    @inlinable @inline(__always)
    static func link(in node: RawRow, _ number: Int, _ shift: Int) -> UnsafeMutablePointer<AnyObject?> {
        node.elements(AnyObject?.self) + (number &>> shift & (width - 1))
    }

    @inlinable @inline(__always) var reader: Reader { Reader(root: RawRow(root.unsafelyUnwrapped), shift: shift) }

    /// It holds no reference. It is valid while the directory lives and does not change.
    @usableFromInline struct Reader {
        @usableFromInline let root: RawRow
        @usableFromInline let shift: Int

        @inlinable @inline(__always) init(root: RawRow, shift: Int) { (self.root, self.shift) = (root, shift) }

        @inlinable @inline(__always) subscript(number: Int) -> RawRow {
            var (node, shift) = (root, shift)
            while shift >= 0 {
                node = RawRow(at: link(in: node, number, shift)).unsafelyUnwrapped
                shift &-= digitBits
            }
            return node
        }
    }

    /// Where the reference to a page is stored. No node above it is shared afterwards.
    @inlinable @inline(__always) mutating func ownLink(to number: Int) -> UnsafeMutablePointer<AnyObject?> {
        var (node, shift) = (withUnsafeMutablePointer(to: &root, Self.own), shift)
        while shift > 0 {
            node = Self.own(Self.link(in: node, number, shift))
            shift &-= Self.digitBits
        }
        return Self.link(in: node, number, 0)
    }

    @inlinable @inline(__always) static func own(_ link: UnsafeMutablePointer<AnyObject?>) -> RawRow {
        if !isKnownUniquelyReferenced(&link.pointee) { replaceByCopy(link) }
        let node = RawRow(at: link).unsafelyUnwrapped
        node.forgetDigest()
        return node
    }

    /// A retain waits for its child's header, and no later load overtakes it. So the headers are fetched first, and their waits overlap.
    @usableFromInline @inline(never)
    static func replaceByCopy(_ link: UnsafeMutablePointer<AnyObject?>, factor: Int = 1) {
        let former = unsafeDowncast(link.pointee.unsafelyUnwrapped, to: Links.self)
        for place in 0..<former.count { RawRow(at: former.elements + place)?.prefetchHeader() }
        link.pointee = former.copy(capacity: factor * former.room)
    }

    @usableFromInline mutating func append(_ page: AnyObject) {
        if count == Self.width << shift {
            let above = Links.make(capacity: Self.firstCapacity)
            above.insert(root, at: 0)
            (root, shift) = (above, shift + Self.digitBits)
        }
        let (number, top) = (count, shift)
        withUnsafeMutablePointer(to: &root) { root in
            var link = root
            for shift in stride(from: top, through: 0, by: -Self.digitBits) {
                let place: Int = number >> shift & (Self.width - 1)
                if place == unsafeDowncast(link.pointee.unsafelyUnwrapped, to: Links.self).room {
                    Self.replaceByCopy(link, factor: 2)
                }
                let node: RawRow = Self.own(link)
                link = Self.link(in: node, number, shift)
                guard place == node.count else { continue }
                // Only the root starts small. A table with a second level is large, and its nodes will fill.
                link.initialize(to: shift == 0 ? page : Links.make(capacity: Self.width))
                node.count += 1
            }
        }
        count += 1
    }

    @usableFromInline mutating func removeLast() {
        precondition(count > 0, "a table has no page to remove")
        count -= 1
        var (node, shift) = (withUnsafeMutablePointer(to: &root, Self.own), shift)
        // The highest node of which the page was the only one goes with it.
        while count & (1 << shift - 1) != 0 {
            node = Self.own(Self.link(in: node, count, shift))
            shift -= Self.digitBits
        }
        Self.link(in: node, count, shift).deinitialize(count: 1)
        node.count -= 1
        guard self.shift > 0, count == 1 << self.shift, let top = root.take() else { return }
        root = withExtendedLifetime(top) { RawRow(top).elements(AnyObject?.self).pointee }
        self.shift -= Self.digitBits
    }
}
