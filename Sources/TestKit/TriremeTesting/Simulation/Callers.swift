// The clients of a simulated cluster. They outlive members, and send each request to one member after another until it has an outcome.
import Trireme
import TriremeCore
import TriremeRuntime
import TriremeSimulator

/// A command, a query, or the opening or closing of a session.
final class Request {
    enum Kind {
        /// The deadline is in the agreed time; 0: none.
        case command([UInt8], deadline: UInt64)
        case query([UInt8], ReadMode)
        case control(SessionControl)
    }
    let kind: Kind
    fileprivate var number: UInt64 = 0
    fileprivate(set) var outcome: Result<(reply: [UInt8], position: OrderPosition), TriremeError>?
    /// Why its last copy had no outcome.
    fileprivate(set) var trouble: TriremeError?

    init(_ kind: Kind) { self.kind = kind }
}

/// Sends its requests in order to one member. It goes on to another when that one fails.
final class Caller {
    /// 0 for one that only opens a session or queries.
    let session: UInt64
    var user: UserMark?
    /// The only member that it may use, if there is one.
    fileprivate let fixedMember: Int?
    fileprivate var member: Int?
    /// Oldest first. The first has no outcome.
    fileprivate var requests: ArraySlice<Request> = []
    /// The index of the first request that `member` has not got.
    fileprivate var unsent = 0
    fileprivate var nextNumber: UInt64 = 0
    fileprivate var attempt = 1
    /// When it goes on to another member.
    fileprivate var retryAt = UInt64.max

    init(session: UInt64 = 0, only member: Int? = nil) {
        self.session = session
        fixedMember = member
    }
}

final class Callers {
    /// How long a caller waits for any outcome, and how long after a refusal.
    private static let timeoutNanoseconds: UInt64 = 80_000_000
    private static let pauseNanoseconds: UInt64 = 5_000_000

    private let members: Members
    private let queue: EventQueue
    private var random: CoreRandom
    /// Those with requests that have no outcome.
    private var busy: [Caller] = []
    /// By their tags.
    private var copies: [(request: Request, caller: Caller, attempt: Int)] = []
    private var alarmAt = UInt64.max
    /// How many requests have their outcome.
    private(set) var outcomes: UInt64 = 0

    /// Whether a command without an outcome needs several batches.
    var hasLargeCommand: Bool {
        busy.lazy.flatMap(\.requests).contains {
            if case .command(let bytes, _) = $0.kind { bytes.count > Members.queryBytes } else { false }
        }
    }

    init(_ members: Members, queue: EventQueue, random: CoreRandom) {
        self.members = members
        self.queue = queue
        self.random = random
    }
    var isIdle: Bool { busy.isEmpty }

    func add(_ request: Request, to caller: Caller) {
        request.number = caller.nextNumber
        if case .command = request.kind { caller.nextNumber += 1 }
        if caller.requests.isEmpty {
            (caller.requests, caller.unsent) = ([], 0)
            busy.append(caller)
            if caller.member.map(members.reachable.contains) != true { chooseMember(for: caller) }
            retry(caller, after: Self.timeoutNanoseconds)
        }
        caller.requests.append(request)
        send(caller)
    }

    /// A member has had its turn.
    func serve(at id: Int) {
        guard let running = members[id] else { return }
        if running.port.outstanding > 0 {
            running.port.collect { [steps = running.steps] tag, outcome, position in
                if case .executed = outcome, case .command = copies[Int(tag)].0.kind {
                    steps?.replied(inSlot: position.slot)
                }
                take(outcome, at: position, tag: Int(tag))
            }
        }
        for caller in busy where caller.member == id { send(caller) }
    }

    /// Lets each caller whose timeout is over try another member.
    func ringAlarm() {
        guard queue.now >= alarmAt else { return }
        alarmAt = .max
        for caller in busy {
            guard caller.retryAt <= queue.now else {
                setAlarm(caller.retryAt)
                continue
            }
            caller.attempt += 1
            caller.unsent = caller.requests.startIndex
            chooseMember(for: caller)
            retry(caller, after: Self.timeoutNanoseconds)
            send(caller)
        }
    }
    private func retry(_ caller: Caller, after delay: UInt64) {
        caller.retryAt = queue.now + delay
        setAlarm(caller.retryAt)
    }
    private func setAlarm(_ time: UInt64) {
        guard time < alarmAt else { return }
        alarmAt = time
        queue.schedule(WorldEvent(.phase, at: time))
    }
    private func chooseMember(for caller: Caller) {
        let reachable = members.reachable
        let others = reachable.count > 1 ? reachable.filter { $0 != caller.member } : reachable
        caller.member = caller.fixedMember ?? (others.isEmpty ? nil : random.pick(others))
    }

    // MARK: At a member

    private func send(_ caller: Caller) {
        guard let id = caller.member, let running = members[id] else { return }
        caller.unsent = max(caller.unsent, caller.requests.startIndex)
        while caller.unsent < caller.requests.endIndex {
            let request = caller.requests[caller.unsent]
            if request.outcome == nil {
                let oldest = caller.requests[caller.requests.startIndex]
                // A session is closed after its commands have their outcomes.
                if case .control = request.kind, request !== oldest { return }
                guard request.number - oldest.number < Limits.sessionWindow else { return }
                let refusal = submit(request, of: caller, oldest: oldest.number, to: &running.port)
                if refusal == .overloaded { return }
                if let refusal { return giveUpMember(of: caller, request, TriremeError(refusal)) }
                copies.append((request, caller, caller.attempt))
                members.wake(id)
            }
            caller.unsent += 1
        }
    }
    private func submit(_ request: Request, of caller: Caller, oldest: UInt64, to port: inout PortClient)
        -> CommandOutcome.Refusal?
    {
        let tag = UInt64(copies.count)
        var envelope = Envelope()
        (envelope.session, envelope.number, envelope.oldestUnanswered) = (caller.session, request.number, oldest)
        switch request.kind {
        case .command(let bytes, let deadline):
            envelope.deadline = deadline
            envelope.user = caller.user
            return bytes.withUnsafeBytes { port.submit($0, envelope, tag: tag) }
        case .query(let bytes, let mode): return bytes.withUnsafeBytes { port.read($0, mode: mode, tag: tag) }
        case .control(let control):
            envelope.isControl = true
            return control.withBytes { port.submit($0, envelope, tag: tag) }
        }
    }

    private func take(_ outcome: CommandOutcome, at position: OrderPosition, tag: Int) {
        let (request, caller, attempt) = copies[tag]
        guard request.outcome == nil else { return }
        switch outcome {
        case .executed(let reply): request.outcome = .success((Array(reply), position))
        case .refused(let refusal): request.outcome = .failure(TriremeError(refusal))
        case .unknown(let uncertainty): request.outcome = .failure(TriremeError(uncertainty))
        }
        if case .failure(let error) = request.outcome, error.isWorthRetrying || error.code == .overloaded {
            request.outcome = nil
            if attempt == caller.attempt { giveUpMember(of: caller, request, error) }
            return
        }
        outcomes += 1
        while caller.requests.first?.outcome != nil { caller.requests.removeFirst() }
        if caller.requests.isEmpty {
            busy.removeAll { $0 === caller }
        } else if caller.member != nil {
            caller.retryAt = queue.now + Self.timeoutNanoseconds
        }
    }
    private func giveUpMember(of caller: Caller, _ request: Request, _ error: TriremeError) {
        request.trouble = error
        if exchange(&caller.member, with: nil) != nil { retry(caller, after: Self.pauseNanoseconds) }
    }
}
