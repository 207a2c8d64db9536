// One seed's run: virtual time goes on only while the test waits for something.
import Trireme
import TriremeCore
import TriremeRuntime
import TriremeSimulator

final class Run {
    /// No background fault lasts nearly so long.
    private static let boundSeconds: UInt64 = 10
    private static let longestSeconds: UInt64 = 300
    /// A jump over less idle time saves nothing.
    private static let leastSkipMicroseconds: UInt64 = 5_000

    let log: RunLog
    let agreement: Agreement
    let members: Members
    let callers: Callers
    let wording: Wording
    let hooks: DefaultedHooks
    private let queue: EventQueue
    private let faults: FaultSchedule
    var random: CoreRandom

    /// Founds the cluster, and returns when it takes commands.
    ///
    /// - Parameter shard: gives each cluster of one seed its own faults.
    init(
        _ blueprint: Blueprint, quorums: Quorums, faults: SimulatedFaults, seed: UInt64, shard: Int,
        hooks: DefaultedHooks, steps: RunSteps? = nil
    ) throws {
        (random, self.hooks) = (CoreRandom(seed: seed &+ UInt64(shard) << 48), hooks)
        wording = blueprint.wording
        log = RunLog(seed: seed)
        queue = log.queue
        agreement = Agreement(log: log, wording: wording)
        members = Members(blueprint, quorums: quorums, log: log, agreement: agreement, steps: steps, random: &random)
        callers = Callers(members, queue: queue, random: random.fork())
        self.faults = FaultSchedule(faults, members: members, log: log, random: random.fork())
        for id in members.all { members.start(id) }
        try wait(for: "the cluster is not founded") { members.all.allSatisfy { members[$0]?.isUpToDate == true } }
        log.begin()
    }
    var cluster: ClusterID { ClusterID(high: log.referee.seed, low: 0x5349_4D55) }

    // MARK: Requests

    func openSession<State: ~Copyable>(idle: Duration?, user: String? = nil) throws -> SimulatedSession<State> {
        var control = try SessionControl.open(idle: idle ?? .seconds(1), Configuration.Sessions())
        if idle == nil, case .open(_, let limits) = control { control = .open(idleMicroseconds: 1 << 60, limits) }
        let request = Request(.control(control))
        callers.add(request, to: Caller())
        let id = try outcome(of: request).reply.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) }
        let caller = Caller(session: id)
        caller.user = try user.map(UserMark.init(checking:))
        return SimulatedSession(self, caller: caller)
    }

    func answer(_ query: [UInt8], _ strength: ReadStrength, at member: Int?) throws -> [UInt8] {
        guard query.count <= Members.queryBytes else {
            throw TriremeError(
                .commandTooLarge,
                "a query has \(query.count) bytes; a simulated cluster takes at most \(Members.queryBytes)")
        }
        let request = Request(.query(query, try strength.mode(in: cluster)))
        callers.add(request, to: Caller(only: member))
        return try outcome(of: request).reply
    }

    // MARK: Time

    /// Returns whether `isDone` came true before the time, in nanoseconds, was over.
    @discardableResult private func run(atMost nanoseconds: UInt64, until isDone: () -> Bool) throws -> Bool {
        let end = queue.now + nanoseconds
        var hasNews = true
        while !log.hasFailed {
            if hasNews, isDone() { return true }
            guard queue.now < end else { return false }
            if queue.next > end { queue.schedule(WorldEvent(.nothing, at: end)) }
            guard let event = queue.pop() else { return false }
            hasNews = false
            switch event.kind {
            case .nothing: break
            case .fault: faults.take(event)
            case .phase: callers.ringAlarm()
            default:
                members.take(event) { id in
                    callers.serve(at: id)
                    faults.note(batches: agreement.batches)
                    hasNews = true
                }
            }
        }
        try log.check()
        return false
    }

    /// - Parameters:
    ///   - failure: what to say if `isDone` does not come true in time.
    ///   - request: the one that is awaited, if one is.
    func wait(for failure: @autoclosure () -> String, request: Request? = nil, until isDone: () -> Bool) throws {
        // Batches and blocks are tiny here, so a command or a state of some megabytes takes longer than the bound.
        // Other batches are no progress, since a periodic timer makes some in any case.
        var progress: [UInt64] {
            [callers.outcomes, callers.hasLargeCommand ? UInt64(agreement.batches) : 0]
                + members.all.map { members[$0]?.fetchedPieces ?? 0 }
        }
        var (seconds, before) = (UInt64(0), progress)
        repeat {
            if try run(atMost: Self.boundSeconds * 1_000_000_000, until: isDone) { return }
            seconds += Self.boundSeconds
        } while seconds < Self.longestSeconds && members.hasQuorum
            && exchange(&before, with: progress) != progress
        let trouble = members.trouble
        let why =
            trouble.isEmpty
            ? "all members run and reach each other"
            : trouble.joined(separator: ", ") + "; restart a member, or call heal()"
        let last = request?.trouble.map { ". The last attempt got \"\($0.message)\"" } ?? ""
        throw log.failure("after \(seconds) s of virtual time, \(failure()): \(why)\(last)")
    }

    func outcome(of request: Request) throws -> (reply: [UInt8], position: OrderPosition) {
        try wait(for: "\(name(request)) has no outcome", request: request) { request.outcome != nil }
        guard let outcome = request.outcome else { preconditionFailure("a wait has ended without an outcome") }
        return try outcome.get()
    }
    private func name(_ request: Request) -> String {
        switch request.kind {
        case .command(let bytes, _): "the command \(wording.command(bytes))"
        case .query: "a query"
        case .control(.open): "the opening of a session"
        case .control: "the closing of a session"
        }
    }

    /// An idle cluster only sends heartbeats. So once it is at rest, the wall clocks jump to the next timer.
    func advance(microseconds: UInt64, isNoted: Bool = true) throws {
        let end = log.wallClock + microseconds
        if isNoted { log.note("\(Duration.microseconds(microseconds)) begin to pass") }
        // How long work in flight is awaited. Without a quorum it may never finish, and time has to pass all the same.
        let rest: UInt64 = members.hasQuorum ? Self.boundSeconds * 1_000_000 : 200_000
        var isStalled = false
        while log.wallClock < end {
            if !isStalled {
                let (batches, time) = (agreement.batches, min(rest, end - log.wallClock))
                try run(atMost: time * 1_000) { isAtRest }
                isStalled = hasWork && agreement.batches == batches && log.wallClock < end
            }
            let (now, next) = (log.wallClock, isStalled ? end : min(end, nextTimer ?? 0))
            if next > now + Self.leastSkipMicroseconds, isStalled || !hasWork {
                members.skip(microseconds: next - now)
            } else if next > now {
                try run(atMost: min(next - now, Self.leastSkipMicroseconds) * 1_000) { false }
            }
        }
        if !isStalled { try run(atMost: rest * 1_000) { nextTimer ?? 0 > end } }
    }
    /// It is when a session may expire, too. `nil` while no member has executed everything.
    private var nextTimer: UInt64? { members.all.first(where: isCurrent).flatMap { members[$0]?.host.nextTimer } }
    /// Whether a member has executed everything that any member has.
    func isCurrent(_ member: Int) -> Bool { members[member]?.settledSlot ?? 0 >= agreement.highestSlot }
    private var hasWork: Bool { !callers.isIdle || nextTimer ?? 0 <= log.wallClock }
    private var isAtRest: Bool { !hasWork && members.sequencer != nil && members.reachable.allSatisfy(isCurrent) }

    // MARK: The end

    /// Ends all faults, and waits until all members have executed everything.
    func settle() throws {
        log.note("all faults end")
        faults.stop()
        heal()
        try wait(for: "the members have not executed the same commands") {
            guard callers.isIdle, members.sequencer != nil, let slot = members[0]?.settledSlot else { return false }
            return slot >= agreement.highestSlot && members.all.allSatisfy { members[$0]?.settledSlot == slot }
        }
        agreement.checkEnd(members.all.compactMap { members[$0]?.execution })
        try log.check()
    }
    /// Undoes the faults that the test has caused.
    func heal() {
        members.isolated = MemberSet()
        for id in members.killed { members.restart(id.index) }
    }
}
