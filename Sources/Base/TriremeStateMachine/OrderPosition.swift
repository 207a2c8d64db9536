// Where a command stands in the agreed order, as the state machine and the engine see it.

/// A command's place in the order. It is the same at every replica, no two commands share one, and later commands have higher ones.
///
/// So it can serve as a fencing token. A client sees the same two numbers in its `CommandPosition`.
public struct OrderPosition: Hashable, Comparable, Sendable, BitwiseCopyable {
    /// The slot whose cut ordered the command.
    public var slot: UInt64
    /// How many commands of that slot come before it. Those that are not executed, such as retries, count too. From cluster
    /// version 10 on, a batch without commands counts as one.
    public var index: UInt32

    /// Puts a position together from parts that you have stored.
    @inlinable public init(slot: UInt64, index: UInt32) {
        self.slot = slot
        self.index = index
    }
    /// Whether `a` comes before `b` in the order.
    @inlinable public static func < (a: Self, b: Self) -> Bool { (a.slot, a.index) < (b.slot, b.index) }

    /// The place of a read: after all commands of a slot.
    package static func end(of slot: UInt64) -> Self { Self(slot: slot, index: .max) }
    /// The place of a read that has the time of a slot, and none of its batches. No command has this index.
    package static func start(of slot: UInt64) -> Self { Self(slot: slot, index: startIndex) }
    package static var startIndex: UInt32 { .max - 1 }
    package static var none: Self { Self(slot: 0, index: 0) }
}
