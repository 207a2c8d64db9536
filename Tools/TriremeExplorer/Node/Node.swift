// One replica of an exploration: the production core, and around it what an engine is to it: a log that loses what is not durable,
// and the gate for what must be durable first.
import TriremeCore
import TriremeSimulator

/// A message that waits for the log.
struct Gated: Equatable {
    /// Records of the log that must be durable.
    var index: LogIndex
    var message: BindingMessage
    var destination: Destination
}

/// Holds one state at a time, and goes from it to the next by one ``Choice``. Its state can be written down and taken back
/// (Node+State.swift). Clocks stand still, so that a turn is a function of state and choice.
final class Node {
    let id: ReplicaID
    let bounds: Bounds
    let vocabulary: Vocabulary
    /// `nil` for a founder's machine, and where no machine has joined yet.
    let file: JoinFile?
    @exclusivity(unchecked) var core: ReplicaCore
    @exclusivity(unchecked) var effects = Effects()

    /// What was appended, as numbers of records; durable up to `durable`.
    var log: [UInt16] = []
    var durable = 0
    var retention: Retention = Retention()
    /// Votes and vows that were on the disk before that was lost: those that may still count, and those that a readmission has made void.
    var lost: [UInt16] = []
    var void: [UInt16] = []
    var hasLostDisk = false
    /// See ``Facts/frozenCountsThrough``; `.max` until this process is readmitted in the frozen one's place.
    var frozenCountsThrough: UInt64 = 0
    /// What the superblock says: whether something is forgotten, the snapshot, and the epoch of this machine's generations.
    var isForgetful = false
    var snapshotSlot: UInt64 = 0
    var snapshotEntry: UInt16 = 0
    var joinedAs: UInt32 = 1
    /// Whether a crash may still come. If not, what is durable is a set.
    var keepsOrder: Bool
    var gate: [Gated] = []
    /// Starts so far: the present generation.
    var starts: UInt32 = 0
    /// Batches sealed in the present generation.
    var sealed: UInt64 = 0
    var reader = Reader()
    /// Only in a replay that writes its steps for the check against the specification.
    var pathSteps: PathSteps?
    var steps: ProcessSteps?
    /// Its number in those steps, which rises with each empty disk of the member.
    var disk: Int = 1

    /// What the last choice brought about.
    var sent: [MessageID] = []
    var finding: String?
    /// What was appended by the last choice, for whoever tells the story.
    var appended: [UInt16] = []

    /// Where states are written.
    let page: UnsafeMutableBufferPointer<UInt8>
    /// The core as it is before it has read anything.
    private var blank: [UInt8] = []

    init(_ id: ReplicaID, _ bounds: Bounds, _ vocabulary: Vocabulary, file: JoinFile? = nil) {
        self.id = id
        self.file = file
        self.bounds = bounds
        self.vocabulary = vocabulary
        keepsOrder = bounds.budget.restarts > 0
        core = ReplicaCore(bounds.configuration(id, file: file), seed: 0, windowSlots: bounds.windowSlots)
        page = .allocate(capacity: 1 << 16)
        var walk = StateWalk(writingInto: page)
        core.walk(&walk)
        blank = Array(page[..<walk.count])
        start()
    }
    deinit { page.deallocate() }

    private var next: ReplicaID { ReplicaID((id.index + 1) % bounds.members) }
    var generation: Generation { Generation(epoch: joinedAs, counter: starts) }
    var snapshotCut: Cut {
        let entry = vocabulary.entries[Int(snapshotEntry)]
        return entry.kind == .cut ? entry.cut : Cut()
    }
    /// It has ended, because its member was removed or another machine has its place.
    var isReplaced: Bool {
        [.memberReplaced, .memberRemoved, .otherKind].contains(core.fatal?.cause)
    }
    /// No machine has had this number yet.
    var isAbsent: Bool { file == nil && id.index >= bounds.founders }
    var isWitness: Bool { file?.isWitness ?? false }
    /// The epoch of its cluster file.
    var joinedIn: UInt32 { file?.listed.epoch ?? 1 }
    func record(_ place: Int) -> Record { vocabulary.records[Int(log[place])] }
    var durableRecords: some Sequence<Record> { log[..<durable].lazy.map { self.vocabulary.records[Int($0)] } }

    /// Goes on from what is durable (PROTOCOL §9), under a new generation.
    func start() {
        log.removeSubrange(durable...)
        retention.boundary = retention.first
        gate = []
        sealed = 0
        reader = Reader()
        starts += 1
        effects.removeAll()
        blank.withUnsafeBufferPointer {
            var walk = StateWalk(reading: $0)
            core.walk(&walk)
        }
        if snapshotSlot > 0 { core.recover(snapshotSlot: snapshotSlot, cut: snapshotCut) }
        core.recover(.versions(.base))
        for place in log.indices.dropFirst(retention.first) {
            switch record(place) {
            case .batch(let batch): _ = core.recover(batch)
            case .item(let item): core.recover(item)
            }
        }
        if isForgetful { core.becomeForgetful() }
        core.note(.mayAskForReadmission(hasLostDisk))
        core.finishRecovery(generation: generation)
        pathSteps?.noteStart(of: self)
    }

    /// What may still count once this disk is gone.
    private var countingVotes: [UInt16] {
        Set(lost + log[..<durable].filter { vocabulary.records[Int($0)].votedSlot != nil }).sorted()
    }
    private func loseDisk() {
        lost = countingVotes
        startEmpty()
    }
    /// The machine that joins under this node's number, before its first start.
    ///
    /// - Parameter goesOn: whether this process stays as a frozen one. If not, the next machine answers for its votes.
    func successor(file: JoinFile, since: Generation, goesOn: Bool) -> Node {
        let next = Node(id, bounds, vocabulary, file: file)
        next.pathSteps = pathSteps
        next.joinedAs = max(joinedAs, since.epoch) + 1
        next.frozenCountsThrough = goesOn ? .max : frozenCountsThrough
        if !goesOn { (next.lost, next.void) = (countingVotes, void) }
        return next
    }
    /// This node becomes the machine that joins. Whoever runs it has kept a copy of the process that froze.
    private func join() {
        (lost, void) = ([], [])
        frozenCountsThrough = .max
        // Above what any number of evictions names.
        joinedAs += 4
        startEmpty()
    }
    private func startEmpty() {
        (log, durable, snapshotSlot, snapshotEntry) = ([], 0, 0, 0)
        retention = Retention()
        (isForgetful, hasLostDisk) = (true, true)
        pathSteps?.noteEmptyDisk(of: self)
        start()
    }

    /// Takes one choice: afterwards the state is the next one, and ``sent`` and ``finding`` say what came of it.
    func take(_ choice: Choice) {
        sent.removeAll(keepingCapacity: true)
        appended.removeAll(keepingCapacity: true)
        finding = nil
        core.advanceClock(now: core.now, wallClock: wallClock)
        let (told, members) = (whatIsTold, core.membership.all)
        switch choice {
        case .deliver(let message): receive(vocabulary.messages[Int(message)])
        case .durable: advance()
        case .crash:
            let promised = durablePromise
            start()
            checkRestart(promised)
        case .loss: loseDisk()
        case .freeze: join()
        case .join: startEmpty()
        case .heartbeat: reader.echoes = true
        case .change(let change):
            let shape = core.epochs.current.shape(founders: bounds.founders)
            guard let request = change.request(in: shape, quorums: core.membership.quorums) else { break }
            step(.reshape(request))
            carryOut()
        case .snapshot: takeSnapshot()
        case .eviction:
            step(.change(SeatChange(next)))
            carryOut()
        case .replacement:
            // One that has forgotten nothing moves, so that a new epoch begins all the same.
            let hasForgotten = core.status(of: next).pointee.flags.contains(.hasForgotten)
            let address = hasForgotten ? 0 : core.epochs.current.epoch
            step(.change(SeatChange(next, address: IPAddress(v4: address), keepsData: !hasForgotten)))
            carryOut()
        case .candidacy:
            core.takeBallot(into: &effects)
            carryOutOwnStep()
        case .batch: seal()
        // The replay has admitted it, since only the replay knows what is decided elsewhere.
        case .read: break
        case .note: pass(Bounds.timing.decidedNoteNanoseconds)
        case .patience: pass(Bounds.timing.recallNanoseconds)
        case .carry: carryForward()
        case .release: releaseRecords()
        case .wait:
            step(.tick(now: core.now + Bounds.timing.stuckNanoseconds / 8, wallClock: wallClock))
            carryOut()
        case .forgetOrder:
            keepsOrder = false
            settle()
        }
        finishTurn(told)
        // The core has cleared the times of members that have left. A saved state would bring other ones back.
        if bounds.hasChanges, choice.restarts || core.membership.all != members { reload() }
    }

    /// Whether a choice is open to this replica, as far as its own state says; messages and bounds are the explorer's.
    func allows(_ choice: Choice) -> Bool {
        guard !isAbsent else { return choice == .join }
        guard !isReplaced else { return choice.restarts || choice == .forgetOrder }
        return switch choice {
        case .durable: durable < log.count
        case .batch: core.recalling.isProven && !isWitness
        case .read: bounds.hasReads && !isWitness
        case .change, .join, .heartbeat: bounds.hasChanges
        case .snapshot: !isWitness && core.executor.slot > snapshotSlot
        // Without a crash to come, only a readmission waits for notes.
        case .note: (keepsOrder || isForgetful) && core.learner.commitIndex > core.learner.noted
        case .patience: !core.recalling.isProven
        case .carry: mayShortenLog
        case .release: mayShortenLog && retention.boundary > retention.first
        case .wait: bounds.isLate
        // Two that have forgotten at once cannot tell each other anything: that is for the operator.
        case .loss: core.recalling.isProven && !isForgetful
        case .deliver, .crash, .freeze, .candidacy, .replacement, .eviction, .forgetOrder: true
        }
    }
}
