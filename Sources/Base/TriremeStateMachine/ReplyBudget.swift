// Bounds the memory of replies that were made and that no client has taken yet. Any thread.
import Synchronization

/// One for each replica. Writers charge it while they make replies, and the gateway while replies wait for a client.
package final class ReplyBudget: Sendable {
    /// A writer stores so many bytes, and the reply that passes them, whatever the budget says.
    package static var freeBytes: Int { 1 << 20 }
    /// A reply of up to so many bytes is never dropped.
    package static var shortBytes: Int { 4_096 }

    package let bytes: Int
    private let charged: Atomic<Int> = Atomic(0)

    package init(bytes: Int) { self.bytes = bytes }

    package var chargedBytes: Int { charged.load(ordering: .relaxed) }
    package var remainingBytes: Int { bytes - chargedBytes }
    package var isSpent: Bool { chargedBytes >= bytes }

    /// Sets one holder's part.
    package func set(_ part: inout Int, toBytes held: Int) {
        if held != part { charged.add(held - exchange(&part, with: held), ordering: .relaxed) }
    }
}

/// What a writer does with the replies that follow its first ``ReplyBudget/freeBytes``. It stores ``ReplyFault/dropped`` for one that it omits.
package enum ReplyExcess {
    /// They answer reads that can be asked again, so it omits all.
    case postpone
    /// A client waits for them. It omits long ones only while the budget is spent.
    case charge(shortBytes: Int)
    /// Only sessions want them, and those keep no long ones.
    case drop(shortBytes: Int)

    package static var keep: ReplyExcess { .charge(shortBytes: .max) }
}
