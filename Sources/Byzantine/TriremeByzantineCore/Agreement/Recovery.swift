// When a member that has lost its votes may vote again (docs/internals/byzantine-protocol.md#a-lost-disk).

/// It needs a lock above the one that it has forgotten, and must be sure that it has not left the present view before.
struct Recovery {
    /// A slot that was decided after the loss, since it has a batch of the new generation.
    private var freshSlot: UInt64?
    private var certificate: Certificate?

    mutating func note(decided block: Block, generation: UInt64, me: Int) {
        if freshSlot == nil, block.cut[me].mark.generation == generation { freshSlot = block.slot }
    }

    /// No forgotten vote is a whole window beyond the fresh slot ◆.
    func wants(_ lock: Claim, view: UInt64) -> Bool {
        guard let freshSlot, certificate?.claim.round != view else { return false }
        return lock.round == view && lock.place >= freshSlot + ClusterTerms.slotWindow
    }
    mutating func take(_ lock: Certificate) { certificate = lock }

    /// The new lock, once its block is decided here.
    func lock(view: UInt64, decidedSlot: UInt64) -> Certificate? {
        certificate.flatMap { $0.claim.round == view && $0.claim.place <= decidedSlot ? $0 : nil }
    }

    /// A member leaves a view on the durable wishes of 2f others. If 2f others have no such wish, it has never left ◆.
    static func hasNeverLeft(_ view: UInt64, _ peers: Peers, _ terms: ClusterTerms) -> Bool {
        peers.countContent(with: view) >= 2 * terms.faults
    }
}
