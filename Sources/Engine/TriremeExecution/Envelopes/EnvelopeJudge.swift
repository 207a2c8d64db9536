// Decides which commands of an enveloped batch are executed (PROTOCOL §16). The reactor's thread, at the batch's place in the order.
import TriremeRuntime
import TriremeStateMachine

/// The verdicts of one batch. They depend on numbers, counts and the order's time alone ◆.
struct EnvelopeJudge {
    private let table: SessionTable
    private let batch: JudgedBatch
    private let job: ExecutionJob
    /// A command of the batch, and its offset. Only controls are looked at.
    private var cursor = (command: 0, offset: 0)

    /// - Parameter job: its payload is the commands alone.
    init(_ job: ExecutionJob, table: SessionTable, into batch: JudgedBatch) {
        self.job = job
        self.table = table
        self.batch = batch
    }

    mutating func judge(_ runs: consuming RunTable) {
        var isMalformed = false
        while let run = runs.next() {
            isMalformed = run.count > job.count - batch.judged || run.envelope.isControl && run.count > 1
            if isMalformed { break }
            if let user = run.envelope.user { batch.note(user, ofNext: run.count, among: job.count) }
            if run.envelope.isControl { control(run.envelope) } else { judge(run) }
        }
        guard batch.judged < job.count else { return }
        give(isMalformed || runs.isMalformed ? .refuse(.malformed) : .execute, to: job.count - batch.judged)
    }

    @inline(__always)
    private mutating func judge(_ run: EnvelopeRun) {
        let (envelope, session) = (run.envelope, run.envelope.session)
        let isLate = envelope.deadline != 0 && job.timestamp > envelope.deadline
        guard session != 0 else { return give(isLate ? .refuse(.expired) : .execute, to: run.count) }
        var all = JudgedBatch.Segment(
            verdict: .execute, count: Int32(truncatingIfNeeded: run.count), session: session, number: envelope.number)
        let (oldest, time) = (envelope.oldestUnanswered, job.timestamp)
        if !isLate, let floor = table.useNext(all.numbers, of: session, oldestUnanswered: oldest, at: time) {
            all.floor = floor
            return batch.append(all)
        }
        guard let floor = table.touch(session, oldestUnanswered: oldest, at: time) else {
            return give(.refuse(.sessionEnded), to: run.count)
        }
        all.floor = floor
        split(all, isLate: isLate)
    }

    /// The session is asked first: only a new command can expire, and that becomes its outcome ◆.
    ///
    /// It changes no property. Without `mutating`, the compiler copies the judge for every run.
    @inline(never)
    private mutating func split(_ all: JudgedBatch.Segment, isLate: Bool) {
        var part = all
        while part.number < all.numbers.upperBound {
            let use = table.use(of: part.number, in: all.session)
            part.count = 1
            while part.numbers.upperBound < all.numbers.upperBound,
                table.use(of: part.numbers.upperBound, in: all.session) == use
            {
                part.count += 1
            }
            if use == .new { table.use(part.numbers, of: all.session, haveExpired: isLate) }
            part.verdict =
                switch use {
                case .new: isLate ? .refuse(.expired) : .execute
                case .executed: .repeatReply
                case .expired: .refuse(.expired)
                case .retired: .refuse(.numberRetired)
                }
            batch.append(part)
            part.number = part.numbers.upperBound
        }
    }

    @inline(never)
    private mutating func control(_ envelope: Envelope) {
        let bytes = command(batch.judged)
        guard let control = SessionControl(bytes) else {
            // Below the cluster version of holds, every release refuses one alike ◆.
            guard job.takesHolds, let control = HoldControl(bytes) else { return give(.refuse(.malformed), to: 1) }
            batch.holdControls.append(control)
            return give(.hold, to: 1)
        }
        if case .open(let idle, let limits) = control {
            guard table.count < limits.sessions else { return give(.refuse(.tooManySessions), to: 1) }
            batch.limits.append(limits)
            let session = table.open(idleMicroseconds: idle, at: job.timestamp)
            return batch.append(JudgedBatch.Segment(verdict: .opened, count: 1, session: session))
        }
        guard let floor = table.touch(envelope.session, oldestUnanswered: envelope.oldestUnanswered, at: job.timestamp)
        else { return give(.refuse(.sessionEnded), to: 1) }
        if control == .close {
            table.end(envelope.session)
            batch.closed.append(envelope.session)
        }
        batch.append(
            JudgedBatch.Segment(
                verdict: control == .close ? .closed : .keptAlive, count: 1, session: envelope.session, floor: floor))
    }
    private mutating func command(_ number: Int) -> UnsafeRawBufferPointer {
        while cursor.command < number {
            cursor = (cursor.command + 1, cursor.offset + job.checkedFootprint(at: cursor.offset))
        }
        let bytes = job.payload[cursor.offset..<cursor.offset + job.checkedFootprint(at: cursor.offset)]
        return UnsafeRawBufferPointer(rebasing: bytes.dropFirst(job.stride > 0 ? 0 : CommandLayout.headerBytes))
    }

    private func give(_ verdict: JudgedBatch.Verdict, to count: Int) {
        batch.append(JudgedBatch.Segment(verdict: verdict, count: Int32(count)))
    }
}
