// The gateway stage: gathers what the client threads have filled, and gives them their replies. The reactor's thread.
import CTrireme
import TriremeCore
import TriremeStateMachine

/// Any number of client ports over one engine. Ports are added from any thread, through a ring.
public final class ClientGateway: Gateway, ReplySink, @unchecked Sendable {
    /// Client threads of one replica, at most.
    public static let ports = 64
    private let pool: BufferPool
    /// Buffers that idle clients leave free for those that submit.
    private let spare: Int
    /// Buffers that all clients together may hold. Theirs may all wait behind large commands, whose pieces need one more.
    private let lendable: Int
    private let wake: @Sendable () -> Void
    let clock: () -> UInt64
    private let arrivals: UnsafeMutablePointer<trm_mpsc>
    private let storage: UnsafeMutableRawPointer
    /// Clients that have a port or are about to; counted by whoever makes one.
    private let clients: UnsafeMutablePointer<UInt64>
    /// Not 0 once the replica has ended.
    private var isShut: UnsafeMutablePointer<UInt64> { clients + 1 }
    /// A place stays its client's until nothing of it is left to be done.
    @exclusivity(unchecked) private(set) var ports: [ClientPort?] = [] {
        didSet { present.replace(with: ports.lazy.compactMap { $0 }) }
    }
    @exclusivity(unchecked) private var present: BorrowedList<ClientPort> = BorrowedList(capacity: ClientGateway.ports)
    /// A client has one buffer less since buffers were last lent.
    @exclusivity(unchecked) private var hasTaken: Bool = false
    @exclusivity(unchecked) private var turn = 0
    /// An own batch that is not executed yet.
    private struct Sealed {
        var port = 0
        var commands: Range<UInt64> = 0..<0
        /// Its place in the own lane.
        var sequence: UInt64 = 0
        var since: UInt64 = 0
        /// Its client has an outcome already, or it is a piece that has none.
        var isAnswered = false
    }
    @exclusivity(unchecked) private var order: [Sealed]
    @exclusivity(unchecked) private var sealedSequence: UInt64 = 0
    @exclusivity(unchecked) private var orderHead = 0
    @exclusivity(unchecked) private var orderCount = 0
    /// Whose partial batch has waited longest, and since when.
    @exclusivity(unchecked) private var pending: (port: Int, since: UInt64)?
    public var pendingSince: UInt64? { pending?.since }
    /// A partial batch was not to be had, since its client was writing into it.
    @exclusivity(unchecked) private var isBusy = false
    /// A client has made room so that its reads or commands can go on.
    @exclusivity(unchecked) var wantsTurn = false
    /// Own batches that were executed, here or by others: the sequence of the last one (PROTOCOL §3.1: they start at 1).
    @exclusivity(unchecked) private(set) var executedSequence: UInt64 = 0
    @exclusivity(unchecked) public var batchesAwaitingCopies = 0
    public var isFedByThreads: Bool { true }
    /// How long commands took, from when this replica saw them until they were executed.
    public let answerTimes = TimeBuckets()
    @exclusivity(unchecked) private var envelopes: EnvelopeGate = EnvelopeGate()
    /// Set before the first port is made.
    package var budget: ReplyBudget? {
        get { reads.budget }
        set { reads.budget = newValue }
    }
    /// Of a typed service. Set before the first port is made.
    @exclusivity(unchecked) package var refusals: RefusalFilter?
    /// Set before the first port is made.
    public var overload: Overload = Overload()
    public var refusedByOverload: UInt64 { overload.refusedRequests }
    public let agents: Agents = Agents()
    public let reads = ReadQueues()
    public var readQueues: ReadQueues? { reads }

    /// - Parameters:
    ///   - windowBatches: own batches under way at most.
    ///   - retainedBuffers: own buffers that the engine may keep after their batches are executed.
    ///   - wake: wakes a sleeping reactor; cheap when it is awake.
    ///   - clock: the engine's time, for any thread; `nil`: the monotonic clock.
    public init(
        pool: BufferPool, windowBatches: Int, retainedBuffers: Int = 0, wake: @escaping @Sendable () -> Void,
        clock: (() -> UInt64)? = nil
    ) {
        self.clock = clock ?? { trm_monotonic_nanoseconds() }
        self.pool = pool
        self.wake = wake
        spare = windowBatches
        lendable = pool.freeCount(.own) - retainedBuffers - 1
        order = Array(repeating: Sealed(), count: windowBatches * 2 + 8)
        let ring = MemoryLayout<trm_mpsc>.stride
        storage = .allocate(
            byteCount: ring + trm_mpsc_storage_bytes(8, UInt64(Self.ports)), alignment: 128)
        arrivals = storage.bindMemory(to: trm_mpsc.self, capacity: 1)
        trm_mpsc_init(arrivals, storage + ring, 8, UInt64(Self.ports))
        clients = .allocate(capacity: 2)
        clients.initialize(repeating: 0, count: 2)
        ports.reserveCapacity(Self.ports)
    }
    deinit {
        takeArrivals()
        storage.deallocate()
        clients.deallocate()
    }

    /// A new port, from any thread; `nil` when there are too many.
    ///
    /// - Parameters:
    ///   - capacity: commands that may be unanswered at a time.
    ///   - copies: members that hold a batch before its replies are given; 0: a quorum's decision is enough.
    ///   - wantsBuffers: whether `onReplies` is also called for a free buffer, which comes with every batch that is sealed.
    ///   - onReplies: called on the reactor's thread after a turn that brought replies; must not block.
    public func makePort(
        capacity: Int, copies: Int = 0, addsQuorum: Bool = false, replyBytes: Int = 1 << 20, wantsBuffers: Bool = true,
        readsPrecede: ReadQueue.Precedence = .allCommands, isRemote: Bool = false,
        onReplies: (@Sendable () -> Void)? = nil
    ) -> ClientPort? {
        guard trm_fetch_add_u64(clients, 1) < UInt64(Self.ports) else {
            _ = trm_fetch_add_u64(clients, .max)
            return nil
        }
        let port = ClientPort(
            pool: pool, capacity: capacity, copies: copies, addsQuorum: addsQuorum, replyBytes: replyBytes,
            reads: ReadQueue(windowBatches: spare, precedes: readsPrecede, isRemote: isRemote),
            // A reply that waits for copies says nothing about the load.
            flightNanoseconds: copies == 0 ? overload.flightNanoseconds : 0, clock: clock, wake: wake,
            subscribed: wantsBuffers ? [.outcome, .buffer] : .outcome, onReplies: onReplies)
        var pointer = UInt64(UInt(bitPattern: Unmanaged.passRetained(port).toOpaque()))
        let isPushed = trm_mpsc_try_push(arrivals, &pointer)
        precondition(isPushed, "more clients wait for a port than there are ports")
        // Whoever ends looks for arrivals after it has said so, and who arrives looks after it has arrived: one sees the other.
        trm_fence()
        if trm_load_acquire_u64(isShut) != 0 { port.shut() }
        wake()
        return port
    }

    /// Returns whether there were any.
    @discardableResult private func takeArrivals() -> Bool {
        var pointer: UInt64 = 0
        var hasSome = false
        while trm_mpsc_try_pop(arrivals, &pointer) {
            let port = Unmanaged<ClientPort>.fromOpaque(UnsafeRawPointer(bitPattern: UInt(pointer))!)
                .takeRetainedValue()
            port.place = ports.firstIndex { $0 == nil } ?? ports.count
            if port.place < ports.count { ports[port.place] = port } else { ports.append(port) }
            port.reads.place = port.place
            reads.add(port.reads)
            hasSome = true
        }
        return hasSome
    }

    /// Lends buffers to the clients that are there, and takes back those of the clients that are gone.
    ///
    /// Everybody has one, so that an idle client begins at once; more go to those that submit, and to idle ones only as long as
    /// enough are free. Where none is, idle clients give back what they have beyond one.
    @inline(__always) private func tend() {
        hasTaken = false
        if present.contains(where: { $0.lent < ClientPort.buffers || $0.hasLeft }) || pool.freeCount(.own) == 0 {
            lendAndDismiss()
        }
    }

    @inline(never) private func lendAndDismiss() {
        var room = lendable
        present.visit { room -= $0.lent + ($0.parked == nil ? 0 : 1) }
        // A local computed variable would move `room` to the heap.
        var free = min(room, pool.freeCount(.own))
        for i in ports.indices {
            // Who was served last comes last.
            let index = (turn + i) % ports.count
            guard let port = ports[index] else { continue }
            if port.hasLeft {
                dismiss(port)
            } else if port.lent == 0, free > 0 {
                port.lend()
                room -= 1
            }
            free = min(room, pool.freeCount(.own))
        }
        present.visit { port in
            guard !port.hasLeft else { return }
            // A large command takes its buffers one by one.
            let kept = port.underWay == 0 ? spare : envelopes.owner == nil ? 0 : 1
            while port.lent < ClientPort.buffers, free > kept {
                port.lend()
                free -= 1
            }
        }
        guard free == 0 else { return }
        for port in ports { if let port, port.underWay == 0 { port.takeBack(keeping: 1) } }
    }
    private func dismiss(_ port: ClientPort) {
        batchesAwaitingCopies -= port.held.count
        port.held.removeAll()
        port.overflow = ReplyBacklog()
        charge(port)
        if !port.reads.isClosed { reads.remove(port.reads) }
        if port.reclaim() {
            ports[port.place] = nil
            _ = trm_fetch_add_u64(clients, .max)
        }
    }

    // MARK: Gateway

    public func isEmpty(now: UInt64) -> Bool {
        takeArrivals()
        guard pending == nil, !present.contains(where: { !$0.isEmpty }) else { return false }
        tend()
        return true
    }

    public func poll(now: UInt64, mustSeal: Bool, pool: BufferPool) -> Submission? {
        takeArrivals()
        tend()
        guard orderCount < order.count else { return nil }
        defer {
            findPending()
            // A thread may have made a port for a read just before it submitted what was taken here. That read has to be seen first.
            if takeArrivals() { tend() }
        }
        // Clients that always have a full buffer do not keep another one's partial one waiting.
        if mustSeal, let pending, let submission = take(from: pending.port, now: now, mustSeal: true) {
            return submission
        }
        for i in 0..<ports.count {
            let index = (turn + i) % ports.count
            guard let submission = take(from: index, now: now, mustSeal: mustSeal) else { continue }
            turn = index + 1
            return submission
        }
        return nil
    }

    private func take(from index: Int, now: UInt64, mustSeal: Bool) -> Submission? {
        guard let port = ports[index] else { return nil }
        port.wasPassedOver = !mayTake(from: port)
        if port.wasPassedOver { return nil }
        var taken = port.take(mustSeal: mustSeal, isBusy: &isBusy)
        if let special = taken, special.form != .plain { taken = admit(special, of: port, now: now) }
        guard var submission = taken else {
            port.pendingSince = port.look() ? port.pendingSince ?? now : nil
            return nil
        }
        (submission.awaitsCopies, submission.isOfAgent) = (port.copies > 0, port.isOfAgent)
        let commands = port.number(submission)
        sealedSequence += 1
        order[(orderHead + orderCount) % order.count] = Sealed(
            port: index, commands: commands, sequence: sealedSequence, since: port.pendingSince ?? now,
            isAnswered: commands.isEmpty)
        port.pendingSince = nil
        port.underWay += 1
        hasTaken = true
        orderCount += 1
        return submission
    }

    /// A client that does not take its replies gets no more of them. But its large command must not hold up those of others.
    private func mayTake(from port: ClientPort) -> Bool {
        // Its bound shrinks with the remaining budget, so several such clients cannot spend all of it.
        let holdsMuch = port.chargedBytes > 0 && port.chargedBytes > (budget?.remainingBytes ?? .max) / 3
        if holdsMuch, envelopes.owner != port.place { port.wasPassedOver = true }
        return port.overflow.isEmpty && !port.reads.holdsCommands && !holdsMuch || envelopes.owner == port.place
    }

    /// Returns what can be sealed now of an enveloped batch or a large command.
    private func admit(_ submission: Submission, of port: ClientPort, now: UInt64) -> Submission? {
        switch envelopes.next(submission, of: port.place, since: port.pendingSince ?? now, pool: pool, now: now) {
        case .seal(let whole): return whole
        case .sealPiece(let piece):
            port.parked = submission
            return piece
        // Outcomes come in the order of submission.
        case .refuse(let refusal) where port.underWay == 0 && port.held.count == 0:
            refuse(submission, of: port, refusal)
        case .wait, .refuse: port.parked = submission
        }
        return nil
    }
    private func refuse(_ submission: Submission, of port: ClientPort, _ refusal: CommandOutcome.Refusal) {
        let commands = port.number(submission)
        if !port.hasLeft { fail(port, commands, .refused(refusal)) }
        envelopes.discard(submission, of: port.place, pool: pool)
        _ = pool.drop(submission.buffer, .filling)
    }

    public func tell(_ time: AgreedTime, now: UInt64) { envelopes.note(time, now: now) }
    public func sealedEmptyBatch() { sealedSequence += 1 }

    public func commands(of queue: ReadQueue, through sequence: UInt64) -> UInt64 {
        for i in 0..<orderCount {
            let sealed = order[(orderHead + i) % order.count]
            if sealed.port == queue.place, sealed.sequence > sequence { return sealed.commands.lowerBound }
        }
        return ports[queue.place]?.taken ?? .max
    }

    public func hasCommands(of queue: ReadQueue, in sequence: UInt64) -> Bool {
        for i in 0..<orderCount {
            let sealed = order[(orderHead + i) % order.count]
            if sealed.sequence >= sequence { return sealed.sequence == sequence && sealed.port == queue.place }
        }
        return false
    }

    private func findPending() {
        pending = nil
        present.visit { port in
            guard let since = port.pendingSince, mayTake(from: port) else { return }
            if since < pending?.since ?? .max { pending = (port.place, since) }
        }
    }

    /// When a partial batch is asked for again whose client was writing into it: that takes some microseconds at most, unless the client's
    /// thread lost its processor in the middle.
    private static let busyNanoseconds: UInt64 = 20_000

    public func nextDue(now: UInt64) -> UInt64 {
        if exchange(&wantsTurn, with: false) { return now }
        guard isBusy else { return .max }
        isBusy = false
        return now + Self.busyNanoseconds
    }

    /// Whether a client has put something in that no poll has seen: asked before the reactor sleeps.
    public var hasWork: Bool {
        present.contains { port in
            mayTake(from: port)
                && port.parked.map({ envelopes.lets($0, of: port.place, pool: pool) }) ?? port.hasNewWork
        }
    }

    public var hasWaitingClients: Bool {
        for i in 0..<orderCount where !order[(orderHead + i) % order.count].isAnswered { return true }
        for port in ports {
            if let port, !port.hasLeft, !port.overflow.isEmpty || port.reads.hasUnanswered || port.parked != nil {
                return true
            }
        }
        return pending != nil || hasWork || batchesAwaitingCopies > 0
    }
    public var hasRepliesToMove: Bool {
        present.contains { $0.hasNewRoom }
    }

    public func tell(diskIsFull: Bool) {
        takeArrivals()
        tend()
        for port in ports {
            guard let port else { continue }
            port.tell(.diskFull, diskIsFull)
            // Replies come in the order of submission: those to what was sealed before come first.
            guard diskIsFull, port.underWay == 0 else { continue }
            refuseUnsealed(port, .diskFull)
        }
    }
    public func tell(isStoppedByDamage: Bool) {
        takeArrivals()
        tend()
        if isStoppedByDamage { giveUpUnderWay() }
        for port in ports {
            guard let port else { continue }
            port.tell(.damaged, isStoppedByDamage)
            if isStoppedByDamage { refuseUnsealed(port, .damaged) }
        }
    }
    public func tell(standstill: Standstill?) {
        takeArrivals()
        tend()
        if standstill != nil { giveUpUnderWay() }
        for port in ports {
            guard let port else { continue }
            port.tell(standstill)
            if standstill != nil { refuseUnsealed(port, .stalled(standstill)) }
        }
    }
    /// What was submitted and is not sealed will be executed nowhere. Replies that are held up come first.
    private func refuseUnsealed(_ port: ClientPort, _ refusal: CommandOutcome.Refusal) {
        guard port.held.count == 0, port.overflow.isEmpty else { return }
        while let submission = port.take(mustSeal: true, isBusy: &isBusy) { refuse(submission, of: port, refusal) }
        port.pendingSince = nil
    }
    /// Sealed batches may still be executed, here or elsewhere, once what is lost has come back: their clients wait no longer for that.
    private func giveUpUnderWay() {
        for i in 0..<orderCount {
            let place = (orderHead + i) % order.count
            guard !order[place].isAnswered, let port = ports[order[place].port] else { continue }
            order[place].isAnswered = true
            if !port.hasLeft { answerUnknown(port, order[place].commands) }
        }
    }

    public func turnEnded() {
        // Also while nothing may be sealed, so that a new client can submit at once.
        if takeArrivals() || hasTaken { tend() }
        var hasPassedOver = false
        // A port may wait for the room that a later one gives back.
        defer {
            if hasPassedOver {
                for case let port? in ports where port.wasPassedOver && mayTake(from: port) {
                    (port.wasPassedOver, wantsTurn) = (false, true)
                }
            }
        }
        present.visit { port in
            if port.wasPassedOver { hasPassedOver = true }
            if port.news.isEmpty { return }
            var news = exchange(&port.news, with: [])
            if flushOverflow(port) { news.insert(.outcome) }
            if port.chargedBytes > 0 { charge(port) }
            if !port.isOfAgent { port.wakeClient(for: news) }
            if !news.isDisjoint(with: port.subscribed) { port.onReplies?() }
        }
    }

    /// The replica ends: clients learn that what is unanswered has an unknown outcome.
    public func shut() {
        trm_store_release_u64(isShut, 1)
        trm_fence()
        takeArrivals()
        for port in ports {
            port?.shut()
            port?.onReplies?()
        }
    }

    /// The next own batch, in the order of sealing, is executed. Whose it is and its commands' numbers; nil when that client is
    /// gone.
    func takeOldest() -> (port: ClientPort, commands: Range<UInt64>)? {
        precondition(orderCount > 0, "an own batch was executed that was never sealed")
        let sealed = order[orderHead]
        let now = clock()
        answerTimes.count(nanoseconds: now - min(now, sealed.since), times: UInt64(sealed.commands.count))
        orderHead = (orderHead + 1) % order.count
        orderCount -= 1
        executedSequence = sealed.sequence
        guard let port = ports[sealed.port] else { preconditionFailure("a port went before its batches") }
        port.underWay -= 1
        port.commandTimer.noteAnswered(from: sealed.commands.lowerBound, now: now)
        return port.hasLeft || sealed.isAnswered ? nil : (port, sealed.commands)
    }
}
