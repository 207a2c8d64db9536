// A ring of plain values indexed by slot or sequence: storage that is taken once and never grows.

/// Fixed storage for the values of a moving window of numbers. The caller keeps the window within the capacity.
public struct SlotRing<Element>: ~Copyable {
    @usableFromInline let base: UnsafeMutablePointer<Element>
    @usableFromInline let mask: UInt64

    /// - Parameter capacity: a power of two.
    public init(capacity: Int, repeating value: Element) {
        precondition(capacity.nonzeroBitCount == 1)
        base = .allocate(capacity: capacity)
        base.initialize(repeating: value, count: capacity)
        mask = UInt64(capacity - 1)
    }
    deinit {
        base.deinitialize(count: capacity)
        base.deallocate()
    }
    @inlinable public var capacity: Int { Int(mask) + 1 }
    @inlinable public subscript(_ number: UInt64) -> Element {
        _read { yield base[Int(number & mask)] }
        nonmutating _modify { yield &base[Int(number & mask)] }
    }
    /// Where the value of a number lies: a large one is not copied for a look.
    @inlinable public func place(_ number: UInt64) -> UnsafeMutablePointer<Element> { base + Int(number & mask) }
}
