// The clients of one incarnation of a replica, and the production gateway that serves them. Commands and reads come at seeded times.
// Clients run before and after each turn, in place of threads of their own.
import TriremeCore
import TriremeRuntime

package final class SimulatedClients {
    private let replica: ReplicaID
    private let incarnation: Int
    private let workload: Workload
    private let ledger: Ledger
    private let referee: Referee
    private var book: CommandBook { ledger.commands }
    private var random: CoreRandom
    private var gateway: ClientGateway?
    /// The first one wants no more copies than a quorum's.
    private var clients: [SimulatedClient] = []
    /// The client that gets new commands until the next batch is sealed.
    private var current = 0
    /// Where the workload has reads: a client that submits no commands, and when all clients read.
    private var reader: SimulatedClient?
    private var schedule: ReadSchedule?
    private let reads: ReadBook
    private var recording: Recording?
    /// Where the workload has sessions: the callers, and their ports here. With two, large commands have to take turns.
    private let callers: Callers?
    private var callerPorts: [PortClient] = []
    /// Where the state machine emits events: the client of their subscribers.
    private(set) var emptyBatches: EmptyBatchClient?
    /// The agreed time after the last turn.
    private var clock: UInt64 = 0
    private var issued = 0
    private var sealed = 0
    /// By the replica's clock.
    private(set) var now: UInt64
    private var nextArrival: UInt64
    /// Whether new commands and reads come by themselves.
    var isOpen = true
    /// Told of each reply.
    var steps: ProcessSteps?

    init(
        replica: ReplicaID, incarnation: Int, workload: Workload, ledger: Ledger, reads: ReadBook, referee: Referee,
        callers: Callers?, random: CoreRandom, now: UInt64
    ) {
        self.callers = callers
        self.reads = reads
        self.replica = replica
        self.incarnation = incarnation
        self.workload = workload
        self.ledger = ledger
        self.referee = referee
        self.random = random
        self.now = now
        nextArrival = now
        nextArrival += self.random.tailed(workload.intervalNanoseconds)
        if let load = workload.reads {
            schedule = ReadSchedule(load, book: reads, random: self.random.fork(), now: now)
        }
    }
    deinit { for port in callerPorts { port.leave() } }

    var count: Int {
        (workload.copies == nil ? 1 : 2) + (workload.reads == nil ? 0 : 1) + (callers == nil ? 0 : 2)
            + (hasSubscribers ? 1 : 0)
    }
    private var hasSubscribers: Bool { callers?.book.emitted != nil }
    /// Commands and reads that have no final outcome yet.
    var unfinished: Int {
        clients.reduce(reader?.unfinished ?? 0) { $0 + $1.unfinished } + callerPorts.reduce(0) { $0 + $1.outstanding }
    }
    var batchesAwaitingCopies: Int { gateway?.batchesAwaitingCopies ?? 0 }
    /// Answered batches that wanted more copies than a quorum's.
    var batchesWithCopies: Int { clients.count > 1 ? clients[1].answeredBatches : 0 }

    /// Gives each client a port.
    ///
    /// - Parameter servesReads: if not, nobody reads, whatever the workload says.
    func connect(to gateway: ClientGateway, _ recording: Recording, servesReads: Bool) {
        if !servesReads { schedule = nil }
        var copies = [0]
        if let range = workload.copies { copies.append(random.between(range.lowerBound, range.upperBound)) }
        func makeClient(copies: Int) -> SimulatedClient {
            SimulatedClient(
                gateway, of: replica, copies: copies, isImpatient: workload.isImpatient, ledger: ledger, reads: reads,
                referee: referee)
        }
        clients = copies.map(makeClient)
        if schedule != nil { reader = makeClient(copies: 0) }
        for _ in 0..<2 where callers != nil {
            guard let port = gateway.makePort(capacity: 32, replyBytes: 4_096) else { break }
            callerPorts.append(PortClient(port: port, capacity: 32))
        }
        if hasSubscribers { emptyBatches = EmptyBatchClient(gateway) }
        (self.gateway, self.recording) = (gateway, recording)
    }

    /// Commands that come now, whatever the schedule says. Returns their numbers.
    func offer(_ count: Int, bytesMaximum: Int = .max) -> Range<Int> {
        let start = book.count
        for _ in 0..<count { issue(to: clients[0], bytesMaximum: bytesMaximum) }
        return start..<book.count
    }

    /// Has a linearizable read made until one is answered. Returns whether the replica needs a turn for that.
    func beginLastRead() -> Bool { schedule?.beginLastRead() ?? false }
    var hasReadLast: Bool { reader?.hasReadLast ?? true }

    /// The replica's clock jumps ahead. No commands or reads come for that time.
    func skip(_ nanoseconds: UInt64) {
        nextArrival += nanoseconds
        schedule?.skip(nanoseconds)
    }

    /// Submits what has come by now.
    package func beforeTurn(now: UInt64) {
        self.now = now
        let activity = workload.reads?.activity(at: book.clock?.now ?? 0) ?? .both
        let writes = activity == .both && workload.reads?.readOnly.contains(replica) != true
        let readsFirst = schedule?.goesFirst() ?? false
        if readsFirst { read(isPaused: activity == .idle) }
        while isOpen, nextArrival <= now {
            if writes, issued - sealed < workload.backlog { arrive() }
            nextArrival += random.tailed(workload.intervalNanoseconds)
        }
        for client in clients { client.submit() }
        if let callers {
            if isOpen, activity == .both { callers.act(agreedTime: clock) }
            callers.submit(to: &callerPorts[Int(random.below(2))], of: replica, now: now)
        }
        if !readsFirst { read(isPaused: activity == .idle) }
    }
    private func read(isPaused: Bool) {
        guard let reader else { return }
        if isOpen { schedule?.submit(now: now, isPaused: isPaused, reader: reader, writers: clients) }
        if !reader.hasReadLast { schedule?.submitLastRead(now: now, reader: reader) }
    }

    /// Takes the turn's outcomes, and submits into the room that it has made.
    ///
    /// - Parameter sealedCommands: how many this incarnation has sealed in all.
    /// - Returns: when the next command or read comes.
    package func afterTurn(sealedCommands: Int, standing: ReadBook.Standing = ReadBook.Standing()) -> UInt64 {
        // The agreed time may have changed within the turn, in either direction.
        for id in recording?.takeAnsweredReads() ?? [] { reads.ran(id, clock: min(clock, standing.clock)) }
        clock = standing.clock
        reader?.collect(standing, steps: steps)
        if sealedCommands > sealed, clients.count > 1 { current = Int(random.below(UInt64(clients.count))) }
        sealed = sealedCommands
        for client in clients {
            let isQuick = isOpen && client.mayHaveCommandOutcomes && schedule?.isQuick() == true
            if isQuick { schedule?.submitOne(to: client) }
            client.collect(standing, steps: steps)
            if isQuick { interleave(client) }
            client.submit()
        }
        for place in callerPorts.indices { callers?.collect(from: &callerPorts[place], steps: steps) }
        let retryAt = callers?.waitingCount ?? 0 > 0 ? now + 2 * Callers.targetNanoseconds : .max
        if isOpen { return min(retryAt, nextArrival, schedule?.nextArrival ?? .max) }
        return min(retryAt, hasReadLast ? .max : schedule?.retryAt ?? .max)
    }

    /// Reads that follow commands, and reads that do not, arrive together.
    private func interleave(_ client: SimulatedClient) {
        schedule?.submitOne(to: client)
        guard client.unfinished < SimulatedClient.capacity / 2 else { return }
        issue(to: client)
        client.submit()
        schedule?.submitOne(to: client)
    }
    private func arrive() {
        let count = workload.burst > 1 && random.below(8) == 0 ? random.between(1, workload.burst) : 1
        // A client that waits for copies in vain must not fill the backlog.
        let hasRoom = clients[current].unfinished + count <= SimulatedClient.capacity
        for _ in 0..<count { issue(to: clients[hasRoom ? current : 0]) }
    }
    private func issue(to client: SimulatedClient, bytesMaximum: Int = .max) {
        var length = min(workload.commandBytes, bytesMaximum)
        if workload.isVariable {
            length = random.between(CommandBook.minimumBytes, max(length, CommandBook.minimumBytes))
        }
        issued += 1
        client.add(command: book.issue(origin: replica, incarnation: incarnation, length: length))
    }
}
