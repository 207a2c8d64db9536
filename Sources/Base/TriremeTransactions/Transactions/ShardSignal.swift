// What a shard's state tells its host, so that nobody has to ask an idle shard. The thread that executes writes it.
import Synchronization
import TriremeConfiguration

package final class ShardSignal: Sendable {
    private let work: Atomic<Bool> = Atomic(false)
    private let shown: Mutex<LockFigures> = Mutex(LockFigures())
    private let places: Mutex<RangePlaces> = Mutex(RangePlaces())
    package let lateReplies: LateReplies = LateReplies()
    private let onRanges: @Sendable (RangeView) -> Void

    /// - Parameter onRanges: called on the thread that executes, so it must not wait.
    package init(onRanges: @escaping @Sendable (RangeView) -> Void = { _ in }) { self.onRanges = onRanges }

    /// Whether the shard has records of transactions, or moves in progress.
    package internal(set) var hasRecords: Bool {
        get { work.load(ordering: .relaxed) }
        set { work.store(newValue, ordering: .relaxed) }
    }
    package internal(set) var figures: LockFigures {
        get { shown.withLock { $0 } }
        set { shown.withLock { $0 = newValue } }
    }
    /// Whether a range has ever left the shard, or was about to come to it.
    package func hasSeenMove(of range: Int) -> Bool { places.withLock { $0[range] != nil } }

    func tell(_ view: RangeView) {
        places.withLock { $0 = view.places }
        onRanges(view)
    }
}
