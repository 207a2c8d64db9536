// A few objects that each turn looks through. The reactor's thread.

/// A loop over an array of objects counts a reference to each, with two locked instructions on a line that another thread may hold. This list
/// counts none, so its owner has to keep the objects alive.
struct BorrowedList<Element: AnyObject>: ~Copyable {
    private let elements: UnsafeMutableBufferPointer<Unmanaged<Element>>
    private var count: Int = 0

    init(capacity: Int) { elements = .allocate(capacity: capacity) }
    deinit { elements.deallocate() }

    mutating func replace(with objects: some Sequence<Element>) {
        count = 0
        for object in objects {
            precondition(count < elements.count, "more objects than places")
            elements[count] = .passUnretained(object)
            count += 1
        }
    }

    @inline(__always) func contains(where isMeant: (Element) -> Bool) -> Bool {
        for place in 0..<count where elements[place]._withUnsafeGuaranteedRef(isMeant) { return true }
        return false
    }

    @inline(__always) func visit(_ body: (Element) -> Void) {
        for place in 0..<count { elements[place]._withUnsafeGuaranteedRef(body) }
    }
}
