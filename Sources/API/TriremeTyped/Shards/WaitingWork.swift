// Timers and ends of sessions that wait for a transaction's locks or for frozen ranges ◆. Replicated state.
import TriremeConfiguration
import TriremeStateMachine

struct WaitingWork {
    enum Item: Hashable {
        case timer(UInt64)
        case sessionClosed(UInt64)
        case sessionExpired(UInt64)

        /// A timer that the service has cancelled or moved. The service may know nothing of it any more.
        func isStale(_ timers: Timers) -> Bool {
            if case .timer(let timer) = self { timers[timer] != parkedAt } else { false }
        }
        /// `nil` where it may touch any key.
        func locks(in service: some TransactionalService) -> [UInt64]? {
            switch self {
            case .timer(let timer): service.keys(ofTimer: timer)?.map(\.lock)
            case .sessionClosed(let session), .sessionExpired(let session):
                service.keys(ofSession: session)?.map(\.lock)
            }
        }
    }
    /// A waiting timer stays set, at this time. So the service can still cancel or move it.
    static let parkedAt: UInt64 = .max - 1
    /// An older lock waits for a shard that has failed, so holding other transactions back would gain nothing.
    private static let drainMicroseconds: UInt64 = 2_000_000

    private var forKeys: [Item] = []
    private var forAll: [Item] = []
    /// A timer that is moved and due again still has its place.
    private var listed: Set<Item> = []

    /// Keeps the item if it has to wait, and returns whether it has.
    mutating func holds(_ item: Item, of service: some TransactionalService, _ participant: Participant) -> Bool {
        guard participant.holdsKeys else { return false }
        guard let locks = item.locks(in: service) else {
            if listed.insert(item).inserted { forAll.append(item) }
            return true
        }
        guard locks.contains(where: participant.holds) else { return false }
        if listed.insert(item).inserted { forKeys.append(item) }
        return true
    }

    /// Removes what a release of locks may have freed. Offer each item to ``holds(_:of:_:)`` again.
    mutating func takeCandidates(_ participant: Participant) -> [Item] {
        let items = exchange(&forKeys, with: []) + (participant.holdsKeys ? [] : exchange(&forAll, with: []))
        listed.subtract(items)
        return items
    }

    /// Whether a new transaction has to stand back. Otherwise overlapping transactions could keep an item waiting for ever.
    mutating func claims(
        _ locks: [UInt64], of service: some TransactionalService, _ participant: Participant, _ timers: Timers,
        at now: UInt64
    ) -> Bool {
        while let last = forAll.last, last.isStale(timers) { listed.remove(forAll.removeLast()) }
        let isClaimed =
            !forAll.isEmpty
            || forKeys.contains {
                !$0.isStale(timers) && $0.locks(in: service)?.contains(where: locks.contains) ?? true
            }
        return isClaimed && participant.oldestLockTime ?? now >= now - min(now, Self.drainMicroseconds)
    }
}
