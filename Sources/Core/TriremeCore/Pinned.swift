// What keeps large structs where they are.

/// A stored property that keeps its noncopyable owner in memory, at one address.
///
/// The compiler hands a struct of plain values over by value, however large it is: a method that only reads gets a copy of all
/// of it, made on the stack for every call that is not inlined (measured: 350 KB copied in a turn, an eighth of the processor).
/// A struct that contains a value of unknown type has an address instead. Nobody reads that value.
public struct Pinned: ~Copyable, Sendable {
    private let anchor: any Sendable = ()
    public init() {}
}
