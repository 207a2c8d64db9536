// Serves this replica's reads: it has rounds made, hands reads to the state machine, and falls back on the log (PROTOCOL §11).
// The reactor's thread.
import TriremeCore
import TriremeStateMachine

/// Counts since the start.
public struct ReadCounters: Sendable, Equatable {
    public var answered: UInt64 = 0
    public var refused: UInt64 = 0
    public var rounds: UInt64 = 0
    public var emptyBatches: UInt64 = 0
    public init() {}
}

/// A class, because the answers of other threads come back in the middle of other calls into the state machine's host.
final class Reads: AnswerSink {
    /// What the engine knows and reads depend on.
    struct Surroundings {
        /// The last slot that execution has begun, and its time.
        var slot: UInt64
        var timestamp: UInt64
        var isStateWhole: Bool
        /// Own batches that were sealed, and those that were executed or handed to other threads.
        var sealed: UInt64
        var executed: UInt64
        /// Why commands are refused, if they are.
        var refusal: CommandOutcome.Refusal?
        var hearsQuorum: Bool
    }
    /// Reads that the state machine has.
    private struct Run {
        var queue: ReadQueue?
        var numbers: Range<UInt64> = 0..<0
        var end = ReadRing.Cursor()
        var rewinds = 0
        var place = OrderPosition.none
        var begunAt: UInt64 = 0
        /// The agreed time when it began, if answers that have expired by then do not count.
        var clock: UInt64?
        var mayPostpone: Bool = false
    }
    /// Most runs in flight, and most runs that one turn begins. The limit lets receiving and voting go on meanwhile.
    private static let runsMaximum = 4
    /// So many bytes of queries take some 20 µs.
    private static let quickBytes: UInt64 = 8_192
    /// Turns come with each heartbeat, so a longer gap is a pause of this process. That does not count as waiting.
    private static let pauseNanoseconds: UInt64 = 100_000_000

    private let gateway: any Gateway
    private let queues: ReadQueues
    private let refuseAfterNanoseconds: UInt64
    @exclusivity(unchecked) var observer: (any CoreObserver)?
    @exclusivity(unchecked) private var rounds = ReadRounds()
    @exclusivity(unchecked) private var rules = ReadRules()
    @exclusivity(unchecked) private var runs = InlineArray<4, Run>(repeating: Run())
    @exclusivity(unchecked) private var firstQueue = 0
    @exclusivity(unchecked) private var firstRun = 0
    @exclusivity(unchecked) private var runCount = 0
    @exclusivity(unchecked) private var runsLeft = 0
    /// The commit index when this replica first knew what it had decided before its start.
    @exclusivity(unchecked) private var recoveredSlot: UInt64?
    @exclusivity(unchecked) private var resumedAt: UInt64 = 0
    @exclusivity(unchecked) private var waitsUntil = UInt64.max
    @exclusivity(unchecked) private var isServing = false
    /// The own batch that is to be executed after this look at the reads.
    @exclusivity(unchecked) private var nextBatch: UInt64?
    @exclusivity(unchecked) private var tally = ReadCounters()
    /// Whether ``serve(_:before:core:application:reason:)`` may have something to do.
    @exclusivity(unchecked) private(set) var isActive = false
    /// A read waits for an own batch, and none was sealed since it arrived.
    @exclusivity(unchecked) private(set) var wantsBatch = false
    /// The last round and the last own batch that had passed when a read gave up waiting for its round. Until one of the two moves, reads that
    /// need a round are refused at once.
    @exclusivity(unchecked) private var stalledAt: (round: UInt64, batch: UInt64)?
    var isStalled: Bool { stalledAt != nil }

    init(_ gateway: any Gateway, refuseAfterNanoseconds: UInt64) {
        self.gateway = gateway
        queues = gateway.readQueues ?? ReadQueues()
        self.refuseAfterNanoseconds = refuseAfterNanoseconds
        rules.hasRecovered = false
    }

    var counters: ReadCounters {
        var counters = tally
        counters.rounds = rounds.begun
        return counters
    }
    /// Asked before the reactor sleeps.
    var hasArrivals: Bool { queues.hasArrivals }
    /// Whether answering may take so long that the turn's messages should leave first.
    var hasMany: Bool { queues.all.reduce(0) { $0 + $1.waitingBytes } > Self.quickBytes }
    var expectsEchoes: Bool { isActive && rounds.awaitsEchoes && !isStalled }
    var dueAt: UInt64 { isActive ? min(rounds.dueAt, waitsUntil) : .max }

    /// Each turn.
    func noteRecovery(core: borrowing ReplicaCore, isDurable: Bool) {
        guard !core.isUnanswered else {
            rules.hasRecovered = false
            return
        }
        guard !rules.hasRecovered, !core.isForgetful, isDurable || core.recalling.isProven else { return }
        let slot = recoveredSlot ?? core.learner.commitIndex
        recoveredSlot = slot
        rules.hasRecovered = core.executor.slot >= slot
    }

    /// Notes new reads. Call it after a client's batch was taken and before that is sealed, so that the client's earlier reads precede it ◆.
    func admit(sealed: UInt64, now: UInt64) {
        if now - min(now, rules.now) > Self.pauseNanoseconds { resumedAt = now }
        rules.now = now
        guard queues.hasArrivals else { return }
        for queue in queues.all where queue.hasArrivals {
            isActive = true
            if queue.admit(round: rounds.next, batch: sealed + 1, now: now) { rounds.want(rounds.next) }
        }
    }
    /// Before the turn's status is made. Returns whether that has to ask for echoes.
    func ask(core: borrowing ReplicaCore) -> Bool {
        if isStalled, !rounds.isOpen { rounds.want(rounds.next) }
        defer { observer?.reviewed(rounds, core: core) }
        return rounds.ask(core)
    }
    /// A batch was sealed that all waiting reads precede.
    func noteSealed(isEmpty: Bool) {
        if isEmpty, wantsBatch { tally.emptyBatches += 1 }
        wantsBatch = false
    }
    /// A snapshot has executed the own batches up to this one.
    func noteSkipped(through batch: UInt64) { rules.skippedBatch = batch }

    /// Runs or refuses the reads whose time has come.
    ///
    /// - Parameters:
    ///   - batch: the own batch that is to be executed next. Reads that arrived before it was sealed run first ◆.
    ///   - reason: why nothing is decided, if that is so.
    /// - Returns: whether that batch may be executed now. If not, it waits for the threads that execute.
    func serve(
        _ surroundings: Surroundings, before batch: UInt64?, core: borrowing ReplicaCore, application: any Application,
        reason: () -> Standstill
    ) -> Bool {
        rounds.review(core)
        observer?.reviewed(rounds, core: core)
        rules.passedRound = rounds.passed
        rules.reachedBatch = max(rules.reachedBatch, batch ?? surroundings.executed)
        rules.executedSlot = core.executor.slot
        rules.isStateWhole = surroundings.isStateWhole
        rules.mayUseLog = surroundings.hearsQuorum && surroundings.refusal == nil
        if let stalledAt, stalledAt != (rules.passedRound, rules.reachedBatch) { self.stalledAt = nil }
        (wantsBatch, waitsUntil, isServing) = (false, .max, true)
        defer { isServing = false }
        runsLeft = Self.runsMaximum
        nextBatch = batch
        var surroundings = surroundings
        if runCount > 0, hasWaitedTooLong(since: runs[firstRun].begunAt) { surroundings.refusal = .unread(.stuck) }
        var (isBusy, hasWaiting) = (false, false)
        let all = queues.all
        // No client always gets the room first.
        firstQueue = firstQueue + 1 < all.count ? firstQueue + 1 : 0
        for index in all.indices {
            let queue = all[(firstQueue + index) % all.count]
            if !serve(queue, surroundings, core: core, application: application, reason: reason) {
                isBusy = isBusy || queue.peek().arrival.batch <= rules.reachedBatch
            }
            hasWaiting = hasWaiting || queue.hasWaiting
        }
        isActive = hasWaiting || runCount > 0 || isStalled || rounds.isOpen
        // A tentative answer may have to be found again, in the state before the batch ◆.
        for index in 0..<runCount {
            let run = runs[(firstRun + index) % Self.runsMaximum]
            if run.clock != nil, run.queue?.oldestBatch ?? .max <= rules.reachedBatch { return false }
            // So may one that finds no room.
            if run.mayPostpone, let queue = run.queue, queue.oldestBatch <= rules.reachedBatch, precedesNextBatch(queue)
            {
                return false
            }
        }
        return !isBusy
    }

    /// Whether this queue's reads that arrived before the next batch was sealed have to run before it.
    private func precedesNextBatch(_ queue: ReadQueue) -> Bool {
        switch queue.precedes {
        case .allCommands: true
        case .ownCommands: nextBatch.map { gateway.hasCommands(of: queue, in: $0) } ?? false
        case .nothing: false
        }
    }

    /// Returns false if the next read waits for nothing but the threads that execute.
    private func serve(
        _ queue: ReadQueue, _ surroundings: Surroundings, core: borrowing ReplicaCore, application: any Application,
        reason: () -> Standstill
    ) -> Bool {
        // Such a state is wrong or absent, or its threads will not answer.
        let isUnusable =
            switch surroundings.refusal {
            case .unread(.diverged), .unread(.stuck), .unread(.witness): true
            default: false
            }
        if isUnusable, queue.isRunning { queue.rewind() }
        if exchange(&queue.waitsForRoom, with: false) { queue.waitedForRoomAt = rules.now }
        while queue.hasWaiting {
            let (arrival, mode) = queue.peek()
            let follows = mode.followsCommands && queue.next.offset >= queue.settledEnd
            let handed = follows ? gateway.commands(of: queue, through: surroundings.executed) : .max
            let isOutdated = queue.next.offset < queue.outdatedEnd
            func judge(_ arrival: ReadQueue.Arrival) -> ReadRules.Verdict {
                var read = ReadRules.Read(mode, round: arrival.round, batch: arrival.batch)
                (read.arrivedAt, read.hasCommandsBefore) = (arrival.at, arrival.commands > handed)
                read.isOutdated = isOutdated
                return rules.verdict(read)
            }
            let verdict = judge(arrival)
            var refusal = isUnusable ? surroundings.refusal : nil
            switch verdict {
            case _ where isUnusable: break
            case .run, .runTentatively:
                // A client that takes no answers gets no more, unless its later commands are about to be executed.
                let isDue = arrival.batch <= rules.reachedBatch
                let isBound = isDue && precedesNextBatch(queue)
                if isBound, queue.hasLongAnswers, queues.budget?.isSpent == true, !gateway.takesAnswers(queue) {
                    refusal = .overloaded
                    break
                }
                let isUrgent = isBound || isDue && !queue.hasLongAnswers
                queue.waitsForRoom = isDue || queue.hasLongAnswers
                guard isBound || gateway.takesAnswers(queue) else { return true }
                guard isUrgent || runsLeft > 0 else {
                    waitsUntil = rules.now
                    return true
                }
                guard runCount < Self.runsMaximum, application.hasRoomForReads else { return !isUrgent }
                queue.waitsForRoom = false
                let end = min(queue.end { judge($0) == verdict }, isOutdated ? queue.outdatedEnd : .max)
                let clock = verdict == .run ? nil : core.clock.time ?? .max - 1
                run(queue, before: end, clock: clock, mayPostpone: !isBound, surroundings, application)
                continue
            case .refuse(let why): refusal = why
            case .awaitRound, .awaitBatch, .awaitState, .awaitCommands:
                let since = max(arrival.at, queue.waitedForRoomAt)
                refusal = wait(verdict, arrival, since: since, mode, surroundings, core: core, reason: reason)
            }
            guard let refusal else { return true }
            guard !queue.isRunning else { return false }
            let end = min(arrival.end, isOutdated ? queue.outdatedEnd : .max)
            let numbers = queue.skip(before: end, now: rules.now, times: queues.times)
            tally.refused += UInt64(numbers.count)
            gateway.refuse(queue, numbers, refusal)
        }
        return true
    }

    /// Asks for what a read waits for. Returns why it waits no longer, if so.
    private func wait(
        _ verdict: ReadRules.Verdict, _ arrival: ReadQueue.Arrival, since: UInt64, _ mode: ReadMode,
        _ surroundings: Surroundings,
        core: borrowing ReplicaCore, reason: () -> Standstill
    ) -> CommandOutcome.Refusal? {
        var batchAt = UInt64.max
        if verdict == .awaitRound {
            rounds.want(arrival.round)
            batchAt = ReadRounds.mayPass(core) ? arrival.at + rounds.fallbackNanoseconds(core) : 0
        } else if verdict == .awaitBatch {
            batchAt = 0
            if !mode.isLinearizable { waitsUntil = min(waitsUntil, arrival.at + ReadRules.localWaitNanoseconds) }
        }
        if arrival.batch > surroundings.sealed {
            // A stalled replica refuses each read at once, so none would wait long enough.
            if batchAt <= rules.now || isStalled { wantsBatch = true } else { waitsUntil = min(waitsUntil, batchAt) }
        }
        if surroundings.refusal == .damaged { return .damaged }
        // Commands have found out already that nothing is decided. A round may pass all the same.
        if let refusal = surroundings.refusal, verdict != .awaitRound || batchAt == 0 { return refusal }
        if isStalled, verdict == .awaitRound || verdict == .awaitBatch { return .unread(reason()) }
        guard hasWaitedTooLong(since: since) else { return nil }
        if verdict == .awaitRound { stalledAt = (rules.passedRound, rules.reachedBatch) }
        return .unread(verdict == .awaitState ? .catchingUp : reason())
    }

    private func hasWaitedTooLong(since: UInt64) -> Bool {
        refuseAfterNanoseconds > 0 && rules.now - max(since, resumedAt) >= refuseAfterNanoseconds
    }

    private func run(
        _ queue: ReadQueue, before end: UInt64, clock: UInt64?, mayPostpone: Bool, _ surroundings: Surroundings,
        _ application: any Application
    ) {
        precondition(surroundings.isStateWhole, "a read would see a part of a state")
        let (bytes, numbers) = queue.take(before: end)
        let slot = surroundings.slot
        let place = slot > rules.executedSlot ? application.placeOfRead(within: slot) : .end(of: slot)
        runs[(firstRun + runCount) % Self.runsMaximum] = Run(
            queue: queue, numbers: numbers, end: queue.next, rewinds: queue.rewinds, place: place,
            begunAt: rules.now, clock: clock, mayPostpone: mayPostpone)
        runCount += 1
        runsLeft -= 1
        application.answer(
            ReadBatch(
                payload: bytes, count: numbers.count, slot: surroundings.slot, timestamp: surroundings.timestamp,
                mayPostpone: mayPostpone,
                remote: queue.withdrawn.map { .init(withdrawn: .passUnretained($0), firstNumber: numbers.lowerBound) }),
            to: self)
    }

    func answered(replies: UnsafeRawBufferPointer, expiresAt: UInt64) {
        let run = exchange(&runs[firstRun], with: Run())
        guard runCount > 0, let queue = run.queue else { preconditionFailure("answers came to no read") }
        firstRun = (firstRun + 1) % Self.runsMaximum
        runCount -= 1
        // Answers of other threads may come after the turn's last look at the reads that wait for their room.
        if !isServing { waitsUntil = rules.now }
        guard run.rewinds == queue.rewinds, !queue.isClosed else { return queue.drop() }
        if run.mayPostpone, replies.count > ReplyBudget.freeBytes, let stored = Replies(replies).countBeforeDropped {
            queue.postpone(after: stored)
            waitsUntil = rules.now
            return queue.drop()
        }
        queue.note(answers: run.numbers.count, bytes: replies.count)
        // Without this no key would expire under reads alone ◆.
        if let clock = run.clock, expiresAt <= clock {
            queue.outdatedEnd = max(queue.outdatedEnd, run.end.offset)
            queue.rewind()
            waitsUntil = rules.now
            return queue.drop()
        }
        queue.finish(at: run.end, now: rules.now, times: queues.times)
        tally.answered += UInt64(run.numbers.count)
        gateway.answer(queue, run.numbers, replies: replies, at: run.place)
    }
}
