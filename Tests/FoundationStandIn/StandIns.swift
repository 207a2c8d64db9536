// `UUID` and `Date` as a later Foundation might store them. The module's name makes Trireme take them for Foundation's.

/// Its bytes are in the other order in memory.
public struct UUID: Hashable, Codable {
    private var number: UInt128

    public init(_ text: String) { number = UInt128(text.filter { $0 != "-" }, radix: 16) ?? 0 }
    public init(from decoder: any Decoder) throws { self.init(try decoder.singleValueContainer().decode(String.self)) }
    public func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(String(number, radix: 16))
    }
}

public struct Date: Hashable, Codable {
    private var head: Double
    private var tail: Double = 0

    public init(seconds: Double) { head = seconds }
    public init(from decoder: any Decoder) throws { head = try decoder.singleValueContainer().decode(Double.self) }
    public func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(head + tail)
    }
}

public enum Renamed {
    /// Only the field differs.
    public struct UUID: Hashable {
        private var storage: SIMD16<UInt8>

        public init(_ bytes: [UInt8]) { storage = SIMD16(bytes) }
    }
}
