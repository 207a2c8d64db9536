// One member of a cluster whose members need not trust each other (docs/internals/byzantine-protocol.md). It has no I/O and no clock.

/// The host hands over what has happened, and calls ``advance(now:wallClock:)``. Then it carries out the messages, the log's work and the steps
/// of execution. One thread uses it. Times are microseconds.
package final class ByzantineCore {
    package struct Outgoing {
        package let message: Message
        package let receivers: [Int]
    }

    private let settings: MemberSettings
    private let signer: Signer
    @exclusivity(unchecked) private var ground: Agreement.Ground
    @exclusivity(unchecked) private var agreement: Agreement
    @exclusivity(unchecked) private var checkpoints: Checkpoints
    @exclusivity(unchecked) private var history: History = History()
    @exclusivity(unchecked) private var log: VotingLog = VotingLog()
    @exclusivity(unchecked) private var timer: ViewTimer
    @exclusivity(unchecked) private var voice: Voice
    @exclusivity(unchecked) private var budget: DonorBudget
    /// This member's newest batch, or the start of its generation.
    private var sealed: LanePosition = LanePosition()
    private var timedView: UInt64
    private var decidedAt: UInt64 = 0

    /// - Parameters:
    ///   - snapshot: the stored one, or else the founding state.
    ///   - hasLostVotes: the log was lost or damaged.
    package init(
        _ settings: MemberSettings, _ signer: Signer, snapshot: Snapshot, log contents: LogContents, hasLostVotes: Bool,
        wallClock: UInt64
    ) {
        let (block, state) = (snapshot.checkpoint.block, contents.state ?? VotingState(terms: signer.terms))
        (self.settings, self.signer, timedView) = (settings, signer, state.view)
        ground = Agreement.Ground(
            tree: BlockTree(root: HeldBlock(block, id: block.id(signer.keys))), lanes: block.cut.map(Lane.init),
            peers: Peers(signer.terms, me: settings.me), wallClock: wallClock)
        agreement = Agreement(state, settings, signer)
        checkpoints = Checkpoints(snapshot, me: settings.me, signer)
        (timer, voice, budget) = (ViewTimer(settings), Voice(settings, signer), DonorBudget(settings, signer.terms))
        beginGeneration(hasLostVotes: hasLostVotes)
        follow(ground.tree.root)
        for block in contents.chain(from: ground.tree.root, to: state.decided) { decide(block) }
        for case let goal? in [state.lock?.claim.block, state.tip] {
            for block in contents.chain(from: ground.tree.root, to: goal) {
                ground.add(block)
                // The member waits for these batches again, or the only one that has seen their decision would complain alone.
                for batch in block.batches where batch.signed.member != me {
                    ground.lanes[batch.signed.member].add(batch, from: me)
                }
            }
        }
        for lie in contents.lies { ground.peers.note(lie) }
    }

    private var me: Int { settings.me }
    private var terms: ClusterTerms { signer.terms }
    private var decided: BlockID { ground.tree.root.id }
    /// Beyond this the member neither prepares new blocks nor learns, until a snapshot is stable or its disk has caught up. That bounds its log and its memory ◆.
    private var hasRoom: Bool {
        history.loggedBytes <= 3 * terms.snapshotIntervalBytes && log.waitingBytes <= terms.snapshotIntervalBytes
    }

    // MARK: What the host takes

    package func takeMessages() -> [Outgoing] { voice.takeMessages() }
    package func takeLogWork() -> [LogWork] { log.takeWork() }
    package func nextExecutionStep() -> ExecutionStep? {
        checkpoints.nextStep(history, durableSlot: log.durable?.decided.slot ?? 0)
    }
    /// The host writes it to its disk, and then calls ``noteSnapshotStored()``.
    package func takeSnapshotToStore() -> Snapshot? { checkpoints.takeSnapshotToStore() }
    /// How long the host may wait for the next call of ``advance(now:wallClock:)``.
    package var idleTime: UInt64 { max(min(voice.heartbeatAt, ground.tree.dueAt), timer.now) - timer.now }
    package var isStateSound: Bool { checkpoints.isStateSound }
    package var storedSnapshot: Snapshot { checkpoints.stored }

    package var report: CoreReport {
        CoreReport(agreement, checkpoints, ground, timer, terms: terms, me: me)
    }
    /// Of batches and blocks. It walks through all of them.
    package var heldBytes: Int {
        history.blocks.reduce(ground.tree.heldBytes) { $0 + $1.weight } + ground.lanes.reduce(0) { $0 + $1.heldBytes }
    }

    // MARK: What the host tells

    /// - Parameter steps: how much of all the log's work since the start is durable.
    package func noteDurable(steps: UInt64) { log.noteDurable(steps: steps) }
    package func noteSnapshot(_ state: [UInt8]) { checkpoints.noteSnapshot(state) }

    package func noteSnapshotStored() {
        let former = checkpoints.stored.slot
        checkpoints.noteStored(ground.peers)
        let block = checkpoints.stored.checkpoint.block
        history.noteSnapshot(at: block.slot, after: former)
        if block.slot > decided.slot { follow(HeldBlock(block, id: block.id(signer.keys))) }
        rewriteLog()
    }

    /// Appends all that the member needs again, so that the log can drop the rest. The host also calls it when its log has grown.
    package func rewriteLog() {
        log.add(.beginRewrite)
        for block in history.blocks where block.id.slot > checkpoints.stored.slot { log.store(block) }
        for lie in ground.peers.lies { log.add(.append(.lie(lie))) }
        log.store(agreement.state, after: agreement.votedBlocks(&ground))
        log.add(.endRewrite)
    }

    /// For bytes that are no message.
    package func noteInvalid(from member: Int) {
        ground.peers.noteInvalid(from: member, mutedUntil: timer.now + settings.timeout)
    }
    /// The host need not decode what such a member sends.
    package func isMuted(_ member: Int) -> Bool { ground.peers.isMuted(member, now: timer.now) }

    // MARK: The own lane

    package var undecidedOwnBatches: Int { ground.lanes[me].undecidedCount }
    /// A generation is durable before its first batch leaves ◆. Else a restart could use it again, and fork the lane.
    package var maySeal: Bool {
        log.durable?.generation == sealed.mark.generation && undecidedOwnBatches < settings.windowBatches
    }

    /// Signs and sends the member's next batch.
    @discardableResult package func seal(_ payload: [UInt8], asksForSnapshot: Bool = false) -> LanePosition {
        precondition(maySeal && payload.count <= terms.batchBytes, "the lane has no room for this batch")
        let batch = Batch(payload, of: me, after: sealed, asksForSnapshot: asksForSnapshot, signer)
        sealed = batch.position
        ground.lanes[me].add(batch, from: me)
        voice.send(.batch(batch.signed), to: ground.peers.others)
        return sealed
    }

    private func beginGeneration(hasLostVotes: Bool) {
        let used = ground.lanes[me].tip.mark.generation
        agreement.beginGeneration(hasLostVotes: hasLostVotes, above: used, wallClock: ground.wallClock)
        // An old copy of the directory repeats a generation. It must not take that one's batches for its own ◆, or a read would be stale.
        sealed = LanePosition(LaneMark(generation: agreement.state.generation), hash: Hash(settings.salt, 0, 0, 0))
    }

    // MARK: Messages

    /// - Parameter isLinkBusy: earlier messages for that member still wait, so nothing large is repeated.
    package func receive(_ message: Message, from member: Int, isLinkBusy: Bool = false) {
        precondition(member != me && (0..<terms.members).contains(member), "the host names the sender")
        if !isMuted(member), !take(message, from: member, isLinkBusy: isLinkBusy) { noteInvalid(from: member) }
    }

    /// Returns false for what no honest member sends.
    private func take(_ message: Message, from member: Int, isLinkBusy: Bool) -> Bool {
        switch message {
        case .status(let status): return take(status, from: member, isLinkBusy: isLinkBusy)
        case .batch(let batch): return take(batch, from: member)
        case .propose(let view, let block):
            guard block.cut.count == terms.members else { return false }
            let held = HeldBlock(block, id: block.id(signer.keys))
            if agreement.note(proposal: held.id, view: view, from: member) || ground.tree.wants(held.id) {
                ground.add(held)
            }
        case .block(let block):
            guard block.cut.count == terms.members else { return false }
            if case let id = block.id(signer.keys), ground.tree.wants(id) { ground.add(HeldBlock(block, id: id)) }
        case .viewChange(let view, let signature, let lock):
            return agreement.note(viewChange: view, signature, lock: lock, of: member)
        case .newView(let newView): return agreement.note(newView)
        case .lock(let lock): return agreement.note(lock: lock)
        case .fetchBlock(let id): if let held = block(id) { voice.send(.block(held.block), to: [member]) }
        case .fetchBatches(let id, let lane, let from):
            guard (0..<terms.members).contains(lane) else { return false }
            guard let lanes = block(id)?.gathered, lane < lanes.count else { break }
            for batch in lanes[lane]
            where batch.signed.mark.sequence <= from && budget.take(batch.weight, for: member) {
                voice.send(.batch(batch.signed), to: [member])
            }
        case .stable(let stable): return checkpoints.note(stable)
        case .fetchPieces(let root, let first):
            budget.note(DonorBudget.PieceRequest(member: member, root: root, first: first))
        case .piece(let piece): return checkpoints.note(piece, from: member)
        case .lie(let lie): return (0..<terms.members).contains(lie.member) && note(lie)
        }
        return true
    }

    private func block(_ id: BlockID) -> HeldBlock? {
        history[id.slot].flatMap { $0.id == id ? $0 : nil } ?? ground.tree[id]
    }

    private func take(_ status: Status, from member: Int, isLinkBusy: Bool) -> Bool {
        guard status.held.count == terms.members, status.reported.count <= Status.reportedSlots,
            status.heldSnapshots.count <= 3, status.prepare.map({ $0.claim.kind == .prepare }) != false,
            status.checkpoint.map({ checkpoints.note($0, of: member) }) != false
        else { return false }
        ground.peers.note(status, of: member, now: timer.now, wallClock: ground.wallClock)
        if let prepare = status.prepare {
            // A leader's prepare repeats its proposal.
            _ = agreement.note(proposal: prepare.claim.block, view: prepare.claim.round, from: member)
            if let earlier = agreement.note(prepare: prepare, of: member), !note(Lie(of: member, earlier, prepare)) {
                return false
            }
        }
        if ground.peers.takeTurnToHelp(member, now: timer.now, retry: timer.retry) {
            help(member, status, isLinkBusy: isLinkBusy)
        }
        return true
    }

    /// Only its origin can sign a batch ◆, so no leader can forge a command.
    private func take(_ signed: SignedBatch, from sender: Int) -> Bool {
        let (member, mark) = (signed.member, signed.mark)
        guard (0..<terms.members).contains(member), signed.payload.count <= terms.batchBytes, mark.generation > 0,
            mark.sequence > 0
        else { return false }
        let known =
            mark > ground.lanes[member].decided.mark ? ground.lanes[member][mark] : history.batch(mark, of: member)
        let mayProveFork =
            known != nil && known?.signed.signature != signed.signature && ground.peers.lie(of: member) == nil
        // The own lane has only what this start has sealed.
        let isTaken = member != me && ground.lanes[member].hasRoom(for: signed)
        guard isTaken || mayProveFork || ground.tree.wants(mark, of: member) else { return true }
        let batch = Batch(signed, signer.keys)
        guard signer.isValid(batch.claim, by: member) else { return false }
        if let known, known.position != batch.position { _ = note(Lie(of: member, known.claim, batch.claim)) }
        if isTaken { ground.lanes[member].add(batch, from: sender) }
        ground.tree.offer(batch, from: sender, ground.lanes)
        return true
    }

    /// Returns false if it proves nothing.
    private func note(_ lie: Lie) -> Bool {
        guard ground.peers.lie(of: lie.member) == nil else { return true }
        guard signer.isProven(lie) else { return false }
        ground.peers.note(lie)
        log.add(.append(.lie(lie)))
        return true
    }

    /// Repeats what a member's status shows it to lack.
    private func help(_ member: Int, _ status: Status, isLinkBusy: Bool) {
        // Passing a batch on gives every honest member a reason to complain of a leader that censors it ◆.
        for lane in ground.lanes.indices where lane != member && !isLinkBusy {
            guard ground.lanes[lane].waited(now: timer.now) >= timer.retry else { continue }
            for batch in ground.lanes[lane].awaitedBatches(after: status.held[lane]) {
                voice.send(.batch(batch.signed), to: [member])
            }
        }
        if !status.hasBase, status.view == agreement.state.view {
            if let lock = agreement.state.lock, lock.claim.round == status.view {
                voice.send(.lock(lock), to: [member])
            } else if let newView = agreement.newView {
                voice.send(.newView(newView), to: [member])
            } else if member == agreement.leader, let viewChange = voice.viewChange {
                voice.send(viewChange, to: [member])
            }
        }
        if case let stable = checkpoints.newestStable, stable.slot > status.stableSlot, !stable.signatures.isEmpty {
            voice.send(.stable(stable), to: [member])
        }
        for lie in ground.peers.lies where status.liars >> lie.member & 1 == 0 { voice.send(.lie(lie), to: [member]) }
    }

    // MARK: A step

    /// - Parameter now: of a clock that never goes back.
    package func advance(now: UInt64, wallClock: UInt64) {
        timer.advance(to: now)
        budget.advance(to: timer.now)
        ground.wallClock = wallClock
        ground.tree.beginStep(wallClock: wallClock)
        castDurableVotes()
        agreement.lock(&ground)
        learnDecisions()
        watchOwnLane()
        watchLeader()
        agreement.recover(ground.peers)
        if agreement.state.isRecovering, maySeal, undecidedOwnBatches == 0 { seal([]) }
        if let newView = agreement.beginView(&ground) { voice.send(.newView(newView), to: ground.peers.others) }
        if hasRoom, let block = agreement.propose(&ground) {
            voice.send(.propose(view: agreement.state.view, block), to: ground.peers.others)
        }
        agreement.prepare(&ground, hasRoom: hasRoom, timeout: timer.timeout)
        for member in agreement.takeOffenders() { noteInvalid(from: member) }
        exchangeSnapshots()
        let voted = agreement.votedBlocks(&ground)
        if log.isDue(agreement.state, forDecision: checkpoints.isDue || timer.now - decidedAt >= settings.heartbeat) {
            log.store(agreement.state, after: voted)
        }
        ground.tree.endStep(now: timer.now, retry: timer.retry) { voice.send($0, to: [$1]) }
        voice.sendStatus(now: timer.now, decided: decided.slot, checkpoints, ground, history)
    }

    private func exchangeSnapshots() {
        checkpoints.review(decidedSlot: decided.slot, isStalled: timer.now - decidedAt > timer.timeout, ground.peers)
        if let (request, donor) = checkpoints.request(now: timer.now, timeout: timer.timeout) {
            voice.send(request, to: [donor])
        }
        budget.answerPieceRequests { request in
            let pieces = checkpoints.pieces(of: request.root, from: request.first)
            for piece in pieces { voice.send(.piece(piece), to: [request.member]) }
            return pieces.count * terms.batchBytes
        }
    }

    /// The member counts its own votes as it counts the others'.
    private func castDurableVotes() {
        guard let durable = log.durable else { return }
        let news = voice.follow(durable)
        if let prepare = news.prepare { _ = agreement.note(prepare: prepare, of: me) }
        guard let message = news.viewChange else { return }
        let leader = terms.leader(of: durable.view)
        if leader == me { _ = take(message, from: me, isLinkBusy: false) } else { voice.send(message, to: [leader]) }
    }

    private func learnDecisions() {
        guard hasRoom else { return }
        for block in agreement.committedBlocks(&ground, durable: log.durable) { decide(block) }
        while hasRoom, case let ready = reportedBlocks(), !ready.isEmpty {
            for block in ready where hasRoom { decide(block) }
        }
    }

    /// If the order has a batch of this member that this start has not sealed, its directory is an old copy, or was formatted again ◆.
    private func watchOwnLane() {
        let own = ground.lanes[me]
        if own.decided.mark.generation >= sealed.mark.generation, own.tip != sealed {
            beginGeneration(hasLostVotes: true)
        }
    }

    /// The next blocks that other members report as decided, as far as they are here.
    private func reportedBlocks() -> ArraySlice<HeldBlock> {
        guard ground.peers.areAhead(of: decided.slot) else { return [] }
        var (goal, sources, isUnbroken) = (decided, BlockTree.Sources(), true)
        for slot in decided.slot + 1...decided.slot + UInt64(Status.reportedSlots) {
            guard let (id, reporters) = ground.peers.reportedBlock(at: slot) else { break }
            isUnbroken = ground.tree.hold(id, BlockTree.Sources(members: reporters)) != nil && isUnbroken
            if isUnbroken { (goal, sources.members) = (id, reporters) }
        }
        return ground.path(to: goal, sources)?.ready ?? []
    }

    private func decide(_ block: HeldBlock) {
        precondition(block.block.parent == decided.hash, "a decided block does not follow the one before")
        history.append(block)
        budget.noteDecided(bytes: block.weight)
        log.store(block)
        follow(block)
    }

    private func follow(_ block: HeldBlock) {
        ground.tree.decide(block)
        for lane in ground.lanes.indices { ground.lanes[lane].decide(block.block.cut[lane]) }
        agreement.noteDecided(block, &ground)
        decidedAt = timer.now
    }

    /// A member complains when any batch stays undecided for a timeout ◆, unless it is far behind itself or no quorum has started yet.
    private func watchLeader() {
        agreement.followWishes(ground.peers)
        let isNewView = exchange(&timedView, with: agreement.state.view) != agreement.state.view
        if isNewView { timer.noteNewView() }
        let isExcused =
            isNewView || !ground.peers.haveStarted
            || ground.peers.areAhead(of: decided.slot + (checkpoints.isFetching ? 0 : ClusterTerms.slotWindow))
        for lane in ground.lanes.indices {
            if isExcused { ground.lanes[lane].restartWait() }
            if ground.lanes[lane].waited(now: timer.now) > timer.timeout { agreement.complain() }
        }
    }
}
