// An array of pages whose copies share their nodes. A write copies only the shared nodes on its path.

/// A tree of fixed width, in which the digits of a page's number are its path.
@usableFromInline struct PageDirectory {
    @usableFromInline typealias Links = TreeRow<AnyObject?>
    /// Narrower nodes would be spread over more pages of memory. Copying a wider one would take long, since that retains each child.
    @inlinable static var digitBits: Int { 7 }
    @inlinable static var width: Int { 1 << digitBits }

    @usableFromInline var root: AnyObject? = Links.make(capacity: width)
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
    @usableFromInline mutating func ownLink(to number: Int) -> UnsafeMutablePointer<AnyObject?> {
        var (node, shift) = (withUnsafeMutablePointer(to: &root, Links.own), shift)
        while shift > 0 {
            node = Links.own(Self.link(in: node, number, shift))
            shift &-= Self.digitBits
        }
        return Self.link(in: node, number, 0)
    }

    @usableFromInline mutating func append(_ page: AnyObject) {
        if count == Self.width << shift {
            let above = Links.make(capacity: Self.width)
            above.insert(root, at: 0)
            (root, shift) = (above, shift + Self.digitBits)
        }
        var node = withUnsafeMutablePointer(to: &root, Links.own)
        for shift in stride(from: shift, through: 0, by: -Self.digitBits) {
            let link = Self.link(in: node, count, shift)
            if link == node.elements(AnyObject?.self) + node.count {
                link.initialize(to: shift == 0 ? page : Links.make(capacity: Self.width))
                node.count += 1
            }
            if shift > 0 { node = Links.own(link) }
        }
        count += 1
    }

    @usableFromInline mutating func removeLast() {
        precondition(count > 0, "a table has no page to remove")
        count -= 1
        var (node, shift) = (withUnsafeMutablePointer(to: &root, Links.own), shift)
        // The highest node of which the page was the only one goes with it.
        while count & (1 << shift - 1) != 0 {
            node = Links.own(Self.link(in: node, count, shift))
            shift -= Self.digitBits
        }
        Self.link(in: node, count, shift).deinitialize(count: 1)
        node.count -= 1
        guard self.shift > 0, count == 1 << self.shift, let top = root.take() else { return }
        root = withExtendedLifetime(top) { RawRow(top).elements(AnyObject?.self).pointee }
        self.shift -= Self.digitBits
    }
}
