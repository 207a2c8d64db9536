// How far away the other members are. Timeouts and repeats follow that, so distant members need no settings.

struct RoundTrips {
    private static let pingInterval: UInt64 = 100_000

    private struct Peer {
        /// It rises at once, and falls slowly.
        var measured: UInt64 = 0
        /// A member that does not answer is at least so far away.
        var askedSince: UInt64?
        var pingAt: UInt64 = 0
    }

    private let faults: Int
    private var all: [Peer]
    private var reviewAt: UInt64 = 0
    /// Within so long, enough members for a quorum answer. Liars cannot raise it above the round trip to an honest member.
    private(set) var toQuorum: UInt64 = 0

    init(_ terms: ClusterTerms) { (faults, all) = (terms.faults, Array(repeating: Peer(), count: terms.members)) }

    mutating func note(pong sentAt: UInt64, from member: Int, now: UInt64) {
        guard sentAt <= now else { return }
        let (sample, former) = (now - sentAt, all[member].measured)
        (all[member].measured, all[member].askedSince) = (sample + (max(former, sample) - sample) / 4 * 3, nil)
    }

    mutating func advance(to now: UInt64, _ peers: Peers, ping: (_ member: Int) -> Void) {
        guard now >= reviewAt else { return }
        reviewAt = now + Self.pingInterval / 10
        var times: [UInt64] = []
        for member in peers.others where peers[member] != nil {
            if now >= all[member].pingAt {
                (all[member].askedSince, all[member].pingAt) = (all[member].askedSince ?? now, now + Self.pingInterval)
                ping(member)
            }
            times.append(max(all[member].measured, now - (all[member].askedSince ?? now)))
        }
        toQuorum = times.sorted().dropFirst(2 * faults - 1).first ?? 0
    }
}
