/// A queue in a ring. It allocates only when it grows.
@usableFromInline package struct Fifo<Element> {
    @usableFromInline var ring: [Element?] = [nil, nil]
    @usableFromInline var head: Int = 0
    @usableFromInline package var count: Int = 0

    package init() {}

    @inlinable package var isEmpty: Bool { count == 0 }

    /// The oldest element is at 0.
    @inlinable package subscript(place: Int) -> Element {
        get { ring[(head &+ place) & (ring.count &- 1)]! }
        set { ring[(head &+ place) & (ring.count &- 1)] = newValue }
    }

    @inlinable package mutating func append(_ element: Element) {
        if count == ring.count {
            ring = Array(ring[head...]) + ring[..<head] + repeatElement(nil, count: count)
            head = 0
        }
        self[count] = element
        count &+= 1
    }

    @inlinable @discardableResult package mutating func popFirst() -> Element? {
        guard count > 0 else { return nil }
        defer { (head, count) = ((head &+ 1) & (ring.count &- 1), count &- 1) }
        return ring[head].take()
    }
}
