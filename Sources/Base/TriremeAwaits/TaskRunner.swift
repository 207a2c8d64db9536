// Runs answered tasks on the thread that has taken their replies, so that an await wakes no further thread and stays in one cache.
import CTriremeMemory
import CTriremeThread
import DequeModule
import Glibc
import Synchronization
import TriremeRequests

/// It belongs to a *loop*: code that takes replies, on one thread at a time. A task may block that thread. The ``TaskWatch`` then gives the loop
/// another one, with the tasks that wait and all else that the loop owns. The former thread ends once its task suspends.
package final class TaskRunner: @unchecked Sendable {
    /// What a thread knows of the task that it runs.
    private struct Seat {
        var job: UnownedJob?
        var call: Unmanaged<AwaitedCall>?
    }
    /// Their next commands leave together. More would keep a reactor waiting for longer than a partial batch does.
    private static var jobsTogether: Int { 512 }
    /// With so many threads blocked, tasks go to Swift's pool, which bounds its threads.
    private static var straysMaximum: Int { 4 }
    /// With thousands of tasks, their memory is in no cache when their replies come.
    private static var lookAhead: Int { 4 }
    private static let seatKey: pthread_key_t = {
        var key: pthread_key_t = 0
        precondition(pthread_key_create(&key, nil) == 0, "the process has used up its keys for thread-local values")
        return key
    }()
    /// Two zero words are Swift's ABI for "no actor": compilers emit them for each hop to the pool. A job that runs on that executor goes on in
    /// its own code, and can enter an idle actor at once. The public way, through `globalConcurrentExecutor`, sends each such hop through the pool.
    private static var noActor: UnownedSerialExecutor { unsafeBitCast((0, 0), to: UnownedSerialExecutor.self) }

    private let mediumPriority: UInt8 = TaskPriority.medium.rawValue
    let presence: LoopPresence = LoopPresence()
    @exclusivity(unchecked) private var ready: Deque<UnownedJob> = Deque()
    /// What the tasks have submitted meanwhile.
    @exclusivity(unchecked) private var kept: [Unmanaged<AwaitedCall>] = []
    /// Jobs for other executors. The loop may hold a lock while it adds them, and an executor may run a job at once.
    @exclusivity(unchecked) private var foreign: [(job: UnownedJob, executor: any TaskExecutor)] = []
    /// It stays set where another thread takes the loop.
    @exclusivity(unchecked) private var isInJobs: Bool = false
    /// Those of the loop's first thread. A successor inherits the watch's.
    private var processors: trm_processors?
    @exclusivity(unchecked) private var pace: TaskPace = TaskPace()

    package init() {}

    /// The loop's thread calls it before it runs tasks, or after it has run the last one.
    ///
    /// - Parameter start: starts a thread that goes on with the loop, and returns whether it could.
    package func onReplacement(_ start: @escaping @Sendable () -> Bool) { presence.startSuccessor = start }

    /// Whether the calling thread is in a task that some runner has resumed.
    package static var isInTask: Bool { pthread_getspecific(seatKey) != nil }

    /// Any thread calls it after it has left work for the loop.
    package func noteWork() { presence.noteWork() }

    /// Takes the call with which the running task suspends. A task that it has started in place is not that task, which may yet block.
    @inline(__always) static func keeps(_ call: Unmanaged<AwaitedCall>, of job: UnownedJob) -> Bool {
        guard let seat = pthread_getspecific(seatKey)?.assumingMemoryBound(to: Seat.self),
            seat.pointee.job.map(address) == address(of: job)
        else { return false }
        seat.pointee.call = call
        return true
    }
    private static func address(of job: UnownedJob) -> UnsafeRawPointer {
        unsafeBitCast(job, to: UnsafeRawPointer.self)
    }

    // MARK: The loop's thread

    /// - Parameter executor: the one that the task prefers.
    @inline(__always) func add(_ job: UnownedJob, on executor: (any TaskExecutor)?) {
        // In the pool, a task of low priority lets others pass.
        guard executor == nil, !(1..<mediumPriority).contains(job.priority.rawValue) else {
            return foreign.append((job, executor ?? globalConcurrentExecutor))
        }
        ready.append(job)
    }

    /// The loop must not sleep while this holds.
    package var hasWork: Bool { !ready.isEmpty || !kept.isEmpty || !foreign.isEmpty }

    /// Runs some of the tasks, and submits their next calls.
    ///
    /// - Parameter hasOtherWork: whether more than these tasks would wait for a blocked thread.
    /// - Returns: false where another thread has the loop now. The caller must then leave it without touching anything.
    package func run(hasOtherWork: () -> Bool) -> Bool {
        if exchange(&isInJobs, with: false) { takeOver() }
        if !foreign.isEmpty { passOnForeign() }
        guard hasWork else { return true }
        if processors == nil { processors = trm_processors_of_thread() }
        let now: UInt64 = monotonicNanoseconds()
        guard presence.canBeReplaced, presence.strays < Self.straysMaximum, pace.begin(now: now) else {
            leaveToPool()
            return true
        }
        presence.beginTasks { ready.count > 1 || !kept.isEmpty || hasOtherWork() }
        var seat: Seat = Seat()
        isInJobs = true
        let hasLoop: Bool = withUnsafeMutablePointer(to: &seat) { seat in
            pthread_setspecific(Self.seatKey, seat)
            defer { pthread_setspecific(Self.seatKey, nil) }
            return runJobs(seat)
        }
        guard hasLoop else {
            if let call = seat.call { call.takeUnretainedValue().taker.take(call) }
            return false
        }
        isInJobs = false
        presence.endTasks()
        submitKept()
        return true
    }

    private func takeOver() {
        if var processors { trm_use_processors(&processors) }
        pace.noteBlocked(now: monotonicNanoseconds())
    }

    private func passOnForeign() {
        for (job, executor) in foreign { executor.enqueue(job) }
        foreign.removeAll(keepingCapacity: true)
    }

    private func runJobs(_ seat: UnsafeMutablePointer<Seat>) -> Bool {
        let presence: LoopPresence = presence
        for count in 1...Self.jobsTogether {
            guard let job = ready.popFirst() else { break }
            if ready.count >= Self.lookAhead {
                let task: UnsafeRawPointer = Self.address(of: ready[Self.lookAhead - 1])
                for line in 0..<10 { trm_prefetch_line_to_write(task + 64 * line) }
            }
            seat.pointee.job = job
            guard presence.during({ job.runSynchronously(on: Self.noActor) }) else { return false }
            if let call = seat.pointee.call.take() { kept.append(call) }
            if TaskPace.isTimed(count) || ready.isEmpty, !pace.note(count, now: monotonicNanoseconds()) { break }
        }
        return true
    }

    /// Leaves no task waiting. The loop calls it before it ends, or does something that may take long.
    package func leaveToPool() {
        passOnForeign()
        while let job = ready.popFirst() { globalConcurrentExecutor.enqueue(job) }
        submitKept()
    }

    private func submitKept() {
        var first: Int = 0
        while first < kept.count {
            let taker: any CallTaker = kept[first].takeUnretainedValue().taker
            var end: Int = first + 1
            while end < kept.count, kept[end]._withUnsafeGuaranteedRef({ $0.taker === taker }) { end += 1 }
            taker.take(kept[first..<end], from: self)
            first = end
        }
        kept.removeAll(keepingCapacity: true)
    }
}
