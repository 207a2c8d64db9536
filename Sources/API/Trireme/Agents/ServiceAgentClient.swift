// An agent's client with values instead of bytes. The reactor's thread.
import TriremeRuntime

/// Works as an ``AgentClient`` does. Values without strings and collections cost no allocation.
public struct ServiceAgentClient<Service: ReplicatedService>: ~Copyable {
    /// What became of a command or a query.
    public enum Outcome {
        /// The command was executed.
        case reply(Service.Reply)
        /// The query was answered.
        case answer(Service.Answer)
        /// It had no effect. The error says why.
        case refused(TriremeError)
        /// The command may have been executed, and there is no reply.
        case unknown(TriremeError)
    }

    @usableFromInline var client: ServiceClient<Service>
    var turn: AgentTurn = AgentTurn()

    init(_ client: consuming ServiceClient<Service>) { self.client = client }

    /// Commands and queries whose outcomes were not collected yet.
    public var outstanding: Int { client.outstanding }

    /// Submits one command. Its tag comes back exactly once, unless this throws. After `overloaded`, try again in a later call.
    @inlinable @inline(__always)
    public mutating func submit(
        _ command: Service.Command, id: CommandID? = nil, deadline: Deadline? = nil, tag: UInt64
    ) throws(TriremeError) {
        try client.submit(command, id: id, deadline: deadline, tag: tag)
    }

    /// Submits one query. It sees the commands that this agent has submitted before it.
    @inlinable public mutating func submitQuery(
        _ query: Service.Query, _ strength: ReadStrength = .linearizable, tag: UInt64
    ) throws(TriremeError) {
        let wire = client.coder.wires.query
        try wire.withBytes(of: query, using: &client.buffer) { (bytes) throws(TriremeError) in
            try client.base.submitRead(bytes, strength, tag: tag)
        }
    }

    /// Takes the outcomes that have arrived, and returns how many.
    @discardableResult @inlinable @inline(__always)
    public mutating func collect(_ body: (UInt64, Outcome) -> Void) -> Int {
        collectWithPositions { tag, outcome, _ in body(tag, outcome) }
    }

    /// The same, with the position of each reply and answer.
    @discardableResult @inlinable @inline(__always)
    public mutating func collectWithPositions(_ body: (UInt64, Outcome, CommandPosition?) -> Void) -> Int {
        guard client.base.mayHaveOutcomes else { return 0 }
        let coder = client.coder
        return client.base.collectTellingReads(limit: .max) { tag, outcome, position, isRead in
            if !isRead, case .reply(let bytes) = outcome, let reply = coder.wires.reply.value(from: bytes) {
                body(tag, .reply(reply), position)
            } else if isRead, case .reply(let bytes) = outcome, let answer = coder.wires.answer.value(from: bytes) {
                body(tag, .answer(answer), position)
            } else {
                body(tag, Self.rareOutcome(outcome, isRead: isRead, coder), position)
            }
        }
    }

    @usableFromInline static func rareOutcome(_ outcome: Client.Outcome, isRead: Bool, _ coder: ServiceCoder<Service>)
        -> Outcome
    {
        if isRead, case .reply(let bytes) = outcome {
            do { return .answer(try coder.answer(Array(bytes), to: [])) } catch { return .refused(error) }
        }
        return switch coder.outcome(withoutReply: outcome) {
        case .reply(let reply): .reply(reply)
        case .refused(let error): .refused(error)
        case .unknown(let error): .unknown(error)
        }
    }

    // MARK: The call

    /// When this call began, in nanoseconds of the monotonic clock.
    public var now: UInt64 { turn.now }
    /// Whether the agent's descriptor is readable. If it still is after this call, another call follows.
    public var isReadable: Bool { turn.isReadable }
    /// Whether no call follows, since the agent was stopped or its replica has ended. `collect` then returns every tag that is left.
    public var isLastCall: Bool { turn.isLast }
    /// Whether a batch leaves right after this call, and is not full yet. It is only ever true while ``wantsRoom`` is set.
    public var hasRoom: Bool { turn.isOffer && !client.base.port.hasFullBuffer }
    /// Whether the replica takes no commands now, for example without a quorum. No room comes meanwhile, and a submission throws the reason.
    public var isRefusing: Bool { client.base.port.refusal != nil }
    /// While this is set, the agent also gets a call whenever a batch can leave. An agent with a backlog then submits nothing that has to wait.
    public var wantsRoom: Bool {
        get { turn.wantsRoom }
        set { turn.wantsRoom = newValue }
    }
    /// Clear it while the agent takes no input, or a readable descriptor keeps the reactor busy.
    public var watchesDescriptor: Bool {
        get { turn.watchesDescriptor }
        set { turn.watchesDescriptor = newValue }
    }
    /// Asks for a call at this time at the latest, on the clock of ``now``. It replaces an earlier request.
    public mutating func callAgain(at time: UInt64) { turn.dueAt = time }
    /// Ends the agent. One last call follows.
    public mutating func stop() { turn.wantsEnd = true }
}
