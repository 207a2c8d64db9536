// Decimal numbers of INCRBYFLOAT: exact, and so the same on every processor.

/// A number of up to 17 decimals, as Redis shows them, below 10^20.
struct KeyValueDecimal {
    private static let decimals = 17
    private static let one: Int128 = 100_000_000_000_000_000
    private static let limit: Int128 = one * one * 1_000
    static let zero = KeyValueDecimal(scaled: 0)

    private let scaled: Int128
    private init(scaled: Int128) { self.scaled = scaled }

    /// Digits with a point or without, perhaps a sign before them and an exponent behind them. Further decimals are rounded off.
    init?(_ text: UnsafeRawBufferPointer) {
        var at = 0
        func isAt(_ characters: StaticString) -> Bool {
            at < text.count && (0..<characters.utf8CodeUnitCount).contains { characters.utf8Start[$0] == text[at] }
        }
        let isNegative = isAt("-")
        if isAt("+-") { at += 1 }
        var digits: Int128 = 0
        /// Powers of ten that the digits are to be multiplied with.
        var power = 0
        var (found, isFraction) = (0, false)
        while at < text.count {
            let digit = text[at] &- 48
            if digit <= 9 {
                found += 1
                if digits < Self.limit / 10 {
                    digits = digits * 10 + Int128(digit)
                    if isFraction { power -= 1 }
                } else if !isFraction {
                    power += 1
                }
            } else if isAt("."), !isFraction {
                isFraction = true
            } else {
                break
            }
            at += 1
        }
        guard found > 0 else { return nil }
        if isAt("eE") {
            guard let exponent = Self.exponent(text[(at + 1)...]) else { return nil }
            power += exponent
        } else if at < text.count {
            return nil
        }
        guard let scaled = Self.scale(digits, by: power + Self.decimals) else { return nil }
        self.scaled = isNegative ? -scaled : scaled
    }
    private static func exponent(_ text: Slice<UnsafeRawBufferPointer>) -> Int? {
        let isNegative = text.first == 45
        let digits = text.dropFirst(isNegative || text.first == 43 ? 1 : 0)
        guard (1...5).contains(digits.count), digits.allSatisfy({ $0 &- 48 <= 9 }) else { return nil }
        let value = digits.reduce(0) { $0 * 10 + Int($1 - 48) }
        return isNegative ? -value : value
    }
    private static func scale(_ digits: Int128, by power: Int) -> Int128? {
        if digits == 0 || power < -38 { return 0 }
        var (value, power) = (digits, power)
        while power > 0 {
            guard value < limit / 10 else { return nil }
            value *= 10
            power -= 1
        }
        if power < 0 {
            for _ in 1..<max(1, -power) { value /= 10 }
            value = (value + 5) / 10
        }
        return value < limit ? value : nil
    }

    /// The sum in digits, without zeros at its end; `nil` when it is too large.
    func digits(plus other: KeyValueDecimal) -> [UInt8]? {
        let sum = scaled + other.scaled
        guard sum.magnitude < Self.limit.magnitude else { return nil }
        let (whole, fraction) = sum.magnitude.quotientAndRemainder(dividingBy: Self.one.magnitude)
        var text = Array((sum < 0 ? "-" : "").utf8) + Array(String(whole).utf8)
        guard fraction != 0 else { return text }
        let decimals = Array(String(fraction).utf8)
        text += [46] + [UInt8](repeating: 48, count: Self.decimals - decimals.count) + decimals
        while text.last == 48 { text.removeLast() }
        return text
    }
}
