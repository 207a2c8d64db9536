// What a member tells the others. It signs a vote only once that is durable.

struct Voice {
    /// A member that is far behind gets so many of the newest slots with each status. So a lost status leaves no gap.
    private static let newestSlots: UInt64 = 4

    private let signer: Signer
    private var outbox: [ByzantineCore.Outgoing] = []
    private var status: Status = Status()
    private var durable: VotingState?
    private var isStatusDue: Bool = false
    private(set) var heartbeatAt: UInt64 = 0
    /// For the leader of a view that has no base yet.
    private(set) var viewChange: Message?

    init(_ settings: MemberSettings, _ signer: Signer) {
        (self.signer, status.newestVersion) = (signer, settings.versions.upperBound)
    }

    mutating func send(_ message: Message, to receivers: [Int]) {
        outbox.append(ByzantineCore.Outgoing(message: message, receivers: receivers))
    }
    mutating func takeMessages() -> [ByzantineCore.Outgoing] { exchange(&outbox, with: []) }

    /// Returns the votes that are new.
    mutating func follow(_ state: VotingState) -> (prepare: SignedClaim?, viewChange: Message?) {
        guard state != durable else { return (nil, nil) }
        let former = exchange(&durable, with: state)
        let isNewPrepare = state.prepare != status.prepare?.claim
        if isNewPrepare { status.prepare = state.prepare.map(signer.sign) }
        isStatusDue =
            isStatusDue || isNewPrepare
            || (state.wish, state.view, state.commit) != (status.wish, status.view, status.commit)
        (status.view, status.wish, status.commit, status.hasBase) = (
            state.view, state.wish, state.commit, state.tip != nil
        )
        let isNewView = former?.view != state.view
        if state.tip != nil || state.isRecovering {
            viewChange = nil
        } else if isNewView {
            let claim = NewView.claim(view: state.view, lock: state.lock?.claim, signer.keys)
            viewChange = .viewChange(view: state.view, signer.sign(claim).signature, lock: state.lock)
        }
        return (isNewPrepare ? status.prepare : nil, isNewView ? viewChange : nil)
    }

    /// Sends each member a status, if this one has news or a heartbeat is due.
    mutating func sendStatus(
        now: UInt64, heartbeat: UInt64, decided: UInt64, _ checkpoints: Checkpoints, _ ground: Agreement.Ground,
        _ history: History
    ) {
        guard
            isStatusDue || now >= heartbeatAt || decided != status.decidedSlot
                || checkpoints.ownClaim != status.checkpoint
        else { return }
        (isStatusDue, heartbeatAt) = (false, now + heartbeat)
        // Before that, the status would hide a wish that an earlier start has told.
        guard durable != nil else { return }
        (status.decidedSlot, status.held) = (decided, ground.lanes.map(\.tip.mark))
        (status.stableSlot, status.checkpoint) = (checkpoints.newestStable.slot, checkpoints.ownClaim)
        (status.wantedSnapshot, status.liars) = (checkpoints.wantedSlot, ground.peers.liars | Status.version2Bit)
        (status.founding, status.wallClock) = (checkpoints.founding, ground.wallClock)
        status.isRecovering = durable?.isRecovering == true
        for member in ground.peers.others {
            var status = status
            status.heldSnapshots = checkpoints.heldSlots(wanted: ground.peers[member]?.wantedSnapshot)
            if let known = ground.peers[member]?.decidedSlot, known < decided {
                // What a distant member has told of itself is many slots old, so the slots after that would come too late.
                let isFar = decided - known > Status.reportedSlots
                if case let first = (isFar ? decided - Self.newestSlots : known) + 1, history[first] != nil {
                    status.reportedFrom = first
                    status.reported = (first...decided).prefix(Status.reportedSlots).compactMap { history[$0]?.id.hash }
                }
            }
            send(.status(status), to: [member])
        }
    }
}
