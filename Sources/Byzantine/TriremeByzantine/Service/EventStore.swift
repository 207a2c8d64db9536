// The newest events of a member, in memory. The reactor's thread adds them, and any task reads them.
import Synchronization
import TriremeByzantineCore
import TriremeCore
import TriremeExecution

final class EventStore: Sendable {
    typealias Entry = FeedEntry<[UInt8]>
    /// What an entry costs beside its bytes.
    private static let overheadBytes: Int = 112
    private static let entriesAtOnce: Int = 256

    private struct State {
        /// Says which cluster the positions name. Consumers wait until its history is settled.
        var facts: FeedFacts
        var entries: ArraySlice<Entry> = []
        var bytes: Int = 0
        /// Every event after this one is here; `nil` where none was ever dropped.
        var floor: FeedPosition?
        /// How often the events were wrong. A consumer that has read before must not go on as if nothing had happened.
        var retractions: Int = 0
        var waiting: [UInt64: CheckedContinuation<Void, Never>] = [:]
        var lastTicket: UInt64 = 0
        var hasNews: Bool = false
        var endReason: TriremeError?
    }

    private let limitBytes: Int
    private let state: Mutex<State>

    init(cluster: ClusterID, limitBytes: Int) {
        var facts = FeedFacts(cluster: cluster)
        facts.history = ClusterHistory(.empty)
        self.limitBytes = limitBytes
        state = Mutex(State(facts: facts))
    }

    // MARK: The reactor's thread

    /// The events that are here already come from a stale backup's commands, which a founder executes before it has a history.
    func use(_ history: ClusterHistory) {
        wake { state in
            state.facts.history = history
            let facts: FeedFacts = state.facts
            state.floor = state.floor.map { FeedPosition($0.place, in: facts) }
            state.entries =
                state.entries.map {
                    Entry(
                        position: FeedPosition($0.position.place, in: facts), timestamp: $0.timestamp, session: nil,
                        version: $0.version, value: $0.value)
                }[...]
            return true
        }
    }

    /// A timer's events stand at the first command of the batch before which it has fired.
    func add(_ events: borrowing EventWriter, of block: Block, firstIndex: UInt32) {
        let cluster: ClusterID = state.withLock { $0.facts.cluster }
        var (offset, added) = (0, [Entry]())
        while let (cause, bytes) = events.event(at: &offset) {
            let (index, last) = (cause.index ?? firstIndex, added.last?.position)
            let number = last.flatMap { $0.index == index ? $0.number + 1 : nil } ?? 0
            let position = FeedPosition(cluster: cluster, slot: block.slot, index: index, number: number)
            added.append(
                Entry(
                    position: position, timestamp: block.time, session: nil, version: Int(block.version),
                    value: Array(bytes)))
        }
        state.withLock { [added] state in
            state.entries += added
            (state.bytes, state.hasNews) = (state.bytes + Self.weight(added), true)
            while state.bytes > limitBytes, let oldest = state.entries.popFirst() {
                (state.bytes, state.floor) = (state.bytes - Self.weight([oldest]), oldest.position)
            }
            // A slice keeps what it has dropped alive.
            if state.entries.startIndex > state.entries.count { state.entries = Array(state.entries)[...] }
        }
    }

    /// A snapshot has no events. If the member has executed its slot before, it had a wrong state, and its events may have been wrong.
    func noteRestore(at slot: UInt64, from former: UInt64) {
        state.withLock { state in
            (state.entries, state.bytes, state.hasNews) = ([], 0, true)
            state.floor = FeedPosition(.end(of: slot), in: state.facts)
            if slot <= former { state.retractions += 1 }
        }
    }

    func publish() { wake { exchange(&$0.hasNews, with: false) } }
    func close(_ reason: TriremeError) {
        wake { state in
            state.endReason = reason
            return true
        }
    }

    private func wake(if change: (inout State) -> Bool) {
        for consumer in state.withLock({ change(&$0) ? exchange(&$0.waiting, with: [:]) : [:] }).values {
            consumer.resume()
        }
    }
    private static func weight(_ entries: some Sequence<Entry>) -> Int {
        entries.reduce(0) { $0 + overheadBytes + $1.value.count }
    }

    // MARK: Consumers

    var retractions: Int { state.withLock { $0.retractions } }

    /// Waits for the next entries. It returns none only if the task is cancelled.
    ///
    /// - Parameter retractions: as they were when the consumer began.
    func entries(after position: FeedPosition?, retractions: Int) async throws(TriremeError) -> ArraySlice<Entry> {
        while !Task.isCancelled {
            if let found = try state.withLock({ Self.look(after: position, retractions, $0) })?.get() { return found }
            let ticket = state.withLock { state in
                state.lastTicket += 1
                return state.lastTicket
            }
            await withTaskCancellationHandler {
                await withCheckedContinuation { consumer in
                    let waits = state.withLock { state in
                        guard !Task.isCancelled, Self.look(after: position, retractions, state) == nil else {
                            return false
                        }
                        state.waiting[ticket] = consumer
                        return true
                    }
                    if !waits { consumer.resume() }
                }
            } onCancel: {
                state.withLock { $0.waiting.removeValue(forKey: ticket) }?.resume()
            }
        }
        return []
    }

    /// `nil` where the consumer has to wait.
    private static func look(after position: FeedPosition?, _ retractions: Int, _ state: State) -> Result<
        ArraySlice<Entry>, TriremeError
    >? {
        guard state.facts.history.isSettled else { return state.endReason.map { .failure($0) } }
        if let position, !state.facts.continues(position.cluster, at: position.place) {
            let isOfThisFile: Bool = state.facts.isSomeHistory(position.cluster)
            return .failure(
                TriremeError(
                    .invalidArgument,
                    "the position is \(isOfThisFile ? "from before this cluster was founded again" : "of the other cluster \(position.cluster)"): "
                        + "begin with nil, or with a query's position"))
        }
        if let floor = state.floor,
            position.map({ $0.place < floor.place }) != false || retractions != state.retractions
        {
            return .failure(
                TriremeError(
                    .trimmed,
                    "this member has only the events after \(floor): query the state, and go on from that query's position",
                    cause: TrimmedFeed(oldest: floor)))
        }
        var (low, high) = (state.entries.startIndex, state.entries.endIndex)
        while low < high, let position {
            let middle = (low + high) / 2
            if state.entries[middle].position.place <= position.place { low = middle + 1 } else { high = middle }
        }
        guard low < state.entries.endIndex else { return state.endReason.map { .failure($0) } }
        return .success(Array(state.entries[low...].prefix(entriesAtOnce))[...])
    }
}
