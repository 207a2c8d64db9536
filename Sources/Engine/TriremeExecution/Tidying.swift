// When a state may do work that changes nothing of it, such as giving memory back.
import CTrireme
import Synchronization

/// It gets a fifth of the time at most, in pauses of half a millisecond. While there is nothing to do, a turn costs one comparison.
final class Tidying {
    private static let pauseNanoseconds: UInt64 = 500_000

    private let step: (_ partition: Int) -> Bool
    private let mayHaveWork: Atomic<Bool> = Atomic(false)
    private let wasInterrupted: Atomic<Bool> = Atomic(false)
    private var dueAt: UInt64 = 0

    init(_ step: @escaping (Int) -> Bool) { self.step = step }

    var isWanted: Bool { mayHaveWork.load(ordering: .relaxed) }
    /// A mere look wakes nobody.
    var nextTurnAt: UInt64 { isWanted && wasInterrupted.load(ordering: .relaxed) ? dueAt : .max }
    func lookAgain() { mayHaveWork.store(true, ordering: .relaxed) }

    /// The reactor's thread. Returns whether ``run(_:)`` is to follow.
    func takeTurn() -> Bool {
        let now = trm_monotonic_nanoseconds()
        guard now >= dueAt else { return false }
        dueAt = now + 5 * Self.pauseNanoseconds
        mayHaveWork.store(false, ordering: .relaxed)
        wasInterrupted.store(false, ordering: .relaxed)
        return true
    }

    /// The thread that has these partitions.
    func run(_ partitions: some Sequence<Int>) {
        let end = trm_monotonic_nanoseconds() + Self.pauseNanoseconds
        for partition in partitions {
            while step(partition) {
                guard trm_monotonic_nanoseconds() >= end else { continue }
                wasInterrupted.store(true, ordering: .relaxed)
                return lookAgain()
            }
        }
    }
}
