// Keeps a service to its `timersPerSlot`.
import TriremeStateMachine

/// Snapshots and digests come between two slots, so the count is in neither.
struct FiringBound {
    private let service: (any TimedService.Type)?
    private var slot: (number: UInt64, timestamp: UInt64)?
    private var left: Int = 0

    init(_ service: any ReplicatedService.Type) { self.service = service as? any TimedService.Type }

    mutating func hasRoom(at moment: Moment) -> Bool {
        if slot?.number != moment.slot || slot?.timestamp != moment.timestamp {
            slot = (moment.slot, moment.timestamp)
            left = max(1, service?.timersPerSlot(inVersion: moment.version) ?? .max)
        }
        return left > 0
    }
    mutating func count() { left -= 1 }
    /// The state was replaced, so the same slot may come again.
    mutating func reset() { slot = nil }
}
