// Clients that outlive replicas. They open sessions, and send each command to one replica after another until it has a final outcome.
// The simulator's thread, between two turns of a replica.
import TriremeCore
import TriremeRuntime
import TriremeStateMachine

final class Callers {
    private final class Caller {
        var session: Session?
        var isOpening = false
        var actsAt: UInt64 = 0
    }
    private final class Session {
        let number: UInt64
        let idleMicroseconds: UInt64
        /// The requests for its commands, by their numbers.
        var requests: [Int] = []
        var oldestUnanswered = 0
        var hasEnded = false
        init(_ number: UInt64, idleMicroseconds: UInt64) {
            self.number = number
            self.idleMicroseconds = idleMicroseconds
        }
    }
    private struct Request {
        enum Kind {
            /// Its number in the ``SessionBook``.
            case command(Int)
            case control(SessionControl, Caller)
        }
        var kind: Kind
        var session: Session?
        var number = 0
        /// Each copy gets a deadline so far ahead on its replica's own clock; 0: none does.
        var localMicroseconds: UInt64 = 0
        var sendsAt: UInt64 = 0
        var target = 0
        var sentTo: ReplicaID?
        var timeoutNanoseconds: UInt64 = 0
        var isAnswered = false
        var refusalsOfWitnesses: Int = 0
    }
    /// A request waits so long for a turn of the replica that it has drawn. Then any replica takes it.
    static let targetNanoseconds: UInt64 = 1_000_000

    let book: SessionBook
    private let load: SessionLoad
    private let scenario: Scenario
    private let clock: EventQueue
    private var random: CoreRandom
    private let callers: [Caller]
    /// By their tags.
    private var requests: [Request] = []
    /// Requests of which another copy is to be sent, oldest first.
    private var waiting: [Int] = []

    init(_ load: SessionLoad, scenario: Scenario, clock: EventQueue, referee: Referee) {
        self.load = load
        self.scenario = scenario
        self.clock = clock
        book = SessionBook(load, referee: referee)
        random = CoreRandom(seed: mixed(0x6361_6C6C, scenario.seed))
        callers = (0..<load.callers).map { _ in Caller() }
    }
    var waitingCount: Int { waiting.count }

    /// Opens one more session. Its timer is due, and it expires, when the cluster is idle.
    func beginLast() { open(for: Caller(), idleMicroseconds: 60_000) }

    // MARK: New requests

    /// Lets each caller act whose time has come.
    func act(agreedTime: UInt64) {
        for caller in callers where caller.actsAt <= clock.now && waiting.count < 48 {
            caller.actsAt = clock.now + random.tailed(load.intervalNanoseconds)
            guard let session = caller.session, !session.hasEnded else {
                if !caller.isOpening {
                    open(for: caller, idleMicroseconds: random.pick([10_000, 60_000, 200_000, 200_000]))
                }
                continue
            }
            switch random.below(32) {
            case 0:
                book.asksToClose(session.number)
                add(Request(kind: .control(.close, caller), session: session))
            case 1: caller.actsAt += min(session.idleMicroseconds, 40_000) * random.between(500, 1_500)
            case 2, 3: add(Request(kind: .control(.keepAlive, caller), session: session))
            case 4...9:
                // A copy that was delayed on its way, and comes after the outcome.
                for tag in session.requests.suffix(random.between(1, 4)) { send(tag, after: 0) }
            case 10...14: addCommands(1, to: nil, agreedTime: agreedTime)
            default: addCommands(random.pick([1, 1, 2, 6]), to: session, agreedTime: agreedTime)
            }
        }
    }
    private func open(for caller: Caller, idleMicroseconds: UInt64) {
        caller.isOpening = true
        add(Request(kind: .control(.open(idleMicroseconds: idleMicroseconds, load.limits), caller)))
    }
    /// They share a length and a deadline, so that they can be packed and share an envelope.
    private func addCommands(_ count: Int, to session: Session?, agreedTime: UInt64) {
        var command = SessionBook.Command(session: session?.number ?? 0)
        let allowed: UInt64 = random.pick([0, 0, 0, 300, 3_000, 30_000])
        let isLocal = agreedTime == 0 || random.below(3) == 0
        (command.deadline, command.mayExpire) = (allowed == 0 || isLocal ? 0 : agreedTime + allowed, allowed > 0)
        let length = random.pick([16, 16, random.between(8, 300)])
        for _ in 0..<count {
            command.isLarge = random.below(load.largeEvery) == 0
            command.replyWords = random.pick([0, 1, 1, 2, 12])
            // A command without an envelope may run before the cluster version has timers.
            let hasTimer = (session != nil || allowed > 0) && random.below(4) == 0
            command.timerMicroseconds = hasTimer ? random.between(1, 30_000) : 0
            let large = random.pick([
                scenario.batchBytes - random.between(0, 200), random.between(1, 6 * scenario.batchBytes),
            ])
            let id = book.add(command, length: command.isLarge ? max(large, scenario.batchBytes - 200) : length)
            add(Request(kind: .command(id), session: session, localMicroseconds: isLocal ? allowed : 0))
        }
    }
    private func add(_ new: Request) {
        var request = new
        request.timeoutNanoseconds = random.pick([400_000, 4_000_000, 20_000_000])
        if case .command = request.kind, let session = request.session {
            request.number = session.requests.count
            session.requests.append(requests.count)
        }
        requests.append(request)
        send(requests.count - 1, after: 0)
    }
    private func send(_ tag: Int, after delay: UInt64) {
        // Requests of one moment go to the same replica.
        requests[tag].target = Int(mixed(scenario.seed, clock.now) >> 32) % scenario.numbers
        requests[tag].sendsAt = clock.now + delay
        if !waiting.contains(tag) { waiting.append(tag) }
    }

    // MARK: At a replica

    /// - Parameter now: the replica's own clock.
    func submit(to port: inout PortClient, of replica: ReplicaID, now: UInt64) {
        for tag in waiting {
            let request = requests[tag]
            guard clock.now >= request.sendsAt + (request.target == replica.index ? 0 : Self.targetNanoseconds) else {
                continue
            }
            let refusal = submit(request, tag: UInt64(tag), to: &port, now: now)
            if refusal == .overloaded { return }
            if refusal == .stalled(.witness) {
                // In the end it tries another replica at once. Otherwise chance could keep it from the only voter.
                requests[tag].refusalsOfWitnesses += 1
                if request.refusalsOfWitnesses > 30 { continue }
            }

            if refusal == nil {
                if let former = request.sentTo, former != replica { book.counts.retries += 1 }
                requests[tag].sentTo = replica
                // A command without a session is sent again only if it was refused.
                if request.isAnswered || !mayRepeat(request) {
                    waiting.removeAll { $0 == tag }
                    continue
                }
            }
            send(tag, after: request.timeoutNanoseconds)
            requests[tag].timeoutNanoseconds = min(3 * request.timeoutNanoseconds, 60_000_000)
        }
    }
    private func mayRepeat(_ request: Request) -> Bool {
        if case .command = request.kind { request.session != nil } else { true }
    }
    private func submit(_ request: Request, tag: UInt64, to port: inout PortClient, now: UInt64)
        -> CommandOutcome.Refusal?
    {
        var envelope = Envelope()
        envelope.session = request.session?.number ?? 0
        envelope.oldestUnanswered = UInt64(request.session?.oldestUnanswered ?? 0)
        switch request.kind {
        case .control(let control, _):
            (envelope.number, envelope.isControl) = (envelope.oldestUnanswered, true)
            return control.withBytes { port.submit($0, envelope, tag: tag) }
        case .command(let id):
            let command = book.commands[id]
            envelope.number = UInt64(request.number)
            envelope.oldestUnanswered = min(envelope.oldestUnanswered, envelope.number)
            // A command that has expired stays so, also for a copy without a deadline.
            if command.mayExpire, !command.hasExpired {
                let local = Envelope.localDeadlineBit | (now / 1_000 + request.localMicroseconds)
                envelope.deadline = request.localMicroseconds > 0 ? local : command.deadline
            }
            return command.bytes.withUnsafeBytes {
                envelope == Envelope() ? port.submit($0, tag: tag) : port.submit($0, envelope, tag: tag)
            }
        }
    }

    func collect(from port: inout PortClient, steps: ProcessSteps?) {
        port.collect { tag, outcome, position in
            if case .executed = outcome { steps?.replied(inSlot: position.slot) }
            take(outcome, at: position, tag: Int(tag))
        }
    }
    private func take(_ outcome: CommandOutcome, at position: OrderPosition, tag: Int) {
        let request = requests[tag]
        let isFinal =
            switch request.kind {
            case .command(let id): book.check(outcome, at: position, of: id, wasAnswered: request.isAnswered)
            case .control(let control, let caller): take(outcome, of: control, request, for: caller)
            }
        guard isFinal else {
            if case .refused = outcome, !request.isAnswered {

                send(tag, after: request.timeoutNanoseconds + Self.targetNanoseconds)
            }
            return
        }
        requests[tag].isAnswered = true
        if !request.isAnswered { waiting.removeAll { $0 == tag } }
        guard let session = request.session else { return }
        if case .refused(.ruledOut(.sessionEnded)) = outcome { session.hasEnded = true }
        while let oldest = session.requests.dropFirst(session.oldestUnanswered).first, requests[oldest].isAnswered {
            session.oldestUnanswered += 1
        }
    }
    private func take(_ outcome: CommandOutcome, of control: SessionControl, _ request: Request, for caller: Caller)
        -> Bool
    {
        switch (outcome, control) {
        case (.executed(let reply), .open(let idle, _)) where reply.count == 8:
            let session = Session(reply.loadUnaligned(as: UInt64.self), idleMicroseconds: idle)
            book.opened(session.number, idleMicroseconds: idle)
            // The sessions of further copies expire unused.
            guard !request.isAnswered else { break }
            (caller.session, caller.isOpening) = (session, false)
            guard !callers.contains(where: { $0 === caller }) else { break }
            let id = book.add(.init(session: session.number, timerMicroseconds: 30_000), length: 16)
            add(Request(kind: .command(id), session: session))
        case (.executed, .keepAlive): break
        case (.executed, .close), (.refused(.ruledOut(.sessionEnded)), _): book.checkEnded(request.session?.number ?? 0)
        case (.refused(.ruledOut(.tooManySessions)), .open):
            book.counts.tooMany += 1
            return false
        case (.executed, _), (.refused(.ruledOut), _), (.unknown(.faulty), _):
            book.referee.report("a caller asks for \(control), and gets \(outcome)")
        default: return false
        }
        return true
    }
}
