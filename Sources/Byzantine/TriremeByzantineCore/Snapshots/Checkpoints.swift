// Leads execution from snapshot to snapshot, and makes each one stable.

/// What the host does next with the service.
package enum ExecutionStep {
    case execute(HeldBlock)
    /// The host passes the state to ``ByzantineCore/noteSnapshot(_:)``.
    case takeSnapshot(after: Block)
    case restore(Snapshot)
}

/// At most one own snapshot waits for its quorum. Execution stops where the next one is due, which bounds the memory and the log.
struct Checkpoints {
    private let signer: Signer
    private let me: Int
    /// Stable and on this member's disk, or else the founding state.
    private(set) var stored: Snapshot
    /// Earlier ones that a member fetches, for as long as the history has the blocks after them. Each member wants one at most.
    private var formers: [Snapshot] = []
    /// That one stays without its blocks too, as after a fetch of this member's own. Other members have them.
    private var previousSlot: UInt64?
    /// The last block that the service has executed.
    private(set) var executed: Block
    /// How often this member's state has differed from a quorum's.
    private(set) var divergences: UInt64 = 0
    private(set) var fetchedSnapshots: UInt64 = 0
    private var schedule: SnapshotSchedule
    private(set) var isDue: Bool = false
    private var needsRestore: Bool = true
    private var isDiverged: Bool = false
    private var own: (snapshot: Snapshot, signed: SignedClaim)?
    /// The newest signed checkpoint of each member.
    private var signatures: [SignedClaim?]
    /// The highest that this member knows, and the one that it is on its way to. That is newer than ``stored``.
    private(set) var newestStable: StableCheckpoint
    private var target: StableCheckpoint?
    private var fetch: SnapshotFetch?
    private var storing: (snapshot: Snapshot, isTaken: Bool)?

    init(_ stored: Snapshot, me: Int, _ signer: Signer) {
        (self.signer, self.me, self.stored, executed) = (signer, me, stored, stored.checkpoint.block)
        schedule = SnapshotSchedule(after: stored, signer.terms)
        (signatures, newestStable) = (Array(repeating: nil, count: signer.terms.members), stored.stable)
    }

    var ownClaim: SignedClaim? { own?.signed }

    var founding: Hash? { newestStable.checkpoint.isFounding ? newestStable.checkpoint.root : nil }
    /// A cluster's signed snapshots all come after its founding state.
    func hasOtherFounding(_ status: Status) -> Bool {
        switch (founding, status.founding) {
        case (let own?, let other?): own != other
        case (_?, nil): status.stableSlot <= newestStable.slot
        case (nil, _?): status.stableSlot >= newestStable.slot
        case (nil, nil): false
        }
    }
    var isFetching: Bool { fetch != nil }
    var wantedSlot: UInt64? { isFetching ? target?.slot : nil }
    /// As far as they matter to a member that wants this one.
    func heldSlots(wanted: UInt64?) -> [UInt64] {
        [formers.first { $0.slot == wanted }?.slot, stored.slot, own?.snapshot.slot].compactMap(\.self)
    }
    /// While this is false, the service's state must answer nothing.
    var isStateSound: Bool { !isDiverged && !needsRestore }

    // MARK: Execution

    /// - Parameter durableSlot: a member signs a snapshot only where it could make it again after a crash ◆. Else only a liar might have it.
    mutating func nextStep(_ history: History, durableSlot: UInt64) -> ExecutionStep? {
        if exchange(&needsRestore, with: false) { return .restore(stored) }
        guard !isDiverged else { return nil }
        if isDue { return own == nil && durableSlot >= executed.slot ? .takeSnapshot(after: executed) : nil }
        guard let block = history[executed.slot + 1] else { return nil }
        executed = block.block
        isDue = schedule.count(block)
        // This member has missed earlier snapshots, whose sizes the schedule needs.
        if let target, target.slot >= executed.slot { isDue = target.slot == executed.slot }
        return .execute(block)
    }

    mutating func noteSnapshot(_ state: [UInt8]) {
        precondition(isDue && own == nil, "nobody has asked for this snapshot")
        let snapshot = Snapshot(state, after: executed, signer)
        own = (snapshot, signer.sign(snapshot.checkpoint.claim(signer.keys)))
        (isDue, schedule) = (false, SnapshotSchedule(after: snapshot, signer.terms))
    }

    // MARK: The others

    /// Returns false if it is forged.
    mutating func note(_ signed: SignedClaim, of member: Int) -> Bool {
        guard signed.claim == own?.signed.claim, target == nil, signatures[member]?.claim != signed.claim else {
            return true
        }
        guard signer.isValid(signed, by: member) else { return false }
        signatures[member] = signed
        return true
    }

    /// Returns false if it is forged.
    mutating func note(_ stable: StableCheckpoint) -> Bool {
        guard stable.slot > newestStable.slot else { return true }
        guard stable.isValid(signer) else { return false }
        newestStable = stable
        return true
    }

    private mutating func aim(at stable: StableCheckpoint) {
        (target, fetch) = (stable, fetch?.restarted(for: stable.checkpoint))
        guard own?.snapshot.slot != stable.slot else { return }
        (own, isDue) = (nil, stable.slot == executed.slot)
        if stable.slot < executed.slot { noteDivergence() }
    }

    /// Returns false if it is false.
    mutating func note(_ piece: SnapshotPiece, from member: Int) -> Bool {
        piece.bytes.count <= signer.terms.batchBytes && fetch?.take(piece, from: member, signer.keys) != false
    }

    func pieces(of root: Hash, from first: Int, count: Int) -> [SnapshotPiece] {
        let snapshot = ([stored, own?.snapshot] + formers).first { $0?.checkpoint.root == root } ?? nil
        return (0..<SnapshotFetch.piecesAtOnce).prefix(max(count, 0)).compactMap { snapshot?.piece(first &+ $0) }
    }

    // MARK: Stability

    /// - Parameter isStalled: no decision has come for a timeout, so the others may not have the missing blocks any more.
    mutating func review(decidedSlot: UInt64, isStalled: Bool, _ peers: Peers) {
        if let own, own.snapshot.slot > newestStable.slot {
            signatures[me] = own.signed
            let alike = signatures.map { $0?.claim == own.signed.claim ? $0?.signature : nil }
            // Only a quorum makes a snapshot stable, and only then does the log let go ◆.
            if alike.count(where: { $0 != nil }) >= signer.terms.quorum {
                newestStable = StableCheckpoint(own.snapshot.checkpoint, alike)
            }
        }
        guard storing == nil else { return }
        // A member that gets on keeps its target, or it might chase newer ones for ever.
        if newestStable.slot > target?.slot ?? stored.slot, target == nil || fetch?.isHopeless(peers) ?? isStalled {
            aim(at: newestStable)
        }
        guard let target else { return }
        if let snapshot = own?.snapshot {
            guard snapshot.checkpoint != target.checkpoint else { return store(snapshot.signed(target.signatures)) }
            own = nil
            noteDivergence()
        }
        guard isDiverged || decidedSlot < target.slot && (isStalled || isFetching) else {
            fetch = nil
            return
        }
        if fetch == nil { fetch = SnapshotFetch(target.checkpoint, from: signatures.indices.filter { $0 != me }) }
        guard let state = fetch?.finished else { return }
        fetchedSnapshots += 1
        store(Snapshot(state, after: target.checkpoint.block, signatures: target.signatures, signer))
    }

    mutating func request(now: UInt64, timeout: UInt64, _ peers: Peers) -> (message: Message, to: Int)? {
        fetch?.request(now: now, timeout: timeout, peers)
    }

    private mutating func noteDivergence() { if !exchange(&isDiverged, with: true) { divergences += 1 } }
    private mutating func store(_ snapshot: Snapshot) { (storing, fetch) = ((snapshot, false), nil) }

    mutating func takeSnapshotToStore() -> Snapshot? {
        guard let (snapshot, isTaken) = storing, !isTaken else { return nil }
        storing?.isTaken = true
        return snapshot
    }

    mutating func dropUnwanted(_ peers: Peers, _ history: History) {
        formers.removeAll { [previousSlot] in
            !peers.want(snapshot: $0.slot) || history[$0.slot + 1] == nil && $0.slot != previousSlot
        }
    }

    mutating func noteStored() {
        guard let snapshot = storing.take()?.snapshot else { preconditionFailure("no snapshot was being stored") }
        formers.append(stored)
        previousSlot = stored.slot
        if own?.snapshot.checkpoint != snapshot.checkpoint {
            (needsRestore, isDue, executed) = (true, false, snapshot.checkpoint.block)
            schedule = SnapshotSchedule(after: snapshot, signer.terms)
        }
        (stored, own, target, isDiverged) = (snapshot, nil, nil, false)
    }
}
