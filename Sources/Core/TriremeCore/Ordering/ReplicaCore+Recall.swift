// What a start asks of the others before it acts, and what exposes a disk that has lost what it reported (PROTOCOL §9 ◆).

/// What a start has lost, as far as is known, and its exchange with the others about that.
public struct Recalling {
    /// A promise, a vote or a vow may be lost: this replica is forgetful until the others readmit it, whatever snapshot it installs.
    public internal(set) var mayHaveLostVows: Bool
    /// What damage to the log leaves open (ReplicaCore+Loss.swift).
    var gaps = LogGaps()
    /// Whether enough of the others have said that they remember nothing which is lost here, so that this start may speak.
    public internal(set) var isProven = false
    public internal(set) var exposure: Exposure?
    /// The directory was copied. That stays so until every acceptor has answered without exposing it, or until it is readmitted.
    public internal(set) var isInDoubt: Bool

    /// Who has answered, this replica included.
    var answered = MemberSet()
    /// The highest promise in the answers. It becomes this replica's own before it acts: an answer of an earlier start to a
    /// prepare may still be under way to whoever promised it.
    var adopted = Ballot.none
    var startedAt: UInt64?
    var dueAt: UInt64 = 0
    /// What the log held when it was opened, whatever became of payloads since.
    var promise = Ballot.none
    var durable = InlineArray<16, Position>(repeating: .empty)

    init(isForgetful: Bool, isInDoubt: Bool) { (mayHaveLostVows, self.isInDoubt) = (isForgetful, isInDoubt) }
}

/// Why a replica stops to act as an acceptor, for its operator.
public struct Exposure: Equatable, Sendable {
    public var sentence: Sentence
    /// Set where this start's generation is not above all earlier ones: nothing of it may be said.
    public var usedGeneration: Generation?
}

extension ReplicaCore {
    /// A forgetful replica promises, votes, vows and echoes nothing (PROTOCOL §9 ◆).
    public var isForgetful: Bool { recalling.mayHaveLostVows || snapshot.isLost }
    /// Whether it may cast votes; for promises and echoes see ``mayPromise``. One that becomes whole again by a snapshot adopts the
    /// promises of those who answered first.
    public var mayVote: Bool { membership.isAcceptor && isSound }
    /// Whether a `Q2` of this epoch has said that it remembers nothing which is lost here ◆, and this replica has entered the epoch.
    private var isSound: Bool {
        recalling.isProven && !isForgetful && readmission.step != .whole && isInEpoch && !hasToAdopt
            && membership.quorums.isClassic(recalling.answered)
    }
    /// Whether it may answer a member that asks to be readmitted. A learner is asked too, since it counts votes ◆. It has no votes to
    /// forget, and the epoch that would make it whole may need the asker.
    var mayAnswerForHeard: Bool {
        membership.isAcceptor ? mayPromise : recalling.isProven && membership.isLatest
    }
    /// Promises of a later epoch are adopted with that.
    private var hasToAdopt: Bool {
        membership.isAcceptor && recalling.adopted > acceptor.promise && recalling.adopted.epoch <= epoch
    }
    /// Whether it may promise, stand and echo: a `Q1` has said that it remembers nothing which is lost here.
    var mayPromise: Bool { mayVote && membership.quorums.isPhase1(recalling.answered) }

    /// Whether its statuses confirm those of the others. A learner's count in no quorum, and show that it could be promoted.
    var mayEcho: Bool { membership.isAcceptor ? mayPromise : isSound }
    var usedGeneration: Generation? { recalling.exposure?.usedGeneration }

    mutating func beginRecall() {
        recalling.answered.insert(me)
        recalling.promise = acceptor.promise
        for lane in 0..<width { recalling.durable[lane] = lanes.durable(ReplicaID(lane)) }
    }

    /// See ``Fact/joins(as:)``.
    mutating func join(as joined: Generation) {
        precondition(recalling.startedAt == nil && joined > generation, "a replica joins after it has spoken")
        (generation, recalling.mayHaveLostVows) = (joined, true)
    }

    /// How far the log reached in a lane when it was opened.
    public func reached(_ lane: Int) -> Position { recalling.durable[lane] }

    /// Whether it catches up, and may not send a status yet. It goes on asking then, or nobody would tell it that it was removed meanwhile.
    var isUnheard: Bool { !recalling.isProven && !membership.isLatest }

    /// Whether no member has answered its start for long. It may have been removed, and know none of the present members.
    public var isUnanswered: Bool {
        !recalling.isProven && recalling.answered.count == 1
            && now - (recalling.startedAt ?? now) > timing.unansweredNanoseconds
    }

    /// The acceptors whose answers a copied directory still needs ◆. Any one of them may be the only one that has seen what the copy lacks.
    public var awaitedByCopy: MemberSet {
        guard recalling.isInDoubt, !recalling.mayHaveLostVows else { return MemberSet() }
        return epochs.newest.shape(founders: founders).acceptors.intersection(membership.others)
            .subtracting(recalling.answered)
    }

    /// How far this replica has seen the others. Its next start recovers that.
    public var sightings: Sightings {
        var sightings = Sightings()
        for member in membership.others {
            let peer = peers + member.index
            sightings.members[member.index] = Sighting(peer.pointee.told(members: width), lane: peer.pointee.movedLane)
        }
        return sightings
    }

    /// Before `status` replaces the member's last one. A first status is compared with this replica's log, since all its lanes are news.
    @inline(__always)
    func noteMovedLane(_ peer: UnsafeMutablePointer<Peer>, _ status: UnsafePointer<StatusMessage>) {
        let last = UnsafePointer(peer.pointer(to: \.status)!)
        let isFirst: Bool = last.pointee.number.generation == .zero
        for lane in 0..<width where status.durable(lane) > (isFirst ? reached(lane) : last.durable(lane)) {
            peer.pointee.movedLane = ReplicaID(lane)
        }
    }

    /// Asks those that have not answered, and acts once enough have: all, or after a while a `Q2`.
    mutating func recall(into effects: inout Effects) {
        let startedAt = recalling.startedAt ?? now
        recalling.startedAt = startedAt
        if !recalling.isProven { askSuccessors() }
        // It may be an old copy, from before its cluster grew. Other members then call it ◆.
        if membership.isAlone, now - startedAt < timing.listenNanoseconds, !recalling.isProven {
            recalling.dueAt = startedAt + timing.listenNanoseconds
            return
        }
        let isComplete = recalling.answered == membership.all
        let wait = max(timing.recallNanoseconds, membership.acceptors.count == 1 ? timing.listenNanoseconds : 0)
        if !recalling.isProven, usedGeneration == nil, fatal == nil,
            membership.quorums.isClassic(recalling.answered), membership.isLatest || recalling.answered.count > 1,
            isComplete || now - startedAt >= wait, awaitedByCopy.isEmpty, isForgetful || adoptPromise(into: &effects)
        {
            recalling.isProven = true
            if !recalling.mayHaveLostVows { recalling.isInDoubt = false }
            statusDue(in: 0)
        }
        if recalling.isProven, !isForgetful, hasToAdopt { _ = adoptPromise(into: &effects) }
        guard !isComplete || isUnheard, now >= recalling.dueAt else { return }
        for member in membership.others where isComplete || !recalling.answered.contains(member) {
            effects.add(
                .immediate(
                    .recall(Recall(generation: generation, epoch: epoch)), .one(member)))
        }
        // Nothing is measured before the first status. A question that is repeated too early costs one small datagram.
        recalling.dueAt =
            now
            + (recalling.isProven || isComplete ? random.about(64 * timing.retryNanoseconds) : timing.retryNanoseconds)
    }

    /// A process that thaws beside its successor remembers nothing of what this replica told that one. So its answer does not count ◆.
    private mutating func askSuccessors() {
        for member in membership.all
        where peers[member.index].answeredAs > .zero && peers[member.index].answeredAs < peers[member.index].startedAs {
            recalling.answered.remove(member)
        }
    }

    private mutating func adoptPromise(into effects: inout Effects) -> Bool {
        guard hasToAdopt else { return true }
        guard logHasRoom else { return false }
        saw(recalling.adopted)
        makePromise(recalling.adopted, into: &effects)
        return true
    }

    /// Another member has started. From here on nothing of its earlier starts is taken, so the answer stays true.
    mutating func received(_ recall: Recall, from: ReplicaID, into effects: inout Effects) {
        peers[from.index].learn(start: recall.generation, members: width)
        if recall.epoch < epoch, epochs.current.shape != nil { effects.add(.immediate(.members, .one(from))) }
        effects.add(.immediate(.memory(of: from, asked: recall.generation), .one(from)))
        tellClock(to: .one(from), into: &effects)
    }

    public func encodeMemory(of member: ReplicaID, asked: Generation, into w: inout WireWriter) {
        let peer = peers + member.index
        var memory = peer.pointee.memory
        // A sighting may come from the asking incarnation itself, which compares these with its log as it was opened.
        if memory.generation == asked, asked > .zero {
            (memory.promise, memory.durable) = (.none, InlineArray(repeating: .empty))
        }
        if peer.pointee.isStatusCurrent, peer.pointee.startedAs != asked {
            memory.join(peer.pointee.status, members: width)
        }
        let toldBy = memory.generation
        memory.asker = member
        memory.asked = asked
        memory.epoch = epoch
        memory.generation = max(
            memory.generation, peer.pointee.status.number.generation, lanes.received(member).generation)
        // The question itself has raised it to `asked` at least, which says nothing of others.
        if peer.pointee.startedAs > asked { memory.generation = max(memory.generation, peer.pointee.startedAs) }
        memory.votes.join(peer.pointee.votes)
        memory.sendersPromise = acceptor.promiseIndex <= durable ? acceptor.promise : .none
        memory.starts = latestStarts
        memory.hasForgotten = peer.pointee.readmittedAs < peer.pointee.lostAs && peer.pointee.lostAs != asked
        if toldBy > .zero, toldBy < asked { memory.starts[member.index] = toldBy }
        memory.encode(into: &w, members: founders)
    }

    /// What a member remembers: less than this replica has, or it has lost something.
    mutating func receivedMemory(_ body: UnsafeRawBufferPointer, from: ReplicaID) {
        guard let memory = Memory.decode(body, members: founders), memory.asker == me, memory.asked == generation,
            !recalling.answered.contains(from)
        else { return }
        guard !isOutgrown(by: memory.epoch) else { return }
        // An equal one is a used one as long as this start has sent neither a status nor a batch.
        if memory.generation > generation || (memory.generation == generation && !recalling.isProven) {
            return giveWay(to: memory.generation, knownBy: from)
        }
        learn(memory.starts)
        let answerer = memory.starts[from.index]
        guard answerer == .zero || isLatest(answerer, of: from) else { return }
        // A member of release 0.9.0 that has yet to learn the cluster version cannot say whether it heard this before the last readmission. It is asked again.
        let isVague = answerer == .zero && readmittedAs > .zero
        guard !isVague || recalling.mayHaveLostVows || lost(memory) == nil else { return }
        peers[from.index].answeredAs = answerer
        recalling.answered.insert(from)
        recalling.adopted = max(recalling.adopted, memory.sendersPromise)
        if let lost = lost(memory) {
            expose(
                "replica \(from) remembers \(lost): this replica's disk has lost durable data, so this replica's votes do not count from "
                    + "now on; \(Advice.forgottenMember)")
        }
    }
    /// What others remember and this replica has not (PROTOCOL §9 ◆). Only what is reported when it is durable counts.
    public func lost(_ answer: Memory) -> String? {
        var memory = answer
        // A member in an earlier epoch does not know that an entry let this one begin again. It may still hold votes of this epoch ◆.
        if memory.epoch < epoch, epochs.current.seats[me.index].since > .zero { memory.keepOnly(from: epoch) }
        // The member may have missed the readmission that followed.
        let readmittedAs = max(readmittedAs, epochs.current.seats[me.index].since)
        let isSettled = readmittedAs > .zero && memory.toldBy <= readmittedAs
        if memory.namesTeller, memory.toldBy < self.readmittedAs { memory.keepOnly(from: .max) }
        if memory.hasForgotten, !isSettled, !recalling.mayHaveLostVows {
            return
                "that an earlier incarnation of it had lost what it reported, and was non-voting; its superblock does not say so"
        }
        if memory.promise > recalling.promise {
            return "that it promised \(memory.promise); its log knows of \(recalling.promise)"
        }
        // Whoever stands makes its own promise durable first, so it has lost a ballot of its own that others promised.
        if memory.sendersPromise.owner == me, memory.sendersPromise.epoch >= epoch,
            memory.sendersPromise > (recalling.isProven ? acceptor.promise : recalling.promise)
        {
            return "the ballot \(memory.sendersPromise) that it took; its log knows of \(recalling.promise)"
        }
        let vote = memory.votes
        if !vote.isEmpty, vote.ballot.epoch >= epoch, vote.last > max(snapshot.slot, learner.commitIndex) {
            let kept = acceptor.votes[vote.last]
            guard kept.slot > vote.last || (kept.slot == vote.last && kept.ballot >= vote.ballot) else {
                return "its vote for slot \(vote.last) in ballot \(vote.ballot), which its log has not"
            }
        }
        if memory.marks.ballot.epoch >= epoch, let slot = lostMark(memory.marks) {
            return "what it voted or vowed for slot \(slot) in ballot \(memory.marks.ballot), which its log has not"
        }
        for lane in 0..<Limits.members where recalling.durable[lane] < memory.durable[lane] {
            return
                "lane \(lane) to be durable here to \(memory.durable[lane]); its log reaches to \(recalling.durable[lane])"
        }
        return nil
    }

    // MARK: Incarnations

    /// The latest incarnation of a member that this replica knows of.
    func latestStart(of member: ReplicaID) -> Generation { member == me ? generation : peers[member.index].startedAs }

    var latestStarts: LatestStarts {
        var starts = LatestStarts()
        for member in membership.named { starts[member.index] = latestStart(of: member) }
        return starts
    }
    mutating func learn(_ starts: @_addressable LatestStarts) {
        for member in MemberSet.first(Limits.members) where member != me {
            peers[member.index].learn(start: starts[member.index], members: width)
        }
    }

    /// Whether a message that names `start` as its sender's incarnation counts ◆. Release 0.9.0 names zero until it has learnt the cluster version.
    func isLatest(_ start: Generation, of member: ReplicaID) -> Bool {
        start > .zero && start >= peers[member.index].startedAs
    }

    /// Whether `start`, which a member knows as this replica's latest incarnation, is later than this one. Then this one ends ◆.
    @inline(__always)
    mutating func isSuperseded(by start: Generation, _ member: ReplicaID) -> Bool {
        guard start > generation else { return false }
        giveWay(to: start, knownBy: member)
        return true
    }
    /// The same where a decided cut has batches of a later incarnation. Execution passes this one's lane, so it must not seal again.
    @inline(__always)
    mutating func compareOwnLane() {
        let ordered = learner.committed[me.index].generation
        if ordered > generation { giveWay(to: ordered, knownBy: nil) }
    }
    /// From here on this incarnation says nothing.
    private mutating func giveWay(to start: Generation, knownBy member: ReplicaID?) {
        recalling.isProven = false
        if start.epoch > generation.epoch { return wasReplaced() }
        expose(
            used: start,
            "\(member.map { "replica \($0)" } ?? "the cluster") has seen a later start of this replica (generation \(start)), so its "
                + "data directory is an old copy. Start it again: its votes then do not count, and \(Advice.forgottenMember)"
        )
    }

    /// Something that was reported is lost: from now on it only observes.
    private mutating func expose(used: Generation? = nil, _ sentence: Sentence) {
        // Who observes already learns nothing by it, unless its number was used.
        guard used == nil ? !recalling.mayHaveLostVows : usedGeneration == nil else { return }
        recalling.exposure = Exposure(sentence: sentence, usedGeneration: used)
        recalling.mayHaveLostVows = true
        becomeFollower()
        endSuspicion()
        statusDue(in: 0)
    }
}
