// What the callers have asked for, what each partition did, and whether each outcome fits both (PROTOCOL §16).
import TriremeCore
import TriremeRuntime
import TriremeStateMachine

/// The first replica to get somewhere shows what happens there, and all others are held to it.
final class SessionBook {
    struct Command {
        var bytes: [UInt8] = []
        var session: UInt64 = 0
        /// In the agreed time; 0: none, or one that the gateway works out.
        var deadline: UInt64 = 0
        var mayExpire = false
        /// It sets a timer so far ahead; 0: none.
        var timerMicroseconds: UInt64 = 0
        var replyWords = 1
        var isLarge = false
        fileprivate(set) var execution: (position: OrderPosition, reply: UInt64)?
        fileprivate(set) var hasExpired = false
        fileprivate(set) var replies = 0
    }
    /// One call of a partition.
    enum Event: Equatable {
        case executed(Int, CommandContext, timestamp: UInt64)
        case fired(timer: UInt64, Moment)
        case ended(session: UInt64, SessionEnd, Moment)
    }
    private struct Partition {
        var events: [Event] = []
        var position = OrderPosition.none
        var ended: [UInt64: Event] = [:]
    }
    private struct Session {
        var idleMicroseconds: UInt64
        var activeAt: UInt64 = 0
        var mayClose = false
    }
    /// What replicas must agree on after a batch, although no state machine sees all of it.
    struct State: Equatable {
        var digest: UInt64
        var sessions: UInt64
        var keptReplyBytes: UInt64
    }

    /// Set in the first word of a caller's command, which is its number here.
    private static let mark: UInt64 = 1 << 63
    let referee: Referee
    private let limits: SessionLimits
    private(set) var commands: [Command] = []
    private var partitions: [Partition]
    private var sessions: [UInt64: Session] = [:]
    private var positions: Set<OrderPosition> = []
    private var states: [[UInt64]: State] = [:]
    private(set) var pendingTimers = 0
    /// The time of the latest batch that any replica has executed.
    private(set) var time: UInt64 = 0
    var counts = SessionCounts()
    /// `nil` where the state machine emits no events.
    let emitted: EmittedEvents?

    init(_ load: SessionLoad, referee: Referee) {
        self.referee = referee
        limits = load.limits
        emitted = load.eventBytes == nil ? nil : EmittedEvents(referee: referee)
        partitions = Array(repeating: Partition(), count: load.partitions)
    }
    var eventCount: Int { partitions.reduce(0) { $0 + $1.events.count } }

    // MARK: Commands

    /// Gives the command its bytes: its number, and filler that only it has.
    func add(_ command: Command, length: Int) -> Int {
        let id = commands.count
        commands.append(command)
        let words = (0...length / 8).map { $0 == 0 ? UInt64(id) | Self.mark : mixed(UInt64(id), UInt64($0)) }
        commands[id].bytes = words.withUnsafeBytes { Array($0[..<length]) }
        return id
    }
    /// `nil` for a plain client's command.
    static func number(of command: UnsafeRawBufferPointer) -> Int? {
        let word = command.count < 8 ? 0 : command.loadUnaligned(as: UInt64.self)
        return word & mark == 0 ? nil : Int(word & ~mark)
    }
    /// Whether a batch came through a caller's port.
    static func owns(_ batch: BatchDescriptor, _ payload: UnsafeRawBufferPointer) -> Bool {
        batch.form != .plain || number(of: .init(rebasing: payload.dropFirst(batch.stride == 0 ? 4 : 0))) != nil
    }

    // MARK: What replicas do

    /// - Parameters:
    ///   - count: the events that this partition has had before.
    ///   - chain: its hash over those and this one, which is also a command's reply.
    func note(_ event: Event, partition: Int, count: Int, chain: UInt64, by replica: ReplicaID) {
        guard count == partitions[partition].events.count else {
            let known = partitions[partition].events.dropFirst(count).first
            return referee.demand(
                known == event, "replica \(replica) has \(event) in partition \(partition), and others \(known as Any)")
        }
        partitions[partition].events.append(event)
        switch event {
        case .executed(let id, let context, let timestamp): execute(id, context, timestamp, partition, reply: chain)
        case .fired:
            pendingTimers -= 1
            counts.timers += 1
        case .ended(let session, let reason, let moment):
            referee.demand(partitions[partition].ended[session] == nil, "session \(session) ends twice")
            if let other = partitions.lazy.compactMap({ $0.ended[session] }).first {
                referee.demand(other == event, "one partition has \(event), and another \(other)")
            } else {
                end(session, reason, at: moment.timestamp)
            }
            partitions[partition].ended[session] = event
        }
    }
    private func execute(_ id: Int, _ context: CommandContext, _ timestamp: UInt64, _ partition: Int, reply: UInt64) {
        let command = commands[id]
        func demand(_ holds: Bool, _ otherwise: String) { referee.demand(holds, "caller's command \(id) \(otherwise)") }
        demand(command.execution == nil, "is executed a second time")
        demand(!command.hasExpired, "is executed, and its caller was told that it had expired")
        demand(command.deadline == 0 || timestamp <= command.deadline, "is executed after its deadline")
        demand(context.session ?? 0 == command.session, "is executed in another session")
        demand(partitions[partition].ended[command.session] == nil, "is executed after its session has ended")
        demand(
            partitions[partition].position < context.position && positions.insert(context.position).inserted,
            "has a position that is taken, or that goes back")
        partitions[partition].position = context.position
        commands[id].execution = (context.position, reply)
        if let last = sessions[command.session]?.activeAt { sessions[command.session]?.activeAt = max(last, timestamp) }
        counts.executed += 1
        if command.isLarge { counts.largeCommands += 1 }
        if command.timerMicroseconds > 0 { pendingTimers += 1 }
    }
    private func end(_ number: UInt64, _ reason: SessionEnd, at timestamp: UInt64) {
        // Its caller may never have heard of it.
        let session = sessions[number] ?? Session(idleMicroseconds: 0)
        if reason == .closed { counts.closedSessions += 1 } else { counts.expiredSessions += 1 }
        referee.demand(
            reason == .closed ? session.mayClose : timestamp >= session.activeAt + session.idleMicroseconds,
            "session \(number) is \(reason) without a cause")
    }

    func noteBatch(at timestamp: UInt64) { time = max(time, timestamp) }
    func compare(_ state: State, after batch: BatchDescriptor, by replica: ReplicaID) {
        let name = [UInt64(batch.lane.index), UInt64(batch.generation.rawValue), batch.sequence]
        let known = states.updateValue(state, forKey: name) ?? state
        referee.demand(known == state, "replica \(replica) has \(state) after batch \(batch.name), and others \(known)")
        referee.demand(
            state.sessions <= limits.sessions && state.keptReplyBytes <= limits.keptBytes,
            "replica \(replica) has \(state), which is beyond \(limits)")
    }

    // MARK: What callers see

    func opened(_ session: UInt64, idleMicroseconds: UInt64) {
        referee.demand(sessions[session] == nil, "session \(session) is opened twice")
        sessions[session] = Session(idleMicroseconds: idleMicroseconds)
    }
    func asksToClose(_ session: UInt64) { sessions[session]?.mayClose = true }
    func checkEnded(_ session: UInt64) {
        counts.tooLate += 1
        referee.demand(
            partitions[0].ended[session] != nil, "session \(session) is open, and its caller hears otherwise")
    }

    /// Returns whether the outcome of this copy is final.
    ///
    /// - Parameter wasAnswered: an earlier copy had a final outcome.
    func check(_ outcome: CommandOutcome, at position: OrderPosition, of id: Int, wasAnswered: Bool) -> Bool {
        let command = commands[id]
        let isTooLong = 8 * command.replyWords > limits.replyBytes
        var fits: Bool
        switch outcome {
        case .executed(let reply):
            let words = [UInt64](repeating: command.execution?.reply ?? 0, count: command.replyWords)
            fits = command.execution?.position == position && words.withUnsafeBytes { $0.elementsEqual(reply) }
            if command.replies > 0 { (fits, counts.duplicates) = (fits && !isTooLong, counts.duplicates + 1) }
            commands[id].replies += 1
        case .unknown(.faulty(.dropped)):
            fits = command.execution != nil && (isTooLong || limits.keptBytes < 1 << 20)
            counts.droppedReplies += 1
        case .refused(.ruledOut(.expired)):
            fits = command.execution == nil && command.mayExpire && time > command.deadline
            commands[id].hasExpired = true
            counts.expiredCommands += 1
        case .refused(.ruledOut(.numberRetired)):
            fits = wasAnswered
            counts.retiredNumbers += 1
        case .refused(.ruledOut(.sessionEnded)):
            fits = true
            checkEnded(command.session)
        case .refused(.ruledOut), .unknown(.faulty): fits = false
        case .refused, .unknown: return false
        }
        referee.demand(
            fits,
            "caller's command \(id) gets \(outcome) at \(position); its execution is \(command.execution as Any), and it had "
                + "\(command.replies) replies")
        return true
    }
}
