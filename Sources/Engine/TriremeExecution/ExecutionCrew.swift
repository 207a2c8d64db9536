// The threads that execute, and how batches reach them (ARCHITECTURE, principle 6). Each thread sees every job, in order, and executes its
// partitions' commands of it. The reactor hands over and takes back.
import CTrireme
import TriremeCore
import TriremeRuntime
import TriremeStateMachine
import TriremeWire

/// One or more workers over the partitions of a state. Without threads the reactor steps its one worker itself.
///
/// No lock and no allocation for a batch: jobs lie in a ring, and each word that threads share has one writer or is counted down.
final class ExecutionCrew: @unchecked Sendable {
    /// Jobs in flight: the batches that a replica hands over at most, reads, and what belongs to a snapshot.
    static let places = 16
    /// A batch has no more commands: each takes a byte or more.
    static let commandsMaximum = Limits.batchBytesMaximum

    let state: StateMachines
    let snapshots: [PartitionSnapshot]
    let digests: StateDigests
    /// Threads; 0: whoever hands over executes.
    let threads: Int
    let rules: ReplyRules
    let calls: CallNotes
    let textKeys: TextKeyRule
    let failure: FailureLatch
    let wake: @Sendable () -> Void
    private let idle: ExecutionIdle
    private var workers: [PartitionWorker] = []
    private var handles: [trm_thread] = []
    private let isDriven: Bool

    private let jobs: UnsafeMutablePointer<ExecutionJob>
    /// Of each job: replies of each partition, of commands that touch several, and of all in their order.
    private let replies: UnsafeMutablePointer<ReplyWriter>
    private var repliesPerJob: Int { state.count + 2 }
    private var several: Int { state.count }
    private var merged: Int { state.count + 1 }
    /// Of each job whose replies are wanted: the partition of each command.
    private let routes: UnsafeMutablePointer<UInt8>

    // Words that threads share, each on cache lines of its own.
    private let words: UnsafeMutablePointer<UInt64>
    private static let line = 16
    private var published: UnsafeMutablePointer<UInt64> { words }
    private var crossed: UnsafeMutablePointer<UInt64> { words + Self.line }
    private var ending: UnsafeMutablePointer<UInt64> { words + 2 * Self.line }
    private var ahead: UnsafeMutablePointer<UInt64> { ending + 1 }
    /// Workers that are not done with a job; after it 1 once all are, how many of the job's commands were routed, a digest and its time, and 1 if it has events.
    private func left(_ job: UInt64) -> UnsafeMutablePointer<UInt64> {
        words + (3 + Int(job % UInt64(Self.places))) * Self.line
    }
    /// Of a worker: whether it sleeps, the crossing that it stands at, how often it was woken, and its account.
    private func own(_ worker: Int) -> UnsafeMutablePointer<UInt64> { words + (3 + Self.places + worker) * Self.line }

    /// Jobs handed over, and jobs taken back. The reactor's thread.
    private(set) var given: UInt64 = 0
    private(set) var taken: UInt64 = 0

    /// - Parameter threads: at most as many as there are partitions; 0: none.
    init(
        _ state: StateMachines, snapshots: [PartitionSnapshot], digests: StateDigests, threads: Int,
        _ settings: ExecutionSettings
    ) {
        precondition(threads <= state.count, "a thread would have no partition to execute")
        self.state = state
        (self.snapshots, self.digests) = (snapshots, digests)
        wake = settings.wake
        idle = settings.idle
        rules = settings.replies
        calls = settings.calls
        (textKeys, failure) = (settings.textKeys, settings.failure)
        jobs = .allocate(capacity: Self.places)
        jobs.initialize(repeating: ExecutionJob(call: MachineCall(.apply)), count: Self.places)
        let writers = Self.places * (state.count + 2)
        replies = .allocate(capacity: writers)
        for i in 0..<writers {
            (replies + i).initialize(
                to: ReplyWriter(capacity: 4_096, maximumBytes: rules.maximumBytes, budget: rules.budget))
        }
        routes = .allocate(capacity: Self.places * Self.commandsMaximum)
        let count = (3 + Self.places + max(1, threads)) * Self.line
        words = .allocate(capacity: count)
        words.initialize(repeating: 0, count: count)
        self.threads = threads
        isDriven = settings.isDriven
        batchesAhead = EngineSettings.handedBatches
        workers = (0..<max(1, threads)).map { PartitionWorker($0, of: max(1, threads), self) }
        if !isDriven { start(settings.cpus, prefix: settings.threadPrefix) }
    }
    deinit {
        precondition(handles.isEmpty, "threads that execute outlive what they execute")
        workers = []
        jobs.deallocate()
        replies.deinitialize(count: Self.places * repliesPerJob)
        replies.deallocate()
        routes.deallocate()
        words.deallocate()
    }

    // MARK: The reactor's side

    var hasRoom: Bool { given - taken < UInt64(Self.places) }
    /// Batches that may be handed over and not executed. The rest of the places is for reads and for a snapshot's steps.
    var batchesAhead: Int {
        get { Int(trm_load_relaxed_u64(ahead)) }
        set { trm_store_relaxed_u64(ahead, UInt64(newValue)) }
    }
    /// The next job is done by all workers.
    var hasFinished: Bool { taken < given && trm_load_acquire_u64(left(taken) + 1) != 0 }

    func give(_ job: ExecutionJob) {
        precondition(hasRoom, "more jobs are handed over than there is room for")
        jobs[Int(given % UInt64(Self.places))] = job
        trm_store_relaxed_u64(left(given), UInt64(workers.count))
        trm_store_relaxed_u64(left(given) + 1, 0)
        trm_store_relaxed_u64(left(given) + 5, 0)
        if job.isDigest { (left(given)[3], left(given)[4]) = (0, 0) }
        given += 1
        trm_store_release_u64(published, given)
        if threads == 0 {
            while workers[0].step() {}
        } else {
            for worker in 0..<threads { rouse(worker) }
        }
    }

    /// Takes the oldest job back, which is finished, and shows it with its replies: as `ReplySink/executed(count:replies:at:)` wants them, and
    /// with the time at which the first of them expires. If the job has events, `events` has the writers of all partitions.
    func take(
        _ body: (
            ExecutionJob, UnsafeRawBufferPointer, _ expiresAt: UInt64, _ events: UnsafeMutableBufferPointer<ReplyWriter>
        ) -> Void
    ) {
        precondition(hasFinished, "a job is taken back while it is in flight")
        let place = Int(taken % UInt64(Self.places))
        let answer = replies + place * repliesPerJob + (state.router == nil ? 0 : merged)
        let expiresAt = answer.pointee.expiresAt
        let events = UnsafeMutableBufferPointer(
            start: replies + place * repliesPerJob, count: trm_load_relaxed_u64(left(taken) + 5) == 0 ? 0 : several + 1)
        answer.pointee.handOver()
        answer.pointee.withBytes { body(jobs[place], $0, expiresAt, events) }
        for writer in events.indices { events[writer].removeFeedEntries() }
        answer.pointee.removeAll(freesLarge: true)
        taken += 1
    }

    /// Frees reply buffers that were not needed lately. No worker touches the places of jobs that are not handed over.
    func trimReplies() {
        for job in given..<taken + UInt64(Self.places) {
            for writer in 0..<repliesPerJob { replies(of: job, partition: writer).pointee.trim() }
        }
    }

    /// What the workers have found for the oldest job, which is a finished digest.
    var digest: TimedDigest {
        TimedDigest(trm_load_relaxed_u64(left(taken) + 3), nanoseconds: trm_load_relaxed_u64(left(taken) + 4))
    }

    /// Ends the threads. A batch in the middle stays so when it waits for others; nothing is executed any more.
    func end() {
        guard !handles.isEmpty else { return }
        trm_store_release_u64(ending, 1)
        for worker in 0..<threads { rouse(worker) }
        for handle in handles { _ = trm_thread_join(handle) }
        handles = []
    }

    var wakeUps: UInt64 { workers.indices.reduce(0) { $0 + trm_load_relaxed_u64(own($1) + 2) } }
    /// What all workers have told together, after their last jobs.
    var account: WorkerAccount {
        workers.indices.reduce(into: WorkerAccount()) { $0.add(WorkerAccount(reading: own($1) + 3)) }
    }

    // MARK: The workers' side

    func job(_ number: UInt64) -> UnsafeMutablePointer<ExecutionJob>? {
        number < trm_load_acquire_u64(published) ? jobs + Int(number % UInt64(Self.places)) : nil
    }
    func routes(of job: UInt64) -> UnsafeMutablePointer<UInt8> {
        routes + Int(job % UInt64(Self.places)) * Self.commandsMaximum
    }
    func replies(of job: UInt64, partition: Int) -> UnsafeMutablePointer<ReplyWriter> {
        replies + Int(job % UInt64(Self.places)) * repliesPerJob + partition
    }

    func note(routed count: Int, of job: UInt64) { trm_store_relaxed_u64(left(job) + 2, UInt64(count)) }
    func noteEvents(of job: UInt64) { trm_store_relaxed_u64(left(job) + 5, 1) }
    func add(_ digest: TimedDigest, to job: UInt64) {
        _ = trm_fetch_add_u64(left(job) + 3, digest.value)
        _ = trm_fetch_add_u64(left(job) + 4, digest.nanoseconds)
    }
    func publish(_ account: WorkerAccount, of worker: Int) { account.write(to: own(worker) + 3) }

    /// A worker is done with a job. The last one puts the replies in order.
    func finish(_ number: UInt64) {
        guard trm_fetch_add_u64(left(number), .max) == 1 else { return }
        let job = jobs + Int(number % UInt64(Self.places))
        if job.pointee.isWanted, job.pointee.count > 0, state.router != nil { merge(number, job.pointee) }
        trm_store_release_u64(left(number) + 1, 1)
        // With enough to go on with, the reactor is let sleep until it can give several batches at once.
        if threads > 0, trm_load_relaxed_u64(published) - number <= trm_load_relaxed_u64(ahead) / 2 + 1 { wake() }
    }
    private func merge(_ number: UInt64, _ job: ExecutionJob) {
        let first = replies(of: number, partition: 0)
        let all = first + merged
        let routes = routes(of: number)
        for writer in 0...several { (first + writer).pointee.handOver() }
        all.pointee.beginBatch(count: job.count, isWanted: true)
        var offsets = InlineArray<65, Int>(repeating: 0)
        for index in 0..<Int(trm_load_relaxed_u64(left(number) + 2)) {
            let writer = routes[index] == PartitionRouter.several ? several : Int(routes[index])
            offsets[writer] += (first + writer).pointee.copyReply(at: offsets[writer], to: &all.pointee)
        }
        if job.judged != nil { all.pointee.finishAll() }
        _ = all.pointee.endBatch()
        for writer in 0...several {
            all.pointee.expires(at: (first + writer).pointee.expiresAt)
            (first + writer).pointee.removeAll(freesLarge: true)
        }
    }

    /// A worker stands before a command that touches several partitions: the first one executes it, and waits for the others.
    func arrive(_ worker: Int, at crossing: UInt64) {
        trm_store_release_u64(own(worker) + 1, crossing)
        if worker > 0 { rouse(0) }
    }
    func haveArrived(at crossing: UInt64) -> Bool {
        (1..<workers.count).allSatisfy { trm_load_acquire_u64(own($0) + 1) >= crossing }
    }
    func goOn(after crossing: UInt64) {
        trm_store_release_u64(crossed, crossing)
        for worker in 1..<workers.count { rouse(worker) }
    }
    func isCrossed(_ crossing: UInt64) -> Bool { trm_load_acquire_u64(crossed) >= crossing }

    // MARK: Threads

    private func start(_ cpus: [Int], prefix: String) {
        for number in 0..<threads {
            var handle = trm_thread()
            let cpu = Int32(number < cpus.count ? cpus[number] : -1)
            let started = trm_thread_start(
                &handle,
                {
                    let worker = Unmanaged<PartitionWorker>.fromOpaque($0!).takeUnretainedValue()
                    worker.crew.run(worker)
                }, Unmanaged.passUnretained(workers[number]).toOpaque(), cpu, "\(prefix)-exec-\(number)")
            guard started == 0 else { return }
            handles.append(handle)
        }
    }
    /// Whether every thread runs. If not, none may be given anything.
    var isComplete: Bool { isDriven || handles.count == threads }
    func step(_ worker: Int) -> Bool { workers[worker].step() }

    private func run(_ worker: PartitionWorker) {
        _ = trm_set_timer_slack(1)
        failure.bindToThread()
        let sleeps = own(worker.number)
        var idleSince: UInt64 = 0
        while trm_load_acquire_u64(ending) == 0 {
            // It may get on without coming to the end of a batch.
            let isBusy = worker.canStep
            if worker.step() || isBusy {
                idleSince = 0
                continue
            }
            if idle.spinNanoseconds > 0 {
                let now = trm_monotonic_nanoseconds()
                if idleSince == 0 { idleSince = now }
                if now - idleSince < idle.spinNanoseconds {
                    trm_pause()
                    continue
                }
            }
            // Either whoever has work for this thread sees that it sleeps, or this thread sees the work.
            trm_store_relaxed_u64(sleeps, 1)
            trm_fence()
            if !worker.canStep, trm_load_acquire_u64(ending) == 0 {
                // A second at most, so that a missed wake-up can never become a standstill.
                trm_word_wait(UnsafeMutableRawPointer(sleeps).assumingMemoryBound(to: UInt32.self), 1, 1_000_000_000)
            }
            trm_store_relaxed_u64(sleeps, 0)
            idleSince = 0
        }
    }
    private func rouse(_ worker: Int) {
        let sleeps = own(worker)
        trm_fence()
        guard trm_load_relaxed_u64(sleeps) != 0, trm_exchange_u64(sleeps, 0) != 0 else { return }
        _ = trm_fetch_add_u64(sleeps + 2, 1)
        trm_word_wake(UnsafeMutableRawPointer(sleeps).assumingMemoryBound(to: UInt32.self))
    }
}
