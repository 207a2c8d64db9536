// Between the engine and a service's state machine: one dynamic call a batch each way. The reactor's thread, which executes itself or hands
// batches to a crew of threads.
import CTrireme
import Glibc
import TriremeCore
import TriremeRuntime
import TriremeStateMachine
import TriremeWire

/// Hands batches to a state machine and the replies to own ones to the gateway.
package final class StateMachineHost: Application {
    let state: StateMachines
    private let sink: any ReplySink
    private let settings: ExecutionSettings
    let observe: ((HostStep) -> Void)?
    @exclusivity(unchecked) private var choice: ExecutionChoice
    /// Executes several partitions, or beside this thread; `nil`: this thread executes the one that there is.
    @exclusivity(unchecked) var crew: ExecutionCrew?
    @exclusivity(unchecked) private var shared = SharedProcessors()
    @exclusivity(unchecked) private var replies: ReplyWriter
    private let rules: ReplyRules
    let textKeys: TextKeyRule
    /// Of the calls that this thread makes itself.
    private let record: CallRecord
    @exclusivity(unchecked) private var trimAt: UInt64 = 0
    private static let trimNanoseconds: UInt64 = 1_000_000_000
    /// Of the state machine, in force for what is executed next.
    var version: Int { schemas.version }
    private let schemas: SchemaWarden
    package var schemaKeeper: (any SchemaKeeper)? { schemas }
    /// Whether the cluster version has sessions and timers.
    @exclusivity(unchecked) private(set) var hasEnvelopes = false
    private let envelopes = Envelopes()
    /// Whether the cluster version has holds, and journals in snapshots.
    @exclusivity(unchecked) private(set) var hasHolds = false
    let feeds: Feeds
    /// The earliest timer of all partitions after the last batch that has finished, and the batches that have not.
    @exclusivity(unchecked) var timerAt: UInt64
    @exclusivity(unchecked) private var handedBatches = 0
    /// The batch before which this thread fires many timers, some in each turn. Nothing may see the state meanwhile ◆.
    @exclusivity(unchecked) private var firing: ExecutionJob?
    /// Batches that the crew is done with and the engine does not know of yet.
    @exclusivity(unchecked) private var executed = 0
    /// The place of the next command, if that is in the same slot as the last.
    @exclusivity(unchecked) var nextPlace = OrderPosition.none
    /// Read batches that the workers have, and who waits for their answers.
    @exclusivity(unchecked) private var readJobs = 0
    @exclusivity(unchecked) private var answers: (any AnswerSink)?
    let digests: StateDigests
    @exclusivity(unchecked) var digestQueue: DigestQueue
    let snapshot: SnapshotAssembler
    let latch: FailureLatch
    /// A state machine with files gets no call before it has opened them.
    @exclusivity(unchecked) private var isOpen: Bool = false

    /// What was timed here, and what crews that are gone had told.
    @exclusivity(unchecked) private var timed = WorkerAccount()
    @exclusivity(unchecked) private var formerWakeUps: UInt64 = 0
    @exclusivity(unchecked) private var look = (now: UInt64(0), reactor: UInt64(0), account: WorkerAccount())
    @exclusivity(unchecked) private var isTold = false

    package init(_ state: StateMachines, sink: any ReplySink, execution settings: ExecutionSettings) {
        self.state = state
        self.sink = sink
        var settings = settings
        settings.textKeys = TextKeyRule { [tell = settings.schemas.tell] in tell(.warning($0)) }
        (self.settings, textKeys) = (settings, settings.textKeys)
        (choice, observe) = (settings.choice, settings.observe)
        rules = settings.replies
        feeds = Feeds(settings.feeds)
        schemas = SchemaWarden(state, settings.schemas)
        (timerAt, latch) = (.max, settings.failure)
        settings.files?.isReportedDamaged = { [latch = settings.failure] in latch.failure?.isDamage }
        replies = ReplyWriter(maximumBytes: rules.maximumBytes, budget: rules.budget)
        record = settings.calls.record(ofThread: 0)
        digests = StateDigests(state, settings)
        digestQueue = DigestQueue(digests)
        snapshot = SnapshotAssembler(
            state, envelopes, feeds, schemas, digests, record, settings)
        schemas.drain = { [unowned self] in drain() }
        schemas.migrating = { [unowned self] calls in
            drain()
            // No backlog can keep a migration out of the files that are being saved ◆.
            if let files = snapshot.files, files.isSaving { files.snapshots.finishJobs() }
            record.during(.migration) { textKeys.during(calls) }
            timerAt = state.nextTimer
        }
        if settings.files == nil { noteWholeState() }
    }
    /// The state is the initial one, or that of a snapshot.
    func noteWholeState() {
        timerAt = state.nextTimer
        if !exchange(&isOpen, with: true) { useThreads(choice.threads) }
    }
    /// One state machine on the caller's thread.
    package convenience init<Machine: StateMachine & ~Copyable>(_ machine: consuming Machine, sink: any ReplySink) {
        self.init(
            StateMachines(machine), sink: sink,
            execution: ExecutionSettings(ExecutionChoice(.fused, partitions: 1, processors: 1)))
    }

    // MARK: Execution

    package func execute(
        _ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool
    ) -> Bool {
        execute(
            batch, UnsafeRawBufferPointer(start: payload, count: Int(batch.payloadBytes)), slot, timestamp, isOwn: isOwn
        )
    }
    package func executeEmpty(_ batch: BatchDescriptor, slot: UInt64, timestamp: UInt64) -> Bool {
        // No gateway waits for it, and the bytes of a note are not for the state machine.
        var batch = batch
        batch.stride = 0
        return !hasEnvelopes || schemas.isPaused
            || execute(batch, UnsafeRawBufferPointer(start: nil, count: 0), slot, timestamp, isOwn: false)
    }
    private func execute(
        _ batch: BatchDescriptor, _ payload: UnsafeRawBufferPointer, _ slot: UInt64, _ timestamp: UInt64, isOwn: Bool
    ) -> Bool {
        precondition(!isFiring, "a batch came while the timers before the last one fired")
        let index = slot == nextPlace.slot ? nextPlace.index : 0
        observe?(
            .batch(
                batch, payload: payload, at: OrderPosition(slot: slot, index: index), timestamp: timestamp, isOwn: isOwn
            ))
        // The batch then stays handed over for good.
        guard !latch.isSet else { return false }
        defer { observe?(.batchTaken) }
        // Timers fire before a batch without commands too, and a read's place must tell their events from the next batch's ◆.
        nextPlace = OrderPosition(slot: slot, index: index &+ max(batch.count, hasHolds ? 1 : 0))
        var job = ExecutionJob(
            payload: payload, count: Int(batch.count), stride: batch.commandStride,
            call: MachineCall(applying: batch, slot: slot), timestamp: timestamp,
            origins: CommandOrigins(firstIndex: index), version: version, isOwn: isOwn,
            isWanted: isOwn && sink.wantsReplies, firesTimers: hasEnvelopes, takesHolds: hasHolds,
            takesSubstitutes: envelopes.level >= Versions.schemaLevel)
        envelopes.judge(&job, batch)
        guard schemas.admits(job, isTimerDue: isTimerDue(at: timestamp)) else { return true }
        guard let crew else {
            replies.beginBatch(count: job.count, isWanted: job.isWanted, excess: job.excess)
            return textKeys.during { executeHere(job) } && !latch.isSet
        }
        handedBatches += 1
        crew.give(job)
        guard crew.threads == 0 else { return false }
        collect()
        executed = 0
        return !latch.isSet
    }
    private func isTimerDue(at time: UInt64) -> Bool {
        drain()
        return hasEnvelopes && state.nextTimer <= time
    }

    package var timerPortions: UInt64 { state.machines.reduce(0) { $0 &+ $1.timerPortions.load(ordering: .relaxed) } }
    package var isFiring: Bool { firing != nil }
    private func goOnFiring() {
        guard let job = firing.take(), !latch.isSet else { return }
        if textKeys.during({ executeHere(job) }) { executed += 1 }
    }

    /// Returns whether the batch is done.
    private func executeHere(_ job: ExecutionJob) -> Bool {
        let since = choice.mayChange ? trm_monotonic_nanoseconds() : 0
        let machine = state.machines[0]
        record.enter(job.call)
        if timerAt <= job.timestamp, job.fireSome(machine, record, events: &replies.events) {
            record.leave()
            firing = job
            return false
        }
        if job.begin(machine, record, events: &replies.events) || job.firesTimers && timerAt <= job.timestamp {
            timed.timersFired += 1
        }
        if job.count > 0 {
            machine.apply(job.commands(job.payload, count: job.count, origins: job.origins), replies: &replies)
        }
        job.end(machine, record, events: &replies.events)
        timerAt = machine.nextTimer
        record.leave()
        // A local error must never become a result ◆.
        guard !latch.isSet else { return false }
        replies.check(rules, slot: job.slot)
        if job.judged != nil { replies.finishAll() }
        let range = replies.endBatch()
        replies.handOver()
        if since > 0 { account(commands: job.count, since: since) }
        let hasEvents = replies.hasFeedEntries
        withUnsafeMutablePointer(to: &replies) {
            feeds.finish(job, events: .init(start: $0, count: hasEvents ? 1 : 0), nextTimer: timerAt)
        }
        if hasEvents { replies.removeFeedEntries() }
        replies.withBytes { finish(job, replies: UnsafeRawBufferPointer(rebasing: $0[range])) }
        replies.removeAll()
        return true
    }
    private func finish(_ job: ExecutionJob, replies: UnsafeRawBufferPointer) {
        envelopes.finish(job, replies: replies) { sink.executed(count: $0, replies: $1, at: job.position) }
    }
    private func account(commands: Int, since: UInt64) {
        timed.busyNanoseconds &+= trm_monotonic_nanoseconds() &- since
        timed.commands &+= UInt64(commands)
        timed.batches &+= 1
    }

    package func answer(_ reads: ReadBatch, to answers: any AnswerSink) {
        observe?(.reads(reads))
        guard !latch.isSet else { return }
        var call = MachineCall(.answer)
        call.slot = reads.slot
        var job = ExecutionJob(
            work: .reads, payload: reads.payload, count: reads.count, call: call, timestamp: reads.timestamp,
            version: version, isOwn: true, isWanted: true)
        job.remote = reads.remote
        if reads.mayPostpone { job.excess = .postpone }
        if let crew {
            self.answers = answers
            readJobs += 1
            crew.give(job)
            if crew.threads == 0 { collect() }
            return
        }
        let since = choice.mayChange ? trm_monotonic_nanoseconds() : 0
        // What an `apply` has said of expiry does not count.
        replies.removeAll()
        record.enter(call)
        job.forEachCall(reads.payload, count: reads.count, origins: job.origins, record) { queries in
            replies.beginBatch(count: queries.count, isWanted: true, excess: job.excess)
            if !job.isWithdrawn(queries) {
                textKeys.during { state.machines[0].answer(queries: queries, replies: &replies) }
            }
            replies.check(rules, slot: reads.slot)
            if job.isRemote { replies.finishAll() }
            _ = replies.endBatch()
        }
        record.leave()
        guard !latch.isSet else { return }
        replies.handOver()
        replies.events.removeAll()
        if since > 0 { account(commands: reads.count, since: since) }
        let expiresAt = replies.expiresAt
        observe?(.answered(expiresAt: expiresAt))
        replies.withBytes { answers.answered(replies: $0, expiresAt: expiresAt) }
        replies.removeAll()
    }
    package func placeOfRead(within slot: UInt64) -> OrderPosition {
        slot == nextPlace.slot && nextPlace.index > 0 ? .init(slot: slot, index: nextPlace.index - 1) : .start(of: slot)
    }
    package var hasRoomForReads: Bool { crew?.hasRoom ?? !isFiring }

    package var hasRoom: Bool {
        guard !feeds.isBackedUp, !latch.isSet, !isFiring else { return false }
        guard let crew, crew.threads > 0 else { return true }
        return crew.hasRoom && Int(crew.given - crew.taken) - readJobs < crew.batchesAhead
    }
    package var hasExecuted: Bool { executed > 0 || isFiring || crew?.hasFinished ?? false || latch.isSet }
    package var failure: Sentence? {
        latch.failure.map {
            "the state machine has failed: \(String($0.reason.prefix(1_000)).printable); "
                + ($0.isDamage && settings.files != nil
                    ? "start this replica again, and it fetches another member's snapshot; a lone member needs its backup"
                    : "remove the cause, and start this replica again")
        }
    }
    package func takeExecuted() -> Int {
        observe?(.collecting)
        if crew != nil { collect() } else if isFiring { goOnFiring() }
        observe?(.collected)
        return exchange(&executed, with: 0)
    }
    /// Takes back what the crew is done with, and answers the clients.
    func collect() {
        guard let crew else { return }
        while crew.hasFinished {
            crew.take { job, replies, expiresAt, events in
                if job.isReads {
                    readJobs -= 1
                    observe?(.answered(expiresAt: expiresAt))
                    answers?.answered(replies: replies, expiresAt: expiresAt)
                    return
                }
                if case .tidy = job.work { return }
                guard case .batch = job.work else {
                    if case .digest(let number) = job.work {
                        digestQueue.append(crew.digest, number: number, eventSum: feeds.eventSum)
                    } else {
                        snapshot.noteDone(job.work)
                    }
                    return
                }
                executed += 1
                shared.count()
                state.afterBatch?()
                handedBatches -= 1
                if handedBatches == 0 { timerAt = crew.account.nextTimer }
                feeds.finish(job, events: events, nextTimer: crew.account.nextTimer)
                finish(job, replies: replies)
            }
        }
    }
    /// Waits until everything that was handed over is executed: at most some batches.
    func drain() {
        while isFiring { goOnFiring() }
        guard let crew else { return }
        var looks = 0
        while crew.taken < crew.given {
            guard !latch.isSet else { return crew.end() }
            awaitWorkers()
            looks += 1
            if looks < 1_000 { trm_pause() } else { usleep(20) }
        }
    }

    /// Gives a job to the workers as soon as they have room. After a failure it is never done.
    func give(_ job: ExecutionJob, to crew: ExecutionCrew) {
        while !crew.hasRoom, !latch.isSet { awaitWorkers() }
        if crew.hasRoom { crew.give(job) }
    }

    /// One look at what the workers have done.
    private func awaitWorkers() {
        if settings.isDriven { for worker in 0..<(crew?.threads ?? 0) { step(worker: worker) } }
        collect()
    }

    package var stateDigest: UInt64 {
        drain()
        return record.during(.digest) { digests.computeHere() }
    }
    package func digestNow() -> TimedDigest {
        var digest: TimedDigest = TimedDigest(stateDigest)
        digest.events = feeds.eventSum
        return digest
    }
    package var sessionDigest: UInt64 { envelopes.digest }

    package func beginDigest() -> TimedDigest? {
        observe?(.digestAsked)
        let number = digestQueue.takeNumber()
        if let crew, crew.threads > 0, crew.taken < crew.given || !digestQueue.isNextQuick || settings.files != nil {
            give(ExecutionJob(work: .digest(number: number), call: MachineCall(.digest)), to: crew)
            return nil
        }
        let digest = record.during(.digest) { digests.begin(number, of: 0..<state.count) }
        guard !latch.isSet else { return nil }
        digestQueue.append(digest, number: number, eventSum: feeds.eventSum)
        return digestQueue.count == 1 ? takeDigest() : nil
    }
    package func takeDigest() -> TimedDigest? {
        collect()
        let digest: TimedDigest? = digestQueue.take()
        if let digest { observe?(.digestGiven(digest.value)) }
        return digest
    }
    package var isDigesting: Bool { digests.isRunning() }
    package func restoredDigest() -> UInt64? {
        // No digest is asked for during a restore, so this one is the only one.
        if digestQueue.count == 0, let digest = beginDigest() { return digest.value }
        drain()
        return takeDigest()?.value
    }
    package func use(version: UInt16) {
        observe?(.version(Int(version)))
        schemas.raisedVersion = Int(version)
    }
    package func use(history: ClusterHistory) { feeds.use(history) }
    package func use(level: UInt8) {
        (hasEnvelopes, hasHolds) = (level >= Versions.envelopeLevel, level >= Versions.feedLevel)
        if (level >= Versions.queueLevel) != (envelopes.level >= Versions.queueLevel) {
            drain()
            for follower in state.followers { follower.allow(queues: level >= Versions.queueLevel) }
        }
        if (level >= Versions.historyLevel) != schemas.hasHistoryLevel {
            drain()
            (schemas.hasHistoryLevel, textKeys.isFormer) = (
                level >= Versions.historyLevel, level < Versions.historyLevel
            )
        }
        if (level >= Versions.slowKeyLevel) != (envelopes.level >= Versions.slowKeyLevel) {
            drain()
            for follower in state.followers { follower.terms.ordersTables = level < Versions.slowKeyLevel }
            textKeys.limitsKeys = level >= Versions.slowKeyLevel
        }
        envelopes.level = level
        if level >= Versions.feedFileLevel { feeds.useFiles() }
    }
    package var nextTimer: UInt64 {
        hasEnvelopes && handedBatches == 0 && !isFiring && !snapshot.isRestoring && !schemas.isPaused
            ? min(timerAt, envelopes.nextCheckAt) : .max
    }

    /// Runs the program's migrations on a state that belongs to no cluster. Returns why a replica would end.
    package func tryMigrations() -> String? {
        // A restored cluster migrates under the newest cluster version.
        textKeys.isFormer = false
        schemas.migrate(to: state.newestVersion, waitsForVotes: false)
        return schemas.takeObjection()
    }

    package func skipOwn(batches count: Int) {
        drain()
        sink.skipped(batches: count)
    }
    package func skipLost(in slot: UInt64, lane: ReplicaID) {
        drain()
        envelopes.dropUnfinished(of: lane)
        feeds.noteLoss(in: slot)
    }
    /// Where the events and commands of the batches that have finished are read.
    package var feedBoard: FeedBoard { feeds.board }
    package var snapshotFiles: SnapshotFiles? { settings.files }
    package var feedKeeper: (any FeedKeeper)? { feeds.keeper }
    package func tell(_ trust: StateTrust) { feeds.tell(trust) }
    package var hasSubscribers: Bool { feeds.board.isAwaited }
    package func executionTurnEnded() {
        feeds.turnEnded()
        guard let tidying = state.tidying, tidying.isWanted, !isFiring, crew?.hasRoom != false, tidying.takeTurn()
        else { return }
        guard let crew, underWay > 0 else { return tidying.run(0..<state.count) }
        crew.give(ExecutionJob(work: .tidy, call: MachineCall(.digest)))
    }
    package var nextTurnAt: UInt64 {
        if isFiring { return 0 }
        if snapshot.isBeside {
            return settings.clock() + SnapshotStream.pollNanoseconds
        }
        let tidyAt = underWay == 0 ? state.tidying?.nextTurnAt ?? .max : .max
        guard feeds.wantsTurns else { return tidyAt }
        return min(tidyAt, settings.clock() + FeedDownload.pauseNanoseconds)
    }
    package func end() {
        feeds.keeper?.close()
        settings.files?.close()
        crew?.end()
        crew = nil
    }

    // MARK: Threads

    /// Batches and steps of a snapshot that are handed over and not taken back.
    package var underWay: Int { crew.map { Int($0.given - $0.taken) } ?? 0 }
    /// Has a worker without a thread go on as far as it can without the others, to the end of one batch at most.
    package func step(worker: Int) { _ = crew?.step(worker) }

    private var account: WorkerAccount {
        var all = timed
        if let crew { all.add(crew.account) }
        return all
    }
    package var execution: ExecutionReport {
        var report = ExecutionReport()
        let account = account
        report.partitions = state.count
        report.threads = crew?.threads ?? 0
        report.wakeUps = formerWakeUps + (crew?.wakeUps ?? 0)
        report.busyNanoseconds = account.busyNanoseconds
        report.timedCommands = account.commands
        report.timersFired = account.timersFired
        report.envelopes = envelopes.counts
        report.feeds = feeds.counts
        if let figures = state.shardSignal?.figures { report.locks = LockCounts(figures) }
        return report
    }

    package func reviewExecution(now: UInt64) -> String? {
        guard !isFiring else { return nil }
        if now >= trimAt {
            trimAt = now + Self.trimNanoseconds
            state.tidying?.lookAgain()
            replies.trim()
            crew?.trimReplies()
            feeds.tidy()
            if let line = envelopes.takeWarning() { settings.schemas.tell(.warning(line)) }
        }
        let reactor = trm_thread_cpu_nanoseconds()
        let account = account
        defer { look = (now, reactor, account) }
        guard isTold else {
            isTold = true
            return choice.sentence(isFirst: true)
        }
        guard isOpen else { return nil }
        var load = ExecutionLoad(
            elapsed: now &- look.now, reactor: reactor &- look.reactor,
            executing: account.busyNanoseconds &- look.account.busyNanoseconds,
            commands: account.commands &- look.account.commands, batches: account.batches &- look.account.batches)
        load.isStalled = underWay > 0 && load.batches == 0
        crew?.batchesAhead = load.batchesAhead
        let threads = choice.review(load)
        guard threads != crew?.threads ?? 0 else { return nil }
        useThreads(threads)
        return choice.sentence(isFirst: false)
    }
    /// Goes on with so many threads, or with none where the system gives no more.
    private func useThreads(_ threads: Int) {
        drain()
        guard !latch.isSet else { return }
        if let crew {
            crew.end()
            timed.busyNanoseconds &+= crew.account.busyNanoseconds
            timed.commands &+= crew.account.commands
            timed.batches &+= crew.account.batches
            timed.timersFired &+= crew.account.timersFired
            formerWakeUps += crew.wakeUps
            shared.end()
            shared = SharedProcessors()
        }
        crew = nil
        guard state.router != nil || threads > 0 else { return }
        let next = ExecutionCrew(state, snapshots: snapshot.partitions, digests: digests, threads: threads, settings)
        guard next.isComplete else {
            next.end()
            choice.giveUpThreads()
            return useThreads(0)
        }
        crew = next
        shared = SharedProcessors(threads: threads, cpus: settings.cpus, processors: choice.processors)
    }
}
