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
    @exclusivity(unchecked) private var roundTrips: RoundTrips
    @exclusivity(unchecked) private var window: SendWindow
    @exclusivity(unchecked) private var reports: Reports
    @exclusivity(unchecked) private var historyFetch: HistoryFetch
    @exclusivity(unchecked) private var laneWatch: LaneWatch
    @exclusivity(unchecked) private var catchUpWatch: CatchUpWatch
    /// This member's newest batch, or the start of its generation.
    private var sealed: LanePosition = LanePosition()
    private var timedView: UInt64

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
            tree: BlockTree(root: HeldBlock(block, id: block.id(signer.keys)), signer),
            lanes: block.cut.map(Lane.init),
            peers: Peers(signer.terms, me: settings.me), wallClock: wallClock)
        agreement = Agreement(state, settings, signer)
        checkpoints = Checkpoints(snapshot, me: settings.me, signer)
        (timer, voice, budget) = (ViewTimer(settings), Voice(settings, signer), DonorBudget(settings, signer.terms))
        (roundTrips, reports, historyFetch) = (
            RoundTrips(signer.terms), Reports(signer.terms), HistoryFetch(signer.terms)
        )
        window = SendWindow(settings, signer.terms)
        (laneWatch, catchUpWatch) = (LaneWatch(me: settings.me), CatchUpWatch(settings))
        log.add(.append(.sharedTypes(settings.sharedTypes)))
        beginGeneration(hasLostVotes: hasLostVotes)
        follow(ground.tree.root)
        for block in contents.chain(from: ground.tree.root, to: state.decided) { decide(block) }
        for case let goal? in [state.lock?.claim.block, state.tip] {
            for block in contents.chain(from: ground.tree.root, to: goal) {
                ground.add(block)
                awaitBatches(of: block)
            }
        }
        for lie in contents.lies { ground.peers.note(lie) }
    }

    private var me: Int { settings.me }
    package var terms: ClusterTerms { signer.terms }
    private var decided: BlockID { ground.tree.root.id }
    /// Beyond this the member neither prepares new blocks nor learns, until a snapshot is stable or its disk has caught up. That bounds its log and its memory ◆.
    private var hasRoom: Bool {
        history.loggedBytes <= 3 * terms.snapshotIntervalBytes && log.waitingBytes <= terms.snapshotIntervalBytes
    }

    // MARK: What the host takes

    package func takeMessages() -> [Outgoing] { voice.takeMessages() }
    package func takeLogWork() -> [LogWork] { log.takeWork() }
    package func nextExecutionStep() -> ExecutionStep? {
        checkpoints.nextStep(history, durableSlot: durableSlot)
    }
    /// A start executes through this slot without the other members.
    package var durableSlot: UInt64 { log.durable?.decided.slot ?? 0 }
    /// The host writes it to its disk, and then calls ``noteSnapshotStored()``.
    package func takeSnapshotToStore() -> Snapshot? { checkpoints.takeSnapshotToStore() }
    /// How long the host may wait for the next call of ``advance(now:wallClock:)``.
    package var idleTime: UInt64 {
        min(max(min(voice.heartbeatAt, ground.tree.dueAt), timer.now) - timer.now, settings.heartbeat)
    }
    package var isStateSound: Bool { checkpoints.isStateSound }
    package var storedSnapshot: Snapshot { checkpoints.stored }
    /// From that snapshot to this member's lock.
    package var logTail: LogTail? {
        guard let lock = agreement.state.lock else { return nil }
        let blocks = history.blocks + (ground.path(to: lock.claim.block)?.ready ?? [])
        return LogTail(blocks, after: storedSnapshot.slot, lock: lock)
    }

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
        checkpoints.noteStored()
        let block = checkpoints.stored.checkpoint.block
        history.noteSnapshot(at: block.slot, keeping: terms.snapshotIntervalBytes + terms.blockBytes)
        if block.slot > decided.slot { follow(HeldBlock(block, id: block.id(signer.keys))) }
        rewriteLog()
    }

    /// Appends all that the member needs again, so that the log can drop the rest. The host also calls it when its log has grown.
    package func rewriteLog() {
        log.add(.beginRewrite)
        log.add(.append(.sharedTypes(settings.sharedTypes)))
        for block in history.blocks where block.id.slot > checkpoints.stored.slot { log.store(block) }
        for lie in ground.peers.lies { log.add(.append(.lie(lie))) }
        log.store(agreement.state, after: agreement.votedBlocks(&ground))
        log.add(.endRewrite)
    }

    /// - Parameter forDecision: also where only the decided slot is new. The host asks for that before it stops.
    package func storeState(forDecision: Bool) {
        let voted = agreement.votedBlocks(&ground)
        for block in voted { awaitBatches(of: block) }
        if log.isDue(agreement.state, forDecision: forDecision) { log.store(agreement.state, after: voted) }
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
        log.durable?.generation == sealed.mark.generation
            && undecidedOwnBatches < window.batches(isDistant: timer.roundTrip > settings.heartbeat)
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

    /// - Parameter queued: so many large messages for that member are still on their way.
    package func receive(_ message: Message, from member: Int, queued: Int = 0) {
        precondition(member != me && (0..<terms.members).contains(member), "the host names the sender")
        if !isMuted(member), !take(message, from: member, queued: queued) { noteInvalid(from: member) }
    }

    /// Returns false for what no honest member sends.
    private func take(_ message: Message, from member: Int, queued: Int) -> Bool {
        switch message {
        case .status(let status): return take(status, from: member, queued: queued)
        case .batch(let batch): return take(batch, from: member)
        case .propose(let view, let block):
            guard block.cut.count == terms.members else { return false }
            let held = HeldBlock(block, id: block.id(signer.keys))
            if agreement.note(proposal: held.id, view: view, from: member) || ground.tree.wants(held.id) {
                ground.add(held)
            }
            if block.slot > decided.slot + ClusterTerms.prepareWindow {
                ground.tree.backlog.add(block, id: held.id, from: member)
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
        case .fetchPieces, .fetchFewPieces, .fetchHistory: budget.note(request: message, of: member)
        case .piece(let piece): return checkpoints.note(piece, from: member)
        case .lie(let lie): return (0..<terms.members).contains(lie.member) && note(lie)
        case .ping(let time): voice.send(.pong(time), to: [member])
        case .pong(let time): roundTrips.note(pong: time, from: member, now: timer.now)
        case .decided(let first, let hashes):
            reports.note(hashes, from: first, of: member)
            historyFetch.note(count: hashes.count, from: first, of: member)
        case .history(let blocks, let batches): return take(blocks, batches, from: member)
        }
        return true
    }

    private func take(_ blocks: [Block], _ batches: [SignedBatch], from member: Int) -> Bool {
        guard blocks.allSatisfy({ $0.cut.count == terms.members }), batches.allSatisfy(isWellFormed) else {
            return false
        }
        let bytes = batches.reduce(blocks.count * HeldBlock.overheadBytes) {
            $0 + $1.payload.count + Batch.overheadBytes
        }
        let isVouched = reports.block(at: decided.slot + 1) != nil
        guard historyFetch.take(bytes: bytes, from: member, isVouched: isVouched, now: timer.now) else { return true }
        for block in blocks where block.slot > decided.slot {
            ground.tree.backlog.add(block, id: block.id(signer.keys), from: member)
        }
        for signed in batches where signed.mark > ground.lanes[signed.member].decided.mark {
            ground.tree.backlog.add(Batch(signed, signer.keys), isChecked: false, from: member)
        }
        return true
    }

    private func isWellFormed(_ signed: SignedBatch) -> Bool {
        (0..<terms.members).contains(signed.member) && signed.payload.count <= terms.batchBytes
            && signed.mark.generation > 0 && signed.mark.sequence > 0
    }

    private func block(_ id: BlockID) -> HeldBlock? {
        history[id.slot].flatMap { $0.id == id ? $0 : nil } ?? ground.tree[id]
    }

    private func take(_ status: Status, from member: Int, queued: Int) -> Bool {
        guard status.held.count == terms.members, status.reported.count <= Status.reportedSlots,
            status.heldSnapshots.count <= 3, status.prepare.map({ $0.claim.kind == .prepare }) != false,
            status.checkpoint.map({ checkpoints.note($0, of: member) }) != false
        else { return false }
        ground.peers.note(status, of: member, now: timer.now, wallClock: ground.wallClock)
        window.note(queued: queued, for: member)
        reports.note(status.reported, from: status.reportedFrom, of: member)
        if let prepare = status.prepare {
            // A leader's prepare repeats its proposal.
            _ = agreement.note(proposal: prepare.claim.block, view: prepare.claim.round, from: member)
            if let earlier = agreement.note(prepare: prepare, of: member), !note(Lie(of: member, earlier, prepare)) {
                return false
            }
        }
        if ground.peers.takeTurnToHelp(member, now: timer.now, retry: timer.retry) {
            help(member, status, queued: queued)
        }
        return true
    }

    /// Only its origin can sign a batch ◆, so no leader can forge a command.
    private func take(_ signed: SignedBatch, from sender: Int) -> Bool {
        let (member, mark) = (signed.member, signed.mark)
        guard isWellFormed(signed) else { return false }
        let known =
            mark > ground.lanes[member].decided.mark ? ground.lanes[member][mark] : history.batch(mark, of: member)
        let mayProveFork =
            known != nil && known?.signed.signature != signed.signature && ground.peers.lie(of: member) == nil
        // The own lane has only what this start has sealed.
        let isTaken = member != me && ground.lanes[member].hasRoom(for: signed)
        let isEarly = !isTaken && member == sender && known == nil && mark > ground.lanes[member].tip.mark
        guard isTaken || isEarly || mayProveFork || ground.tree.wants(mark, of: member) else { return true }
        let batch = Batch(signed, signer.keys)
        guard signer.isValid(batch.claim, by: member) else { return false }
        if let known, known.position != batch.position { _ = note(Lie(of: member, known.claim, batch.claim)) }
        if member == sender, isTaken || isEarly { ground.peers.noteOwnBatch(of: member, now: timer.now) }
        if isTaken, batch.isAdmitted(by: settings) {
            ground.lanes[member].add(batch, from: sender)
        }
        if isEarly { ground.tree.backlog.add(batch, isChecked: true, from: sender) }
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
    private func help(_ member: Int, _ status: Status, queued: Int) {
        passBatches(to: member, status, queued: queued)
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

    /// Passing a batch on gives every honest member a reason to complain of a leader that censors it ◆.
    private func passBatches(to member: Int, _ status: Status, queued: Int) {
        let wait = timer.retry + timer.spread
        guard ground.peers.passedBatchesAt(member).map({ timer.now - $0 >= wait }) != false else { return }
        // What the member lacks of the own lane may be in that queue.
        for lane in ground.lanes.indices where lane != member && queued < (lane == me ? 1 : ClusterTerms.laneWindow) {
            guard ground.lanes[lane].waited(now: timer.now) >= wait else { continue }
            for batch in ground.lanes[lane].awaitedBatches(after: status.held[lane]) {
                voice.send(.batch(batch.signed), to: [member])
                ground.peers.notePassedBatches(to: member, now: timer.now)
            }
        }
    }

    // MARK: A step

    /// - Parameter now: of a clock that never goes back.
    package func advance(now: UInt64, wallClock: UInt64) {
        timer.advance(to: now)
        budget.advance(to: timer.now)
        roundTrips.advance(to: timer.now, ground.peers) { voice.send(.ping(timer.now), to: [$0]) }
        timer.roundTrip = roundTrips.toQuorum
        (ground.wallClock, ground.spread) = (wallClock, timer.spread)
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
        for member in agreement.takeOffenders() + exchange(&ground.tree.backlog.offenders, with: []) {
            noteInvalid(from: member)
        }
        catchUp()
        answerRequests()
        storeState(forDecision: checkpoints.isDue || timer.now - catchUpWatch.decidedAt >= settings.heartbeat)
        requestGaps()
        voice.sendStatus(
            now: timer.now, heartbeat: timer.heartbeat, decided: decided.slot, checkpoints, ground, history)
    }

    /// A member waits for all that it has voted for, also from its log or its backlog. Else the only one that has seen the decision would complain alone.
    private func awaitBatches(of block: HeldBlock) {
        for lane in ground.lanes.indices where lane != me && block.block.cut[lane].mark > ground.lanes[lane].tip.mark {
            for batch in block.gathered[lane].reversed() where batch.isAdmitted(by: settings) {
                ground.lanes[lane].add(batch, from: me)
            }
        }
    }

    private func catchUp() {
        let needsHistory = hasRoom && !checkpoints.isFetching && ground.peers.areAhead(of: decided.slot)
        historyFetch.request(
            after: decided.slot, from: needsHistory ? ground.peers.farAhead(of: decided.slot) : [], reports, timer
        ) {
            voice.send($0, to: [$1])
        }
        let isStalled = catchUpWatch.isStalled(at: decided.slot, ground.peers, timer) {
            hasRoom && (historyFetch.isPromising(timer) || ground.peers.report(slot: decided.slot + 1))
        }
        checkpoints.review(decidedSlot: decided.slot, isStalled: isStalled, ground.peers)
        if let (request, donor) = checkpoints.request(now: timer.now, timeout: timer.timeout, ground.peers) {
            voice.send(request, to: [donor])
        }
    }

    /// One of an origin's links is always the slowest. A second copy of what waits there would only slow it further.
    private func requestGaps() {
        let isPatient = laneWatch.longestWait < timer.timeout / 2 && ground.peers.areAhead(of: decided.slot)
        let (peers, since) = (ground.peers, timer.now - min(timer.now, 2 * timer.spread))
        ground.tree.endStep(now: timer.now, retry: timer.retry) {
            isPatient && peers.isOnlyLate($0, since: since)
        } send: {
            voice.send($0, to: [$1])
        }
    }

    private func answerRequests() {
        checkpoints.dropUnwanted(ground.peers, history)
        budget.answerRequests { request, member in
            func sendPieces(of root: Hash, from first: Int, count: Int) -> Int {
                let pieces = checkpoints.pieces(of: root, from: first, count: count)
                for piece in pieces { voice.send(.piece(piece), to: [member]) }
                return pieces.count * terms.batchBytes
            }
            switch request {
            case .fetchPieces(let root, let first): return sendPieces(of: root, from: first, count: .max)
            case .fetchFewPieces(let root, let first, let count): return sendPieces(of: root, from: first, count: count)
            case .fetchHistory(let first, let bytes, let withBlocks):
                return history.sendRun(from: first, bytes: min(bytes, terms.runBytes), withBlocks: withBlocks) {
                    voice.send($0, to: [member])
                }
            default: preconditionFailure("only requests wait for the budget")
            }
        }
    }

    /// The member counts its own votes as it counts the others'.
    private func castDurableVotes() {
        guard let durable = log.durable else { return }
        let news = voice.follow(durable)
        if let prepare = news.prepare { _ = agreement.note(prepare: prepare, of: me) }
        guard let message = news.viewChange else { return }
        let leader = terms.leader(of: durable.view)
        if leader == me { _ = take(message, from: me, queued: 0) } else { voice.send(message, to: [leader]) }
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
        // A run of history is on its way to a member that is far behind.
        let delay = ground.peers.farAhead(of: decided.slot).count > terms.faults ? timer.retry : 0
        var (goal, isUnbroken, isFirst) = (decided, true, true)
        var sources = BlockTree.Sources(delay: max(delay, timer.spread), blockDelay: delay)
        for slot in decided.slot + 1...decided.slot + UInt64(Status.reportedSlots) {
            // A later block vouches for those whose reports were lost.
            guard let (id, reporters) = reports.block(at: slot) else { if isFirst { continue } else { break } }
            isUnbroken =
                ground.tree.hold(id, BlockTree.Sources(members: reporters, blockDelay: delay)) != nil && isUnbroken
            if isUnbroken { (goal, sources.members) = (id, reporters) }
            isFirst = false
        }
        return ground.path(to: goal, sources)?.ready ?? []
    }

    private func decide(_ block: HeldBlock) {
        precondition(block.block.parent == decided.hash, "a decided block does not follow the one before")
        history.append(block)
        budget.noteDecided(bytes: block.weight)
        historyFetch.noteDecided(bytes: block.weight)
        log.store(block)
        follow(block)
    }

    private func follow(_ block: HeldBlock) {
        ground.tree.decide(block)
        reports.noteDecided(block.id.slot)
        for lane in ground.lanes.indices { ground.lanes[lane].decide(block.block.cut[lane]) }
        agreement.noteDecided(block, &ground)
        catchUpWatch.noteDecided(now: timer.now)
    }

    /// A member complains when any batch stays undecided for a timeout ◆, unless it is far behind itself or no quorum has started yet.
    private func watchLeader() {
        agreement.followWishes(ground.peers)
        let isNewView = exchange(&timedView, with: agreement.state.view) != agreement.state.view
        if isNewView {
            let others = ground.peers.countVoters(since: timer.viewBeganAt)
            timer.noteNewView(hadQuorum: others + (agreement.state.isRecovering ? 0 : 1) >= terms.quorum)
        }
        let isExcused =
            isNewView || !ground.peers.haveStarted
            || ground.peers.areAhead(of: decided.slot + (checkpoints.isFetching ? 0 : ClusterTerms.slotWindow))
        laneWatch.look(at: &ground, now: timer.now, isExcused: isExcused)
        timer.note(longestWait: laneWatch.longestWait)
        if laneWatch.longestWait > timer.timeout { agreement.complain() }
    }
}
