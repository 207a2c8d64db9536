// What a change of the members means around the core: where the others are reached (PROTOCOL §10, members).
import TriremeCore
import TriremeStorage
import TriremeTransport

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// Each turn. What the order says of a member's address counts more than the cluster's file, which may be older.
    mutating func followMembers() {
        guard core.epochs.newestEpoch != addressed.epoch else { return }
        let next = core.epochs.newest
        // A member may have been found elsewhere since its seat got an address.
        for member in 0..<settings.core.members where next.seats[member].address != addressed.seats[member].address {
            network.move(ReplicaID(member), to: next.seats[member].address)
        }
        addressed = next
    }
}
