import TriremeStateMachine

/// A type that is encoded as a value of another type.
///
/// Plain structs and enums do not need it. Conform a type to check its values as they are decoded, to leave out a cache, or
/// to store a class.
///
/// ```swift
/// struct Percent: WireRepresentable {
///     let representation: UInt8
///     init?(representation: UInt8) {
///         guard representation <= 100 else { return nil }
///         self.representation = representation
///     }
/// }
/// ```
///
/// Both members must give the same result in every process, and the initializer must accept every ``representation``.
public protocol WireRepresentable {
    /// Any type that ``Wire`` can encode.
    associatedtype Representation
    /// What is encoded, stored and digested in place of this value.
    var representation: Representation { get }
    /// Makes the value from a decoded representation. Returning `nil` refuses the bytes.
    init?(representation: Representation)
}

// The heap inside depends on the order of past calls, so it must reach neither a snapshot nor a digest.
extension Timers: WireRepresentable {
    /// When each timer is due, by its number.
    public var representation: [UInt64: UInt64] { times }

    /// Sets a timer for each entry.
    public init(representation: [UInt64: UInt64]) {
        self.init()
        for (id, time) in representation { set(id, at: time) }
    }
}
