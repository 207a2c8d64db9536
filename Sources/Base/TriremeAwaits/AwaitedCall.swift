// One command or read of a task that waits for its outcome, at a replica in this process or at a remote one. Any thread.
import Synchronization
import TriremeConfiguration
import TriremeRequests

/// Whoever ends it first resumes the task: the outcome, a cancellation or a timeout.
///
/// It is an actor only because a hop to an actor hands the task's job to that actor's executor. The call is its own executor, and keeps the job.
/// So a ``TaskRunner`` can run many answered tasks in a row, where continuations would send each through Swift's pool.
///
/// A cancellation handler costs as much as the rest of an await. So a task first waits without one, until it is ended or ``alert(through:)``ed.
@usableFromInline package actor AwaitedCall: SerialExecutor {
    @usableFromInline package typealias Reply = (reply: [UInt8], position: CommandPosition)

    private enum Bit {
        /// The task is suspended. Whoever clears this resumes it.
        static var isParked: UInt8 { 1 }
        static var isAlerted: UInt8 { 2 }
        /// Without this no replica has it, and nobody executes it.
        static var isInFlight: UInt8 { 4 }
        // At most one of these is ever set.
        static var hasOutcome: UInt8 { 8 }
        static var isCancelled: UInt8 { 16 }
        static var isLate: UInt8 { 32 }
        static var ends: UInt8 { hasOutcome | isCancelled | isLate }
    }
    /// What few calls have. The task makes it before the call begins.
    private final class Extras {
        /// The executor that the task prefers. It goes on there, and neither in a runner nor in Swift's pool.
        var home: (any TaskExecutor)?
        var errand: (any Sendable)?
    }
    private indirect enum Rare {
        case longReply([UInt8])
        case failure(TriremeError)
    }

    // What a reply touches comes first, in two cache lines. Few bytes need no allocation.
    private nonisolated let state: Atomic<UInt8> = Atomic(Bit.isParked)
    // The task writes these two before another thread can resume it.
    @exclusivity(unchecked) private nonisolated(unsafe) var hasBegun: Bool = false
    @exclusivity(unchecked) private nonisolated(unsafe) var job: UnownedJob?
    @exclusivity(unchecked) private nonisolated(unsafe) var extras: Extras?
    // The outcome is written once, and read only after ``Bit/hasOutcome``.
    @exclusivity(unchecked) private nonisolated(unsafe) var rare: Rare?
    @exclusivity(unchecked) private nonisolated(unsafe) var place: CommandPosition?
    @exclusivity(unchecked) private nonisolated(unsafe) var replyCount: UInt8 = 0
    @exclusivity(unchecked) private nonisolated(unsafe) var shortReply: InlineArray<4, UInt64> = InlineArray(
        repeating: 0)
    /// Why the task has stopped waiting. The taker may yet write an outcome.
    @exclusivity(unchecked) private nonisolated(unsafe) var abandonment: Rare?
    @exclusivity(unchecked) private nonisolated(unsafe) var longRequest: [UInt8]?
    /// The caller's handle keeps it while the task waits.
    nonisolated unowned(unsafe) let taker: any CallTaker
    /// Its neighbour in the taker's list.
    @exclusivity(unchecked) package nonisolated(unsafe) var link: UInt = 0
    package nonisolated let terms: CallTerms
    @exclusivity(unchecked) private nonisolated(unsafe) var requestCount: UInt8 = 0
    @exclusivity(unchecked) private nonisolated(unsafe) var shortRequest: InlineArray<10, UInt64> = InlineArray(
        repeating: 0)

    /// Give it its bytes with `fill`, and then ``run(keeping:)`` it.
    ///
    /// - Throws: where the task is cancelled already.
    package init(_ terms: CallTerms, to taker: any CallTaker) throws(TriremeError) {
        let (isCancelled, preferred): (Bool, UnownedTaskExecutor?) = withUnsafeCurrentTask {
            ($0?.isCancelled == true, $0?.unownedTaskExecutor)
        }
        guard !isCancelled else { throw taker.error(of: .cancelled, isRead: terms.isRead, isInFlight: false) }
        (self.terms, self.taker) = (terms, taker)
        guard let preferred else { return }
        extras = Extras()
        extras?.home = preferred.asTaskExecutor()
    }
}

nonisolated extension AwaitedCall {
    // MARK: The task

    @usableFromInline package func fill(_ bytes: [UInt8]) { longRequest = bytes }
    @usableFromInline package func fill(_ bytes: UnsafeRawBufferPointer) {
        guard bytes.count <= MemoryLayout.size(ofValue: shortRequest) else { return fill(Array(bytes)) }
        requestCount = UInt8(bytes.count)
        withUnsafeMutableBytes(of: &shortRequest) { $0.copyMemory(from: bytes) }
    }

    /// What only one kind of taker knows, such as a request for a hold. Set it before the call runs.
    package var errand: (any Sendable)? {
        get { extras?.errand }
        set {
            extras = extras ?? Extras()
            extras?.errand = newValue
        }
    }
    private var executor: any TaskExecutor { extras?.home ?? globalConcurrentExecutor }

    /// Returns once the call is over, in the caller's isolation.
    ///
    /// - Parameter handle: the replica or the client, which would end if the caller had the last reference.
    @inlinable @inline(__always) package nonisolated(nonsending) func run(keeping handle: AnyObject) async {
        if await !Self.park(at: self) { await waitForEnd() }
        extendLifetime(handle)
    }

    /// The whole await of the raw layer.
    @inlinable @inline(__always) package nonisolated(nonsending) func reply(
        to bytes: [UInt8], keeping handle: AnyObject
    )
        async throws(TriremeError) -> Reply
    {
        fill(bytes)
        await run(keeping: handle)
        return (try reply(), position)
    }

    /// The hop to it is the wait. Returns whether the call has its outcome. Its body runs on whichever thread resumes the task, so it touches no isolated state.
    @usableFromInline @inline(never) static func park(at call: isolated AwaitedCall) -> Bool {
        precondition(call.hasBegun, "a task has reached its call without the hop that submits it")
        return call.state.load(ordering: .acquiring) & Bit.hasOutcome != 0
    }

    @usableFromInline @inline(never) nonisolated(nonsending) func waitForEnd() async {
        await withTaskCancellationHandler {
            _ = await Self.park(at: self)
        } onCancel: {
            resume(with: Bit.isCancelled, through: nil)
        }
        let found: UInt8 = state.load(ordering: .acquiring)
        guard found & Bit.hasOutcome == 0 else { return }
        abandonment = .failure(
            taker.error(
                of: found & Bit.isLate != 0 ? .late : .cancelled, isRead: terms.isRead,
                isInFlight: found & Bit.isInFlight != 0))
    }

    @usableFromInline package var unownedExecutor: UnownedSerialExecutor { UnownedSerialExecutor(ordinary: self) }

    /// Swift calls it on the task's thread. Once another thread can resume the task, this object may be gone.
    @usableFromInline package func enqueue(_ parked: consuming ExecutorJob) {
        let parked: UnownedJob = UnownedJob(parked)
        job = parked
        guard exchange(&hasBegun, with: true) else {
            let reference: Unmanaged<AwaitedCall> = .passRetained(self)
            if !TaskRunner.keeps(reference, of: parked) { taker.take(reference) }
            return
        }
        let executor: any TaskExecutor = executor
        if state.bitwiseOr(Bit.isParked, ordering: .acquiringAndReleasing).oldValue & Bit.ends != 0 {
            executor.enqueue(parked)
        }
    }

    /// Once it is over. It does nothing where the call has failed.
    @usableFromInline package func withReply(_ body: (UnsafeRawBufferPointer) -> Void) {
        guard abandonment == nil else { return }
        switch rare {
        case nil:
            withUnsafeMutableBytes(of: &shortReply) {
                body(UnsafeRawBufferPointer(start: $0.baseAddress, count: Int(replyCount)))
            }
        case .longReply(let bytes): bytes.withUnsafeBytes(body)
        case .failure: break
        }
    }
    /// Once it is over.
    @usableFromInline package func reply() throws(TriremeError) -> [UInt8] {
        switch abandonment ?? rare {
        case nil: withUnsafeBytes(of: shortReply) { Array($0[..<Int(replyCount)]) }
        case .longReply(let bytes): bytes
        case .failure(let error): throw error
        }
    }
    /// Of the reply.
    @usableFromInline package var position: CommandPosition { place! }
    /// The command or the query.
    @usableFromInline package var bytes: [UInt8] {
        longRequest ?? withUnsafeBytes(of: shortRequest) { Array($0[..<Int(requestCount)]) }
    }

    // MARK: The taker

    package var isOver: Bool { state.load(ordering: .acquiring) & Bit.ends != 0 }

    /// Gives the bytes to a client, unless the call is over. Whoever ends it meanwhile learns that it may have been executed.
    ///
    /// - Returns: whether `submit` has taken them.
    @inline(__always) package func depart(_ submit: (UnsafeRawBufferPointer) throws(TriremeError) -> Void)
        throws(TriremeError) -> Bool
    {
        guard change({ $0 | Bit.isInFlight }) != nil else { return false }
        do throws(TriremeError) {
            if let longRequest {
                try longRequest.span.bytes.withUnsafeBytes(submit)
            } else {
                try shortRequest.span.bytes.extracting(first: Int(requestCount)).withUnsafeBytes(submit)
            }
        } catch {
            _ = change { $0 & ~Bit.isInFlight }
            throw error
        }
        return true
    }

    /// Call it, or ``refuse(_:)``, once at most.
    ///
    /// - Parameter runner: the calling thread's. Without one, the task goes straight to its executor.
    package func end(with outcome: RawOutcome, at position: CommandPosition?, through runner: TaskRunner?) {
        place = position
        switch outcome {
        case .reply(let bytes) where bytes.count > MemoryLayout.size(ofValue: shortReply):
            rare = .longReply(Array(bytes))
        case .reply(let bytes):
            replyCount = UInt8(bytes.count)
            withUnsafeMutableBytes(of: &shortReply) { $0.copyMemory(from: bytes) }
        case .refused(let error), .unknown(let error): rare = .failure(error)
        }
        resume(with: Bit.hasOutcome, through: runner)
    }
    package func refuse(_ error: TriremeError) { end(with: .refused(error), at: nil, through: nil) }
    package func timeOut() { resume(with: Bit.isLate, through: nil) }

    /// It takes long, so its task has to watch for a cancellation.
    package func alert(through runner: TaskRunner? = nil) {
        if state.load(ordering: .relaxed) & Bit.isAlerted == 0 { resume(with: Bit.isAlerted, through: runner) }
    }

    @inline(__always) private func resume(with bit: UInt8, through runner: TaskRunner?) {
        guard let before = change({ $0 & ~Bit.isParked | bit }), before & Bit.isParked != 0, let job else { return }
        if let runner { runner.add(job, on: extras?.home) } else { executor.enqueue(job) }
    }

    /// Returns the state before; `nil`, without a change, once it is over.
    @inline(__always) private func change(_ next: (UInt8) -> UInt8) -> UInt8? {
        var (isDone, found): (Bool, UInt8) = (false, state.load(ordering: .relaxed))
        while !isDone, found & Bit.ends == 0 {
            (isDone, found) = state.compareExchange(
                expected: found, desired: next(found), ordering: .acquiringAndReleasing)
        }
        return isDone ? found : nil
    }
}
