// One thread's part of execution: it goes through every batch and executes the commands of its own partitions.
import CTrireme
import TriremeCore
import TriremeRuntime
import TriremeStateMachine
import TriremeWire

/// Works in steps that never wait, so that a thread, the reactor or a simulation can drive it.
///
/// Commands of one partition are gathered from the batch, which costs a copy, so that the partition gets a batch of its own with the same
/// stride: a state machine that looks ahead in its batch is as fast as alone. With one partition the batch is taken as it is.
final class PartitionWorker {
    unowned(unsafe) let crew: ExecutionCrew
    let number: Int
    /// Its partitions: this one, and every so many after it.
    private let workers: Int
    private let allPartitions: Int
    private let record: CallRecord
    private let rules: ReplyRules

    /// The job under way or next.
    @exclusivity(unchecked) private var next: UInt64 = 0
    @exclusivity(unchecked) private var isUnderWay = false
    /// Within its batch: the next command, where it lies, and how many there are.
    @exclusivity(unchecked) private var index = 0
    @exclusivity(unchecked) private var offset = 0
    @exclusivity(unchecked) private var found = 0
    /// The batch waits before commands that touch several partitions.
    @exclusivity(unchecked) private var isAtCrossing = false
    @exclusivity(unchecked) private var crossings: UInt64 = 0
    @exclusivity(unchecked) private var account = WorkerAccount()

    private struct Share {
        /// Nil for another worker's partition.
        var memory: UnsafeMutableRawPointer?
        /// For each command, its number in the ordered batch.
        var numbers: UnsafeMutablePointer<UInt16>?
        var bytes = 0
        var count = 0
    }
    private let shares: UnsafeMutablePointer<Share>
    /// Partitions of the batch's commands; the first worker writes them where the replies are put in order.
    private let scratch: UnsafeMutablePointer<UInt8>

    init(_ number: Int, of workers: Int, _ crew: ExecutionCrew) {
        self.number = number
        self.workers = workers
        self.crew = crew
        record = crew.calls.record(ofThread: 1 + number)
        rules = crew.rules
        let partitions = crew.state.count
        allPartitions = partitions
        shares = .allocate(capacity: partitions)
        for partition in 0..<partitions {
            let isMine = partitions > 1 && partition % workers == number
            let memory =
                isMine ? UnsafeMutableRawPointer.allocate(byteCount: Limits.batchBytesMaximum, alignment: 64) : nil
            let numbers = isMine ? UnsafeMutablePointer<UInt16>.allocate(capacity: ExecutionCrew.commandsMaximum) : nil
            (shares + partition).initialize(to: Share(memory: memory, numbers: numbers))
        }
        scratch = .allocate(capacity: ExecutionCrew.commandsMaximum)
        tell()
    }
    deinit {
        for partition in 0..<allPartitions {
            shares[partition].memory?.deallocate()
            shares[partition].numbers?.deallocate()
        }
        shares.deallocate()
        scratch.deallocate()
    }
    private var partitions: StrideTo<Int> { stride(from: number, to: allPartitions, by: workers) }

    /// Whether ``step()`` would do anything.
    var canStep: Bool {
        guard !crew.failure.isSet else { return false }
        guard isAtCrossing else { return crew.job(next) != nil }
        return number == 0 ? crew.haveArrived(at: crossings + 1) : crew.isCrossed(crossings + 1)
    }

    /// Goes on as far as that is possible without waiting for other workers, to the end of one job at most. Returns whether it got there.
    func step() -> Bool {
        guard canStep, let job = crew.job(next) else { return false }
        let since = trm_monotonic_nanoseconds()
        record.enter(job.pointee.call)
        let isDone = crew.textKeys.during { execute(job) }
        record.leave()
        if !job.pointee.isDigest { account.busyNanoseconds &+= trm_monotonic_nanoseconds() &- since }
        // The job never finishes, so nobody gets its replies or events ◆.
        if crew.failure.isSet { crew.wake() }
        guard isDone, !crew.failure.isSet else { return false }
        isUnderWay = false
        tell()
        crew.finish(next)
        next += 1
        return true
    }
    private func tell() {
        (account.snapshotBacklogBytes, account.nextTimer) = (0, .max)
        for partition in partitions {
            account.nextTimer = min(account.nextTimer, crew.state.machines[partition].nextTimer)
            account.snapshotBacklogBytes += UInt64(crew.state.machines[partition].snapshotBacklogBytes)
            account.longestSnapshotPause = max(account.longestSnapshotPause, crew.snapshots[partition].longestPause)
        }
        crew.publish(account, of: number)
    }

    private func execute(_ job: UnsafePointer<ExecutionJob>) -> Bool {
        switch job.pointee.work {
        case .batch, .reads:
            if !isUnderWay {
                for partition in partitions {
                    let replies = crew.replies(of: next, partition: partition)
                    let hasFired = job.pointee.begin(
                        crew.state.machines[partition], record, events: &replies.pointee.events)
                    if hasFired { account.timersFired += 1 }
                }
            }
            if job.pointee.count > 0, crew.state.router == nil {
                apply(job, job.pointee.payload, count: job.pointee.count, job.pointee.origins, to: 0)
            } else if job.pointee.count > 0, !executeShares(job) {
                return false
            }
            for partition in partitions {
                let replies = crew.replies(of: next, partition: partition)
                job.pointee.end(crew.state.machines[partition], record, events: &replies.pointee.events)
                if replies.pointee.hasFeedEntries { crew.noteEvents(of: next) }
            }
            account.batches &+= 1
        case .beginSnapshot:
            for partition in partitions { crew.snapshots[partition].begin(version: job.pointee.version) }
        case .continueSnapshot(let partition, let budget):
            if partition % workers == number { crew.snapshots[partition].fill(budgetBytes: budget) }
        case .endSnapshot: for partition in partitions { crew.snapshots[partition].end() }
        case .tidy: crew.state.tidying?.run(partitions)
        case .digest(let number): crew.add(crew.digests.begin(number, of: partitions), to: next)
        }
        return true
    }

    private func apply(
        _ job: UnsafePointer<ExecutionJob>, _ bytes: UnsafeRawBufferPointer, count: Int, _ origins: CommandOrigins,
        to partition: Int
    ) {
        let replies = crew.replies(of: next, partition: partition)
        job.pointee.forEachCall(bytes, count: count, origins: origins, record) { batch in
            replies.pointee.beginBatch(count: batch.count, isWanted: job.pointee.isWanted, excess: job.pointee.excess)
            if job.pointee.isReads {
                if !job.pointee.isWithdrawn(batch) {
                    crew.state.machines[partition].answer(queries: batch, replies: &replies.pointee)
                }
            } else {
                crew.state.machines[partition].apply(batch, replies: &replies.pointee)
            }
            replies.pointee.check(rules, slot: job.pointee.slot)
            // To be put in order with those of other partitions, or kept, each command needs one.
            if crew.state.router != nil || job.pointee.judged != nil || job.pointee.isRemote {
                replies.pointee.finishAll()
            }
            _ = replies.pointee.endBatch()
        }
        account.commands &+= UInt64(count)
    }

    // MARK: Several partitions

    private func executeShares(_ job: UnsafePointer<ExecutionJob>) -> Bool {
        let routes = number == 0 ? crew.routes(of: next) : scratch
        if !isUnderWay {
            isUnderWay = true
            (index, offset, found) = (0, 0, 0)
            let router = crew.state.router!
            job.pointee.forEachCall(job.pointee.payload, count: job.pointee.count, origins: job.pointee.origins, record)
            {
                batch in
                found +=
                    job.pointee.isReads
                    ? router.route(queries: batch, among: crew.state.count, into: routes + found)
                    : router.route(batch, among: crew.state.count, into: routes)
            }
            if number == 0 { crew.note(routed: found, of: next) }
        }
        while true {
            if isAtCrossing {
                guard canStep else { return false }
                cross(job, routes)
            }
            if allPartitions == 1 || job.pointee.count == 1 {
                // Nothing has to be picked out, and a large command is not copied.
                let run = advance(job, routes, over: { $0 != PartitionRouter.several })
                let partition = run.count > 0 ? Int(routes[index - 1]) : nil
                if let partition, partition % workers == number {
                    apply(job, run.bytes, count: run.count, run.origins, to: partition)
                }
            } else {
                gather(job, routes)
                applyShares(job)
            }
            guard index < found else { return true }
            isAtCrossing = true
            crew.arrive(number, at: crossings + 1)
        }
    }

    private func applyShares(_ job: UnsafePointer<ExecutionJob>) {
        for partition in partitions where shares[partition].count > 0 {
            let share = shares[partition]
            var origins = job.pointee.origins
            origins.numbers = UnsafePointer(share.numbers)
            apply(
                job, UnsafeRawBufferPointer(start: share.memory, count: share.bytes), count: share.count, origins,
                to: partition)
            (shares[partition].bytes, shares[partition].count) = (0, 0)
        }
    }

    /// Goes on over commands with such routes. Returns where they lie.
    private func advance(
        _ job: UnsafePointer<ExecutionJob>, _ routes: UnsafePointer<UInt8>, over isMeant: (UInt8) -> Bool
    ) -> (bytes: UnsafeRawBufferPointer, count: Int, origins: CommandOrigins) {
        let (first, start) = (index, offset)
        while index < found, isMeant(routes[index]) {
            offset &+= job.pointee.footprint(at: offset)
            index &+= 1
        }
        return (
            UnsafeRawBufferPointer(rebasing: job.pointee.payload[start..<offset]), index - first,
            job.pointee.origins.dropFirst(first)
        )
    }

    /// Copies this worker's commands up to the next one that touches several partitions.
    private func gather(_ job: UnsafePointer<ExecutionJob>, _ routes: UnsafePointer<UInt8>) {
        let job = job.pointee
        let base = job.payload.baseAddress!
        var (next, offset) = (index, offset)
        while next < found, routes[next] != PartitionRouter.several {
            let footprint = job.footprint(at: offset)
            let share = shares + Int(routes[next])
            if let memory = share.pointee.memory {
                let target = memory + share.pointee.bytes
                if footprint == 64 {
                    // The usual size needs no call.
                    target.copyMemory(from: base + offset, byteCount: 64)
                } else {
                    target.copyMemory(from: base + offset, byteCount: footprint)
                }
                share.pointee.numbers.unsafelyUnwrapped[share.pointee.count] = UInt16(
                    truncatingIfNeeded: job.origins.number(of: next))
                share.pointee.bytes &+= footprint
                share.pointee.count &+= 1
            }
            offset &+= footprint
            next &+= 1
        }
        (index, self.offset) = (next, offset)
    }

    /// All commands in a row that touch several partitions: the first worker executes them once all stand here.
    private func cross(_ job: UnsafePointer<ExecutionJob>, _ routes: UnsafePointer<UInt8>) {
        let run = advance(job, routes, over: { $0 == PartitionRouter.several })
        crossings += 1
        isAtCrossing = false
        guard number == 0 else { return }
        let replies = crew.replies(of: next, partition: crew.state.count)
        job.pointee.forEachCall(run.bytes, count: run.count, origins: run.origins, record) { batch in
            replies.pointee.beginBatch(count: batch.count, isWanted: job.pointee.isWanted, excess: job.pointee.excess)
            if job.pointee.isReads {
                if !job.pointee.isWithdrawn(batch) {
                    crew.state.router!.answer(batch, from: crew.state.machines, replies: &replies.pointee)
                }
            } else {
                crew.state.router!.apply(batch, to: crew.state.machines, replies: &replies.pointee)
            }
            replies.pointee.check(rules, slot: job.pointee.slot)
            replies.pointee.finishAll()
            _ = replies.pointee.endBatch()
        }
        if replies.pointee.hasFeedEntries { crew.noteEvents(of: next) }
        account.commands &+= UInt64(run.count)
        crew.goOn(after: crossings)
    }
}
