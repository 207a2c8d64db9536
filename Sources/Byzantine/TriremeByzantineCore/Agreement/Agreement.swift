// One member's votes: it prepares, locks and decides blocks, and changes views (docs/internals/byzantine-protocol.md#agreement).

/// It changes ``state``. Its owner stores that, and tells the others only what is durable.
struct Agreement {
    /// What one step can see and use.
    struct Ground {
        var tree: BlockTree
        var lanes: [Lane]
        var peers: Peers
        var wallClock: UInt64 = 0
        /// See ``ViewTimer/spread``.
        var spread: UInt64 = 0

        mutating func add(_ block: HeldBlock) { tree.add(block, wallClock: wallClock) }
        mutating func path(to goal: BlockID, _ sources: BlockTree.Sources = BlockTree.Sources()) -> BlockTree.Path? {
            tree.path(to: goal, sources, lanes)
        }
    }

    private(set) var state: VotingState
    /// The leader's newest proposal in this view.
    private var proposal: BlockID?
    /// The next base is likely to be this, so what was fetched for it stays.
    private var formerTip: BlockID?
    /// What has begun this view, for members that have missed it.
    private(set) var newView: NewView?
    /// The slot of the last proposal whose time this member has refused.
    private(set) var untimelySlot: UInt64 = 0
    private var prepares: SignatureTally
    private var viewChanges: ViewChangeCollector
    private var recovery: Recovery = Recovery()
    private let signer: Signer
    private let settings: MemberSettings
    private var terms: ClusterTerms { signer.terms }

    init(_ state: VotingState, _ settings: MemberSettings, _ signer: Signer) {
        (self.state, self.settings, self.signer) = (state, settings, signer)
        (prepares, viewChanges) = (SignatureTally(signer), ViewChangeCollector(signer))
    }

    var leader: Int { terms.leader(of: state.view) }
    private var leads: Bool { leader == settings.me && !state.isRecovering }
    /// The leader holds all that it proposes. Its batches usually come from their origins at about the same time.
    private func fromLeader(_ spread: UInt64) -> BlockTree.Sources {
        BlockTree.Sources(members: leads ? [] : [leader], delay: max(settings.heartbeat / 4, spread))
    }

    mutating func takeOffenders() -> [Int] { exchange(&prepares.offenders, with: []) }

    /// Begins a generation. After a loss, the clock and a random number make it one that the member has never used.
    mutating func beginGeneration(hasLostVotes: Bool, above used: UInt64 = 0, wallClock: UInt64) {
        state.generation = max(state.generation, used) &+ 1
        guard hasLostVotes || state.isRecovering else { return }
        state.generation = max(state.generation, wallClock) &+ settings.salt % 1_000_000
        (state.isRecovering, state.tip, state.isTipPrepared, recovery) = (true, nil, false, Recovery())
    }

    mutating func noteDecided(_ block: HeldBlock, _ ground: inout Ground) {
        state.decided = block.id
        // A rival of the prepared block has won. That block is dropped and may never reach the log, so its prepare must not leave.
        // A start comes here too, before it holds its blocks again. Its first step then repeats the prepare.
        if let tip = state.tip, tip.slot >= block.id.slot, ground.path(to: tip) == nil { state.isTipPrepared = false }
        prepares.keep(places: block.id.slot...block.id.slot + ClusterTerms.slotWindow)
        if state.isRecovering { recovery.note(decided: block.block, generation: state.generation, me: settings.me) }
    }

    // MARK: Messages. Those that return a Bool return false for what is forged.

    /// Returns whether the proposal is news. A second one for the same slot is not.
    mutating func note(proposal id: BlockID, view: UInt64, from member: Int) -> Bool {
        guard view == state.view, member == leader, id.slot > proposal?.slot ?? 0 else { return false }
        proposal = id
        return true
    }

    /// Returns the member's earlier prepare, if the two contradict each other.
    mutating func note(prepare signed: SignedClaim, of member: Int) -> SignedClaim? {
        let slot = signed.claim.place
        guard slot >= state.decided.slot, slot - state.decided.slot <= ClusterTerms.slotWindow else { return nil }
        return prepares.add(signed, of: member, isOwn: member == settings.me)
    }

    mutating func note(viewChange view: UInt64, _ signature: Signature, lock: Certificate?, of member: Int) -> Bool {
        guard terms.leader(of: view) == settings.me, view == state.view || view == state.view + 1 else { return true }
        return viewChanges.add(view: view, signature, lock: lock, of: member)
    }

    mutating func note(_ message: NewView) -> Bool {
        guard !state.isRecovering, message.view > state.view || message.view == state.view && state.tip == nil else {
            return true
        }
        guard message.isValid(signer) else { return false }
        if message.view > state.view { enter(message.view) }
        (state.tip, newView) = (message.base, message)
        return true
    }

    /// A certificate of this view descends from a valid base, so it serves as one.
    mutating func note(lock: Certificate) -> Bool {
        guard state.tip == nil, lock.claim.round == state.view,
            !state.isRecovering || recovery.wants(lock.claim, view: state.view)
        else { return true }
        guard signer.isValid(lock, as: .prepare) else { return false }
        if state.isRecovering { recovery.take(lock) } else { state.tip = lock.claim.block }
        return true
    }

    // MARK: Views

    mutating func complain() { state.wish = max(state.wish, state.view + 1) }

    /// It joins f + 1 wishes, since one of them is honest. It leaves its view with a quorum of them ◆.
    mutating func followWishes(_ peers: Peers) {
        state.wish = max(state.wish, peers.wish(of: terms.faults + 1, own: state.wish))
        if case let view = peers.wish(of: terms.quorum, own: state.wish), view > state.view { enter(view) }
    }

    private mutating func enter(_ view: UInt64) {
        formerTip = state.tip ?? formerTip
        (state.view, state.wish, state.tip, state.isTipPrepared) = (view, max(state.wish, view), nil, false)
        (proposal, newView) = (nil, nil)
    }

    /// Returns the message that begins the view, once this member leads it and has enough view changes.
    mutating func beginView(_ ground: inout Ground) -> NewView? {
        guard leads, state.tip == nil else { return nil }
        newView = viewChanges.newView(state.view) { [me = settings.me] block, member in
            ground.path(to: block, BlockTree.Sources(members: member == me ? [] : [member]))?.isReady == true
        }
        state.tip = newView?.base
        return newView
    }

    mutating func recover(_ peers: Peers) {
        guard state.isRecovering, let lock = recovery.lock(view: state.view, decidedSlot: state.decided.slot) else {
            return
        }
        // The others may count a wish that this member has forgotten ◆. And where too many wish to leave, one more makes all leave.
        complain()
        guard Recovery.hasNeverLeft(state.view, peers, terms) else { return }
        (state.isRecovering, state.lock, state.tip) = (false, lock, lock.claim.block)
    }

    // MARK: Blocks

    /// A leader proposes once its last proposal has a certificate. So each slot takes all that has come meanwhile.
    mutating func propose(_ ground: inout Ground) -> Block? {
        // A proposal that waits for the others to start would reach them with a stale clock.
        guard leads, ground.peers.haveStarted, let tip = state.tip else { return nil }
        let root = ground.tree.root
        let last = [tip, proposal ?? tip].reduce(root.id) { $1.slot > $0.slot ? $1 : $0 }
        // A base that only this member has decided needs its prepare too, since the next slot may be beyond the others' windows.
        guard last != tip || state.commit != nil else { return nil }
        guard last == root.id || last == state.commit, let path = ground.path(to: last), path.isReady,
            last.slot < root.id.slot + ClusterTerms.prepareWindow
        else { return nil }
        let parent = (path.blocks.last ?? root).block
        let cut = ground.lanes.indices.map { lane in
            let room = path.blocks.reduce(ClusterTerms.laneWindow) { $0 - $1.counts[lane] }
            return ground.lanes[lane].position(after: parent.cut[lane], room: room)
        }
        guard cut != parent.cut else { return nil }
        let offered = min(max(ground.peers.commonVersion, settings.versions.lowerBound), settings.versions.upperBound)
        let block = Block(
            slot: last.slot + 1, parent: last.hash, cut: cut, clock: ground.wallClock,
            time: max(parent.time, ground.wallClock),
            version: max(parent.version, offered))
        let held = HeldBlock(block, id: block.id(signer.keys))
        ground.add(held)
        proposal = held.id
        return block
    }

    /// Prepares the last block that it holds whole on the way to the leader's proposal.
    ///
    /// - Parameter hasRoom: without room it still prepares the view's base. The others may need that vote to reach the snapshot that makes room.
    mutating func prepare(_ ground: inout Ground, hasRoom: Bool, timeout: UInt64) {
        guard let tip = state.tip else { return }
        let (root, goal) = (ground.tree.root, proposal.flatMap { hasRoom && $0.slot > tip.slot ? $0 : nil } ?? tip)
        guard let path = ground.path(to: goal, fromLeader(ground.spread)) else { return }
        // The blocks that a member prepares in one view descend from each other, and from the view's base ◆.
        guard tip.slot <= root.id.slot || path.ready.contains(where: { $0.id == tip }) else { return }
        var last = root
        for block in path.ready where block.id.slot <= max(tip.slot, root.id.slot + ClusterTerms.prepareWindow) {
            guard block.id.slot <= tip.slot || isAcceptable(block, after: last.block, ground, timeout) else {
                break
            }
            last = block
        }
        if last.id.slot > tip.slot || last.id == tip { (state.tip, state.isTipPrepared) = (last.id, true) }
    }

    /// The member has the block's version and admits its batches, and the block's time does not fall, and its clock was near this member's when it came ◆.
    private mutating func isAcceptable(_ held: HeldBlock, after parent: Block, _ ground: Ground, _ timeout: UInt64)
        -> Bool
    {
        let (block, tolerance, wallClock) = (held.block, ClusterTerms.clockTolerance, ground.wallClock)
        let latest = min(held.arrival.latest, wallClock)
        // Clocks pace the requests for snapshots. A leader that could hold their batches back for long could save many up.
        guard !held.asksForSnapshot || wallClock - latest <= max(tolerance, timeout) else { return false }
        guard block.version >= parent.version, settings.versions.contains(block.version) else { return false }
        guard held.gathered.joined().allSatisfy({ $0.isAdmitted(by: settings) }) else { return false }
        let isTimely = ClusterTerms.isNear(block.clock, from: held.arrival.earliest, to: latest)
        if !isTimely { untimelySlot = block.slot }
        return isTimely && block.time == max(parent.time, block.clock)
    }

    /// Keeps the highest certificate of this view.
    mutating func lock(_ ground: inout Ground) {
        guard let tip = state.tip, let path = ground.path(to: tip, fromLeader(ground.spread)) else { return }
        for block in path.ready.reversed() + [ground.tree.root] {
            let claim = Claim(prepare: block.id, view: state.view)
            guard Claim.isLower(state.lock?.claim, than: claim) else { return }
            if let certificate = prepares.certificate(for: claim) {
                state.lock = certificate
                return
            }
        }
    }

    /// The blocks that a quorum of commits has decided ◆.
    ///
    /// - Parameter durable: this member's own commit counts only once the others may have seen it.
    func committedBlocks(_ ground: inout Ground, durable: VotingState?) -> ArraySlice<HeldBlock> {
        guard let tip = state.tip, let ready = ground.path(to: tip, fromLeader(ground.spread))?.ready, !ready.isEmpty
        else {
            return []
        }
        var commits = ground.peers.others.map { ground.peers[$0]?.view == state.view ? ground.peers[$0]?.commit : nil }
        commits.append(durable?.view == state.view ? durable?.commit : nil)
        let depths = commits.compactMap { commit in ready.firstIndex { $0.id == commit } }.sorted(by: >)
        return depths.count >= terms.quorum ? ready[...depths[terms.quorum - 1]] : []
    }

    /// The undecided blocks that this member's votes name. It keeps them, in memory and in the log.
    func votedBlocks(_ ground: inout Ground) -> [HeldBlock] {
        if let formerTip { _ = ground.path(to: formerTip) }
        return [state.lock?.claim.block, state.tip].flatMap { goal in goal.flatMap { ground.path(to: $0)?.ready } ?? []
        }
    }
}
