// The types of the standard library that have an encoding. `PlanBuilder` refuses all others: bytes could break their invariants.

/// What a plan needs to know about a type that is not read through its fields.
struct Shape {
    /// Why a standard type with a representation has to keep a ``KeyLimit``.
    enum KeyTrait { case comparesBounds, hashesStart, hashesAsDouble }

    var kind: Plan.Kind
    /// The types inside it, and what each adds to a path in an error.
    var parts: [(path: String, type: Any.Type)] = []
    var adapter: Adapter?
    var count = 0
    var keyTrait: KeyTrait?

    static func of(_ type: Any.Type) -> Shape? {
        // The standard types come first, so that a conformance in some module cannot change their encoding.
        (type as? any StandardType.Type)?.shape ?? (type as? any WireRepresentable.Type)?.representedShape
            ?? ofFoundation(type)
    }

    static func represented<Value, Representation>(
        _ represent: @escaping (Value) -> Representation, _ restore: @escaping (Representation) -> Value?,
        keyTrait: KeyTrait? = nil
    ) -> Shape {
        Shape(
            kind: .represented, parts: [("", Representation.self)], adapter: RepresentationAdapter(represent, restore),
            keyTrait: keyTrait)
    }
}

extension WireRepresentable {
    fileprivate static var representedShape: Shape {
        .represented({ (value: Self) in value.representation }, { Self(representation: $0) })
    }
}

protocol StandardType { static var shape: Shape { get } }

extension StandardType where Self: FixedWidthInteger {
    static var shape: Shape { Shape(kind: isSigned ? .signed : .unsigned) }
}
extension StandardType where Self: BinaryFloatingPoint { static var shape: Shape { Shape(kind: .float) } }

extension Int: StandardType {}
extension Int8: StandardType {}
extension Int16: StandardType {}
extension Int32: StandardType {}
extension Int64: StandardType {}
extension Int128: StandardType {}
extension UInt: StandardType {}
extension UInt8: StandardType {}
extension UInt16: StandardType {}
extension UInt32: StandardType {}
extension UInt64: StandardType {}
extension UInt128: StandardType {}
extension Float: StandardType {}
extension Double: StandardType {}
extension Bool: StandardType { static var shape: Shape { Shape(kind: .bool) } }
extension String: StandardType { static var shape: Shape { Shape(kind: .string) } }
extension Character: StandardType { static var shape: Shape { Shape(kind: .character) } }
/// It is frozen as the low and the high half of its attoseconds.
extension Duration: StandardType { static var shape: Shape { Shape(kind: .duration) } }

extension Optional: StandardType { static var shape: Shape { Shape(kind: .optional, parts: [("", Wrapped.self)]) } }

extension Array: StandardType {
    static var shape: Shape { Shape(kind: .array, parts: [("[]", Element.self)], adapter: ArrayAdapter<Element>()) }
}

extension ContiguousArray: StandardType {
    static var shape: Shape {
        Shape(kind: .array, parts: [("[]", Element.self)], adapter: ContiguousArrayAdapter<Element>())
    }
}

extension InlineArray: StandardType where Element: Copyable {
    static var shape: Shape { Shape(kind: .inlineArray, parts: [("[]", Element.self)], count: count) }
}

extension Set: StandardType {
    static var shape: Shape { Shape(kind: .set, parts: [("[]", Element.self)], adapter: SetAdapter<Element>()) }
}

extension Dictionary: StandardType {
    static var shape: Shape {
        Shape(
            kind: .dictionary, parts: [("[].key", Key.self), ("[].value", Value.self)],
            adapter: DictionaryAdapter<Key, Value>())
    }
}

extension Range: StandardType {
    static var shape: Shape {
        .represented(
            { (range: Self) in (lowerBound: range.lowerBound, upperBound: range.upperBound) },
            { $0.lowerBound <= $0.upperBound ? $0.lowerBound..<$0.upperBound : nil }, keyTrait: .comparesBounds)
    }
}

extension ClosedRange: StandardType {
    static var shape: Shape {
        .represented(
            { (range: Self) in (lowerBound: range.lowerBound, upperBound: range.upperBound) },
            { $0.lowerBound <= $0.upperBound ? $0.lowerBound...$0.upperBound : nil }, keyTrait: .comparesBounds)
    }
}

/// An enum of the standard library that is read through its cases, as a user's enum is.
protocol StandardEnum {}
extension Result: StandardEnum {}
extension Never: StandardEnum {}
