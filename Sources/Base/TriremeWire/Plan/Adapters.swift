// The operations that need a type's generic arguments. The plans call them with untyped memory.

/// Reads and makes the values of a collection, or of a type that has a representation.
class Adapter {
    /// Gets a key and its value. A set's element and a representation come as both. Returns whether to go on.
    typealias Visit = (UnsafeRawPointer, UnsafeRawPointer) -> Bool
    /// Initializes the memory and returns true, or leaves it uninitialized and returns false.
    typealias Fill = (UnsafeMutableRawPointer) -> Bool
    enum Outcome { case made, notFilled, duplicateKey, unequalKey, refused }

    func count(of value: UnsafeRawPointer) -> Int { 1 }
    /// The memory of an array's elements, which is valid as long as the array is.
    func elements(of value: UnsafeRawPointer) -> (start: UnsafeRawPointer?, count: Int) { (nil, 0) }
    func visit(_ value: UnsafeRawPointer, _ body: Visit) -> Bool { false }
    /// The same for a value that nobody needs afterwards. It may give its memory back meanwhile.
    func drain(_ value: UnsafeMutableRawPointer, _ body: Visit) -> Bool { visit(value, body) }
    /// A large table's entries as they are stored. `nil` for other values, and where ``visit(_:_:)`` gives other keys than are stored.
    func rows(of value: UnsafeRawPointer) -> TableRows? { nil }
    /// For ``KeyPredictor``: where a table in ``HashOrder`` keeps its pages. `nil` for other values, and for keys that may be slow to hash.
    var pagedLayout: (ownerOffset: Int, geometry: EntryPages.Geometry)? { nil }
    /// Empties a large table.
    func removeAll(_ value: UnsafeMutableRawPointer) {}
    /// Makes a collection that ``add(_:_:count:to:)`` fills.
    func makeEmpty(at target: UnsafeMutableRawPointer, capacity: Int) {}
    /// Moves elements, or keys and their values, into a collection. Returns false if a key is there twice.
    func add(
        _ keys: UnsafeMutableRawPointer, _ values: UnsafeMutableRawPointer, count: Int,
        to target: UnsafeMutableRawPointer
    ) -> Bool { false }
    /// Makes an array. `fill` initializes all elements or none.
    func makeArray(at target: UnsafeMutableRawPointer, count: Int, fill: Fill) -> Bool { false }
    /// Makes a set or a dictionary. `fill` gets whether it is asked for a key.
    func makeTable(
        at target: UnsafeMutableRawPointer, count: Int, allowsUnequalKeys: Bool,
        fill: (UnsafeMutableRawPointer, _ isKey: Bool) -> Bool
    ) -> Outcome { .refused }
    func makeRepresented(at target: UnsafeMutableRawPointer, fill: Fill) -> Outcome { .refused }
}

@inline(__always)
func made<Value>(_: Value.Type, by fill: Adapter.Fill) -> Value? {
    withUnsafeTemporaryAllocation(of: Value.self, capacity: 1) { memory in
        let value = memory.baseAddress.unsafelyUnwrapped
        return fill(value) ? value.move() : nil
    }
}

class ListAdapter<List: RangeReplaceableCollection>: Adapter {
    override func makeEmpty(at target: UnsafeMutableRawPointer, capacity: Int) {
        target.initializeMemory(as: List.self, to: List()).pointee.reserveCapacity(capacity)
    }

    override func add(
        _ keys: UnsafeMutableRawPointer, _ values: UnsafeMutableRawPointer, count: Int,
        to target: UnsafeMutableRawPointer
    ) -> Bool {
        let elements = keys.assumingMemoryBound(to: List.Element.self)
        target.assumingMemoryBound(to: List.self).pointee.append(
            contentsOf: UnsafeBufferPointer(start: elements, count: count))
        elements.deinitialize(count: count)
        return true
    }
}

final class ArrayAdapter<Element>: ListAdapter<[Element]> {
    override func elements(of value: UnsafeRawPointer) -> (start: UnsafeRawPointer?, count: Int) {
        value.assumingMemoryBound(to: [Element].self).pointee.withUnsafeBufferPointer {
            (UnsafeRawPointer($0.baseAddress), $0.count)
        }
    }

    override func makeArray(at target: UnsafeMutableRawPointer, count: Int, fill: Fill) -> Bool {
        var array: [Element] = []
        // With no capacity, this initializer writes its count into the empty array that all threads share.
        if count > 0 {
            array = [Element](unsafeUninitializedCapacity: count) { memory, filled in
                if fill(memory.baseAddress!) { filled = count }
            }
        }
        guard array.count == count else { return false }
        target.initializeMemory(as: [Element].self, to: array)
        return true
    }
}

final class ContiguousArrayAdapter<Element>: ListAdapter<ContiguousArray<Element>> {
    override func elements(of value: UnsafeRawPointer) -> (start: UnsafeRawPointer?, count: Int) {
        value.assumingMemoryBound(to: ContiguousArray<Element>.self).pointee.withUnsafeBufferPointer {
            (UnsafeRawPointer($0.baseAddress), $0.count)
        }
    }

    override func makeArray(at target: UnsafeMutableRawPointer, count: Int, fill: Fill) -> Bool {
        var array: ContiguousArray<Element> = []
        if count > 0 {
            array = ContiguousArray<Element>(unsafeUninitializedCapacity: count) { memory, filled in
                if fill(memory.baseAddress!) { filled = count }
            }
        }
        guard array.count == count else { return false }
        target.initializeMemory(as: ContiguousArray<Element>.self, to: array)
        return true
    }
}

final class SetAdapter<Element: Hashable>: Adapter {
    override func makeEmpty(at target: UnsafeMutableRawPointer, capacity: Int) {
        target.initializeMemory(as: Set<Element>.self, to: Set(minimumCapacity: capacity))
    }

    override func add(
        _ keys: UnsafeMutableRawPointer, _ values: UnsafeMutableRawPointer, count: Int,
        to target: UnsafeMutableRawPointer
    ) -> Bool {
        let (set, keys) = (
            target.assumingMemoryBound(to: Set<Element>.self), keys.assumingMemoryBound(to: Element.self)
        )
        let before = set.pointee.count
        for index in 0..<count { set.pointee.insert((keys + index).move()) }
        return set.pointee.count == before + count
    }

    override func count(of value: UnsafeRawPointer) -> Int {
        value.assumingMemoryBound(to: Set<Element>.self).pointee.count
    }

    override func visit(_ value: UnsafeRawPointer, _ body: Visit) -> Bool {
        for element in value.assumingMemoryBound(to: Set<Element>.self).pointee {
            guard withUnsafePointer(to: element, { body($0, $0) }) else { return false }
        }
        return true
    }

    override func makeTable(
        at target: UnsafeMutableRawPointer, count: Int, allowsUnequalKeys: Bool,
        fill: (UnsafeMutableRawPointer, Bool) -> Bool
    ) -> Outcome {
        var set = count == 0 ? [] : Set<Element>(minimumCapacity: count)
        for _ in 0..<count {
            guard let element = made(Element.self, by: { fill($0, true) }) else { return .notFilled }
            guard allowsUnequalKeys || element == element else { return .unequalKey }
            guard set.insert(element).inserted else { return .duplicateKey }
        }
        target.initializeMemory(as: Set<Element>.self, to: set)
        return .made
    }
}

final class DictionaryAdapter<Key: Hashable, Value>: Adapter {
    override func makeEmpty(at target: UnsafeMutableRawPointer, capacity: Int) {
        target.initializeMemory(as: [Key: Value].self, to: Dictionary(minimumCapacity: capacity))
    }

    override func add(
        _ keys: UnsafeMutableRawPointer, _ values: UnsafeMutableRawPointer, count: Int,
        to target: UnsafeMutableRawPointer
    ) -> Bool {
        let (keys, values) = (keys.assumingMemoryBound(to: Key.self), values.assumingMemoryBound(to: Value.self))
        let dictionary = target.assumingMemoryBound(to: [Key: Value].self)
        let before = dictionary.pointee.count
        for index in 0..<count {
            dictionary.pointee.updateValue((values + index).move(), forKey: (keys + index).move())
        }
        return dictionary.pointee.count == before + count
    }

    override func count(of value: UnsafeRawPointer) -> Int {
        value.assumingMemoryBound(to: [Key: Value].self).pointee.count
    }

    override func visit(_ value: UnsafeRawPointer, _ body: Visit) -> Bool {
        for (key, value) in value.assumingMemoryBound(to: [Key: Value].self).pointee {
            guard withUnsafePointer(to: key, { key in withUnsafePointer(to: value) { body(key, $0) } }) else {
                return false
            }
        }
        return true
    }

    override func makeTable(
        at target: UnsafeMutableRawPointer, count: Int, allowsUnequalKeys: Bool,
        fill: (UnsafeMutableRawPointer, Bool) -> Bool
    ) -> Outcome {
        var dictionary = count == 0 ? [:] : [Key: Value](minimumCapacity: count)
        for _ in 0..<count {
            guard let key = made(Key.self, by: { fill($0, true) }) else { return .notFilled }
            guard allowsUnequalKeys || key == key else { return .unequalKey }
            guard let value = made(Value.self, by: { fill($0, false) }) else { return .notFilled }
            guard dictionary.updateValue(value, forKey: key) == nil else { return .duplicateKey }
        }
        target.initializeMemory(as: [Key: Value].self, to: dictionary)
        return .made
    }
}

final class RepresentationAdapter<Value, Representation>: Adapter {
    private let represent: (Value) -> Representation
    private let restore: (Representation) -> Value?

    init(_ represent: @escaping (Value) -> Representation, _ restore: @escaping (Representation) -> Value?) {
        self.represent = represent
        self.restore = restore
    }

    override func visit(_ value: UnsafeRawPointer, _ body: Visit) -> Bool {
        withUnsafePointer(to: represent(value.assumingMemoryBound(to: Value.self).pointee)) { body($0, $0) }
    }

    override func makeRepresented(at target: UnsafeMutableRawPointer, fill: Fill) -> Outcome {
        guard let representation = made(Representation.self, by: fill) else { return .notFilled }
        guard let value = restore(representation) else { return .refused }
        target.initializeMemory(as: Value.self, to: value)
        return .made
    }
}

/// Makes the payload of an indirect case.
struct Boxer {
    let make: (UnsafeMutableRawPointer, Adapter.Fill) -> Bool

    init(_ type: Any.Type) {
        func open<Payload>(_: Payload.Type) -> (UnsafeMutableRawPointer, Adapter.Fill) -> Bool {
            { target, fill in
                guard let payload = made(Payload.self, by: fill) else { return false }
                target.initializeMemory(as: RuntimeType.Box<Payload>.self, to: .holding(payload))
                return true
            }
        }
        make = _openExistential(type, do: open)
    }
}
