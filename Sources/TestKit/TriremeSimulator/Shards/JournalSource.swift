// Reads one shard's events for a subscriber from the production journal of one replica, and goes on at another where that one fails.
import TriremeExecution
import TriremeRequests

final class JournalSource {
    enum Step {
        /// Its value is the event's number.
        case entry(FeedEntry<Int>)
        /// No later entry is earlier than this.
        case passed(UInt64)
        case trimmed(throughSlot: UInt64)
        case down
    }
    let shard: SimulatedShard
    private(set) var replica: Int
    /// When the replica last gave an entry or a later time.
    private(set) var heardAt: UInt64
    private(set) var passed: UInt64 = 0
    private var place: FeedPlace
    /// It ends with its replica's incarnation.
    private weak var execution: SimulatedExecution?
    private var reader: JournalReader?

    init(_ shard: SimulatedShard, after position: FeedPosition?, at replica: Int, now: UInt64) {
        (self.shard, self.replica, heardAt) = (shard, replica, now)
        place = position.map { FeedPlace(slot: $0.slot, index: $0.index, number: $0.number) } ?? .start
        move(to: replica, now: now)
    }

    func move(to replica: Int, now: UInt64) {
        (self.replica, heardAt) = (replica, now)
        execution = shard.execution(at: replica)
        reader = execution?.feedBoard?.reader(of: .events, after: place)
    }

    func next(now: UInt64) -> Step {
        guard let board = execution?.feedBoard, let reader else { return .down }
        let (step, time) = board.next(of: reader)
        switch step {
        case .entry(let entry, let value):
            (place, heardAt) = (entry.place, now)
            let position = FeedPosition(
                cluster: shard.cluster, slot: place.slot, index: place.index, number: place.number)
            return .entry(
                FeedEntry(
                    position: position, timestamp: entry.timestamp, session: nil, version: entry.version,
                    value: value.loadUnaligned(as: Int.self)))
        case .atEnd:
            if time > passed { (passed, heardAt) = (time, now) }
            return .passed(passed)
        case .trimmed(let oldest): return .trimmed(throughSlot: oldest.slot)
        case .keepsNothing, .loading, .withheld, .unreadable: return .down
        }
    }
}
