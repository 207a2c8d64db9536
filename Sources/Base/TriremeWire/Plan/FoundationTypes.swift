// Foundation's `Data` and `Decimal`. This module does not import Foundation, so that a service without them does not link it.

extension Shape {
    static func ofFoundation(_ type: Any.Type) -> Shape? {
        let runtime = RuntimeType(type)
        guard runtime.kind == .structure, runtime.module.hasPrefix("Foundation") else { return nil }
        switch runtime.ownName {
        case "Data": return (type as? any RangeReplaceableCollection<UInt8>.Type).map { bytes($0) }
        case "Decimal": return (type as? any SignedNumeric.Type).flatMap { decimal($0) }
        default: return FrozenFoundation(type)?.shape
        }
    }

    private static func bytes<Value: RangeReplaceableCollection<UInt8>>(_: Value.Type) -> Shape {
        .represented({ (value: Value) in [UInt8](value) }, { Value($0) }, keyTrait: .hashesStart)
    }

    /// Returns `nil` if this Foundation stores a decimal in another way.
    private static func decimal<Value: SignedNumeric>(_: Value.Type) -> Shape? {
        guard MemoryLayout<Value>.size == MemoryLayout<DecimalMemory>.size, _isPOD(Value.self) else { return nil }
        let represent = { (value: Value) in unsafeBitCast(value, to: DecimalMemory.self).number }
        let restore = { (number: DecimalNumber) in DecimalMemory(number).map { unsafeBitCast($0, to: Value.self) } }
        let sample: DecimalNumber = (significand: 1_234_567, exponent: 2, isNegative: true)
        guard let value = Value(exactly: -123_456_700), represent(value) == sample, restore(sample) == value else {
            return nil
        }
        return .represented(represent, restore, keyTrait: .hashesAsDouble)
    }
}

/// The significand has no zero at its end, unless the exponent is 127. NaN is a negative zero.
private typealias DecimalNumber = (significand: UInt128, exponent: Int8, isNegative: Bool)

private struct DecimalMemory {
    private var exponent: Int8
    /// How many digits are used (4 bits), the sign, and whether no zero ends the significand.
    private var flags: UInt8
    private var reserved: UInt16 = 0
    /// In base 65,536, the lowest first.
    private var digits: InlineArray<8, UInt16>

    /// Equal decimals give the same number, such as 1.5 and 1.50.
    var number: DecimalNumber {
        let (length, isNegative) = (min(Int(flags >> 4), 8), flags & 8 != 0)
        var (significand, exponent) = (
            (0..<length).reduce(UInt128(0)) { $0 | UInt128(digits[$1]) << (16 * $1) }, exponent
        )
        guard significand > 0 else { return (0, 0, isNegative && length == 0) }
        while exponent < .max, significand.isMultiple(of: 10) {
            (significand, exponent) = (significand / 10, exponent + 1)
        }
        return (significand, exponent, isNegative)
    }

    /// Returns `nil` for a second spelling of a value.
    init?(_ number: DecimalNumber) {
        let length = (128 - number.significand.leadingZeroBitCount + 15) / 16
        exponent = number.exponent
        flags = UInt8(length << 4) | (number.isNegative ? 8 : 0) | (length > 0 ? 4 : 0)
        digits = InlineArray { UInt16(truncatingIfNeeded: number.significand >> (16 * $0)) }
        guard self.number == number else { return nil }
    }
}
