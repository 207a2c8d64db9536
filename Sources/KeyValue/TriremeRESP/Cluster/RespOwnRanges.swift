// Which ranges one node serves, as its own replica has executed the moves. That replica's thread writes, and the event loop reads.
import Synchronization
import Trireme

final class RespOwnRanges: @unchecked Sendable {
    private let shard: Int
    private let founding: [ClosedRange<Int>]
    /// One bit for each range that it has, and then one for each that is leaving.
    private let words: UnsafeMutablePointer<Atomic<UInt64>> = .allocate(capacity: KeyRange.count / 32)
    private let view: Mutex<RangeView> = Mutex(RangeView())

    private let diverted: Atomic<Bool> = Atomic(false)

    init(shard: Int, founding: [ClosedRange<Int>]) {
        (self.shard, self.founding) = (shard, founding)
        for place in 0..<KeyRange.count / 32 { (words + place).initialize(to: Atomic(0)) }
        note(RangeView())
    }
    deinit { words.deallocate() }

    @inline(__always) func contains(_ range: Int) -> Bool {
        words[range &>> 6].load(ordering: .relaxed) &>> (range & 63) & 1 != 0
    }

    @inline(__always) func isLeaving(_ range: Int) -> Bool { contains(KeyRange.count &+ range) }

    /// The replica is arriving, leaving or gone. The node then acts as if it had no range.
    var isDiverted: Bool { diverted.load(ordering: .relaxed) }
    func divert(_ isOn: Bool) {
        view.withLock { view in
            diverted.store(isOn, ordering: .relaxed)
            publish(view)
        }
    }

    /// Whether the state machine has an entry for the range, and so checks its keys itself.
    func hasSeenMove(of range: Int) -> Bool { !isDiverted && view.withLock { $0.places[range] != nil } }
    func expects(_ range: Int) -> Bool { !isDiverted && view.withLock { $0.expected.contains(range: range) } }
    var arrived: [RangePlaces.Run] { view.withLock { $0.places.runs }.filter { $0.shard == shard } }

    func note(_ view: RangeView) {
        self.view.withLock {
            $0 = view
            publish(view)
        }
    }

    private func publish(_ view: RangeView) {
        var next = [UInt64](repeating: 0, count: KeyRange.count / 32)
        func set(_ ranges: some Sequence<Int>, _ isOwn: Bool) {
            for range in ranges {
                if isOwn { next[range / 64] |= 1 << (range % 64) } else { next[range / 64] &= ~(1 << (range % 64)) }
            }
        }
        for span in founding { set(span, true) }
        for run in view.places.runs { set(run.ranges, run.shard == shard) }
        // Their source may already send clients here.
        set(view.arriving.all, true)
        set(view.leaving.all.map { KeyRange.count + $0 }, true)
        for (place, word) in next.enumerated() { words[place].store(isDiverted ? 0 : word, ordering: .relaxed) }
    }
}
