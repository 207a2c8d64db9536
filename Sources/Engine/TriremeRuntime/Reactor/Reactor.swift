// The event loop of one replica: one pinned thread, one io_uring for disk and network (ARCHITECTURE, principle 5).
import CTrireme
import Glibc
import Synchronization
import TriremeCore
import TriremeStorage
import TriremeTransport

/// What stands around an engine; made on the reactor's thread, where it is used.
public struct Neighbours {
    public var application: any Application
    public var gateway: any Gateway
    public init(application: any Application, gateway: any Gateway) {
        self.application = application
        self.gateway = gateway
    }
}

/// Runs one replica on a thread of its own, from ``start()`` until ``stop()`` or a failure.
public final class Reactor: @unchecked Sendable {
    enum State: UInt64 {
        case starting = 0
        case running = 1
        case ended = 2
    }
    public let options: ReactorOptions
    public let waker: Waker
    /// Used on the reactor's thread only.
    let observer: any ReactorObserver
    let makeNeighbours: (BufferPool, Waker) -> Neighbours
    /// Called on the reactor's thread when it has ended, with the reason if it did so by itself. Ports and files are free again.
    let onEnd: (RuntimeError?) -> Void

    // Words that other threads read or write.
    private let words: UnsafeMutablePointer<UInt64>
    private var state: UnsafeMutablePointer<UInt64> { words }
    private var stopping: UnsafeMutablePointer<UInt64> { words + 16 }
    /// Bytes read by the start, and those of the snapshot.
    private var progress: UnsafeMutablePointer<UInt64> { words + 32 }
    /// Written before `state` becomes `ended`.
    private var error: RuntimeError?
    /// Written by ``start(whileTrue:)``.
    private var thread: trm_thread?
    private let isJoined = Mutex(false)
    /// What other threads see of this replica.
    public let board: ReportBoard
    public let addresses: AddressDesk
    public let requests = ShardRequests()
    let errands = Mutex(Errands())
    let polledQueues: PolledQueues = PolledQueues()
    /// Other threads look after a replica at rest less often.
    package let isResting: Atomic<Bool> = Atomic(false)
    /// Whether another thread waits for a shard that may be at rest.
    let isRoused: Atomic<Bool> = Atomic(false)

    public init(
        _ options: ReactorOptions, observer: any ReactorObserver, onEnd: @escaping (RuntimeError?) -> Void,
        neighbours: @escaping (BufferPool, Waker) -> Neighbours
    ) throws(RuntimeError) {
        self.options = options
        self.observer = observer
        addresses = AddressDesk(options.introduction)
        waker = try Waker()
        makeNeighbours = neighbours
        self.onEnd = onEnd
        words = .allocate(capacity: 48)
        words.initialize(repeating: 0, count: 48)
        board = ReportBoard(ReplicaReport(starting: options.engine.core))
    }
    deinit {
        words.deallocate()
        // Nobody has waited for the thread, which may be this one.
        if let thread, !isJoined.withLock({ $0 }) { trm_thread_detach(thread) }
    }

    /// Starts the thread and waits until the replica runs or was refused.
    ///
    /// - Parameter goesOn: asked ten times a second; the start is given up when it says no.
    public func start(whileTrue goesOn: (StartProgress) -> Bool = { _ in true }) throws(RuntimeError) {
        let me = Unmanaged.passRetained(self)
        var thread = trm_thread()
        let started = trm_thread_start(
            &thread, { Unmanaged<Reactor>.fromOpaque($0!).takeRetainedValue().main() }, me.toOpaque(),
            Int32(options.placement.reactorCPU ?? -1),
            options.shard == nil ? "trireme-\(options.identity.replica)" : options.threadPrefix)
        guard started == 0 else {
            me.release()
            throw RuntimeError(
                .machine,
                "the reactor's thread could not be started (errno \(-started))"
                    + (started == -EINVAL ? ": give it a CPU of this process' cpuset" : ""))
        }
        self.thread = thread
        var rounds = 0
        var isGivenUp = false
        while trm_load_acquire_u64(state) == State.starting.rawValue {
            usleep(200)
            rounds += 1
            guard rounds % 500 == 0, !isGivenUp else { continue }
            let reached = StartProgress(
                readBytes: trm_load_relaxed_u64(progress), snapshotBytes: trm_load_relaxed_u64(progress + 1))
            isGivenUp = !goesOn(reached)
            if isGivenUp { trm_store_release_u64(stopping, 1) }
        }
        if isGivenUp {
            // It may have begun to run at the same moment.
            join()
            throw error ?? RuntimeError(Self.interrupted)
        }
        if trm_load_acquire_u64(state) == State.ended.rawValue, let error {
            join()
            throw error
        }
    }

    /// Ends the loop and waits for the thread. Any thread, more than once; the reactor's own ends after the present turn.
    public func stop() {
        requestStop()
        join()
    }
    /// Ends the loop after the present turn, without waiting.
    public func requestStop() {
        trm_store_release_u64(stopping, 1)
        waker.wake()
    }
    private func join() {
        guard let thread, !trm_thread_is_current(thread) else { return }
        isJoined.withLock { isJoined in
            if !isJoined { _ = trm_thread_join(thread) }
            isJoined = true
        }
    }
    /// Whether the caller runs within this reactor's turns. Once the thread has ended, another one may get its ID.
    public var isCurrent: Bool { !hasEnded && thread.map(trm_thread_is_current) == true }
    public var hasEnded: Bool { trm_load_acquire_u64(state) == State.ended.rawValue }
    /// Why the replica ended by itself; nil while it runs and after ``stop()``.
    public var failure: Sentence? { hasEnded ? error?.sentence : nil }

    /// Any thread. The shard takes it within a hundredth of a second.
    public func send(_ request: ShardRequest) {
        requests.add(request)
        rouse()
    }
    /// Another thread calls this now and then while the reactor polls its card.
    public func reviewCard() { if polledQueues.needNewSockets() { send(.renewSockets) } }

    /// See ``ShardRequests/askForSnapshot()``.
    public func askForSnapshot() -> UInt64 {
        defer { rouse() }
        return requests.askForSnapshot()
    }
    /// Any thread. Ends a shard's rest, so that it takes requests and reports a hundred times a second again.
    public func rouse() {
        isRoused.store(true, ordering: .releasing)
        waker.wake()
    }

    /// Asks for a change of the members: this replica orders for as long as that takes.
    ///
    /// - Returns: the change in flight, which is an earlier one if that has not ended.
    public func begin(_ errand: MemberErrand) -> MemberErrand {
        defer { rouse() }
        return errands.withLock { errands in
            errands.dropFinished()
            errands.change = errands.change ?? errand
            return errands.change!
        }
    }
    /// Whether an earlier change of a member, or with `nil` of the quorums, may still take effect.
    public func hasUnresolvedChange(of member: ReplicaID?) -> Bool {
        let earlier = errands.withLock { errands in
            errands.dropFinished()
            return errands.unresolved[member]
        }
        return earlier?.mayStillTakeEffect(board.report) ?? false
    }
    public func begin(_ errand: BarrierErrand) {
        errands.withLock { $0.barriers.append(errand) }
        rouse()
    }
    public func begin(_ errand: ImageErrand) {
        errands.withLock { $0.images.append(errand) }
        rouse()
    }
    package func begin(_ errand: MomentErrand) {
        errands.withLock { $0.moments.append(errand) }
        rouse()
    }

    // MARK: The thread

    private func main() {
        _ = trm_set_timer_slack(1)
        do {
            try run()
        } catch {
            self.error = error
        }
        trm_store_release_u64(state, State.ended.rawValue)
        board.close()
        onEnd(error)
    }

    static let interrupted = StorageError(
        .interrupted, "the replica was told to end while it started; nothing is lost")
    var isStopping: Bool { trm_load_acquire_u64(stopping) != 0 }
    func announce(_ reached: StartProgress) {
        trm_store_relaxed_u64(progress, reached.readBytes)
        trm_store_relaxed_u64(progress + 1, reached.snapshotBytes)
    }
    func announceRunning() { trm_store_release_u64(state, State.running.rawValue) }
}
