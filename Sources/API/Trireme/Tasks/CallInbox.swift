// Lets many tasks submit without waiting for each other. Any thread.
import Synchronization
import TriremeAwaits

/// At most one thread owns the inbox. Another thread leaves its call for the owner, and goes on.
///
/// A lock would stop the threads of Swift's pool whenever its holder is preempted, and waking the reactor often preempts the holder.
struct CallInbox: ~Copyable {
    private static var free: UInt { 0 }
    private static var ownedAndEmpty: UInt { 1 }
    /// One of those two, or the address of the newest call. Each one names the one before it.
    private let word = Atomic<UInt>(free)

    var isOwned: Bool { word.load(ordering: .acquiring) != Self.free }

    /// Returns whether the caller is the owner now.
    func claim() -> Bool { exchange(Self.free, for: Self.ownedAndEmpty) }

    /// Returns true if the caller is the owner now. Otherwise the owner gets the call.
    func claim(orLeave call: Unmanaged<AwaitedCall>) -> Bool {
        while !claim() {
            let newest = word.load(ordering: .relaxed)
            guard newest != Self.free else { continue }
            call._withUnsafeGuaranteedRef { $0.link = newest }
            if exchange(newest, for: UInt(bitPattern: call.toOpaque())) { return false }
        }
        return true
    }

    /// Gives the inbox up, unless calls wait in it. Returns whether it did.
    func release() -> Bool { exchange(Self.ownedAndEmpty, for: Self.free) }

    /// Hands the owner what was left for it, oldest first.
    func drain(_ body: (Unmanaged<AwaitedCall>) -> Void) {
        func call(_ address: UInt) -> Unmanaged<AwaitedCall> {
            .fromOpaque(UnsafeRawPointer(bitPattern: address)!)
        }
        var (newer, next) = (Self.ownedAndEmpty, word.exchange(Self.ownedAndEmpty, ordering: .acquiringAndReleasing))
        while next != Self.ownedAndEmpty {
            let current = call(next).takeUnretainedValue()
            (current.link, newer, next) = (newer, next, current.link)
        }
        while newer != Self.ownedAndEmpty {
            let current = call(newer)
            newer = current._withUnsafeGuaranteedRef { $0.link }
            body(current)
        }
    }

    private func exchange(_ expected: UInt, for desired: UInt) -> Bool {
        word.compareExchange(expected: expected, desired: desired, ordering: .acquiringAndReleasing).exchanged
    }
}
