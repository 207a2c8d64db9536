// What a service implements so that several of its commands, in any shards, take effect together.
import TriremeConfiguration
import TriremeStateMachine
import TriremeWire

/// A service with transactions. Trireme locks the keys, collects the votes, and finishes what a dead coordinator has left.
///
/// A command or query may touch only its own key, and keys with the same `{tag}`, since only that is locked. A service cannot also be a
/// ``PartitionedService``.
public protocol TransactionalService: ShardedService {
    /// What ``prepare(_:in:)`` returns.
    typealias Vote = TransactionVote<Reply>

    /// Says whether a command of a transaction can be executed, and with which reply. After a yes its key stays as it is until the commit.
    func prepare(_ command: Command, in context: borrowing Context) -> TransactionVote<Reply>

    /// Executes a command once all commands of its transaction have got a yes. It cannot refuse.
    ///
    /// - Parameter replies: of all commands, in the transaction's order. So one command can use what another has read.
    mutating func commit(_ command: Command, replies: [Reply], in context: inout Context)

    /// Whether a command of a transaction only reads: its ``commit(_:replies:in:)`` changes nothing. Such commands share their key with each
    /// other and with queries. The default is false.
    ///
    /// - Parameter version: the one in force. All members must agree, so a running service says true only from a new version on.
    static func isReadOnly(_ command: Command, version: Int) -> Bool

    /// The keys that a timer touches. It waits while one of them is locked. With the default, `nil`, it waits until no key is.
    func keys(ofTimer timer: UInt64) -> [ShardKey]?
    /// The same for the end of a session.
    func keys(ofSession session: UInt64) -> [ShardKey]?

    /// The version that brought transactions; 1 unless you say otherwise. Until it is in force they are refused, as an older program does.
    /// It never changes again.
    static var transactionsVersion: Int { get }
}

/// What a service says to one command of a transaction.
public enum TransactionVote<Reply> {
    /// The command can be executed, and will have this reply.
    case yes(Reply)
    /// The transaction must not happen. Its client gets this reply.
    case no(Reply)
}

/// What became of a transaction.
public enum TransactionOutcome<Reply> {
    /// All commands have taken effect. These are their replies, in the transaction's order.
    case committed([Reply])
    /// No command has taken effect, since the service said no to the one with this index.
    case declined(command: Int, Reply)
}
extension TransactionOutcome: Sendable where Reply: Sendable {}
extension TransactionOutcome: Equatable where Reply: Equatable {}

extension TransactionalService {
    /// Every command may write.
    public static func isReadOnly(_ command: Command, version: Int) -> Bool { false }
    /// A timer may touch any key.
    public func keys(ofTimer timer: UInt64) -> [ShardKey]? {
        DefaultedHooks.note("func keys(ofTimer timer: UInt64) -> [ShardKey]?")
        return nil
    }
    /// The end of a session may touch any key.
    public func keys(ofSession session: UInt64) -> [ShardKey]? {
        DefaultedHooks.note("func keys(ofSession session: UInt64) -> [ShardKey]?")
        return nil
    }
    /// The service has always had transactions.
    public static var transactionsVersion: Int { 1 }

    /// Also refuses a command whose key is locked or elsewhere ◆, and executes the steps of transactions and moves.
    @_documentation(visibility: internal) @inlinable
    public mutating func apply(
        _ batch: borrowing CommandBatch, with runtime: ServiceRuntime<Self>, replies: inout ReplyWriter
    ) {
        let participant = runtime.participant
        participant.noteRequests(batch.count)
        runtime.execute(
            batch, replies: &replies, undecoded: { participant.execute(step: $0, of: &self, in: $1) },
            prefetch: { runtime.lookahead.prefetch(for: &self) },
            { command, context in
                if participant.hasObstacles,
                    participant.obstructed.contains(Self.key(of: command).range),
                    let notice = participant.obstacle(to: Self.key(of: command), writes: true)
                {
                    return .noticed(runtime.wires.reply.encode(notice: notice))
                }
                return .executed(execute(command, in: &context))
            })
    }

    /// Also refuses a query whose key is locked or elsewhere ◆, and answers inquiries.
    @_documentation(visibility: internal) @inlinable
    public func answer(
        _ queries: borrowing CommandBatch, with runtime: ServiceRuntime<Self>, replies: inout ReplyWriter
    ) {
        let (participant, wires, version) = (runtime.participant, runtime.wires, queries.version)
        participant.noteRequests(queries.count)
        var all = queries.commands
        while let bytes = all.next() {
            guard let query = bytes.withUnsafeBytes({ wires.query.valueWithoutSlowKey(from: $0) }) else {
                replies.write(
                    bytes.withUnsafeBytes { participant.answer(inquiry: $0, of: self, with: runtime, version: version) }
                )
                continue
            }
            if participant.hasObstacles,
                participant.obstructed.contains(Self.key(ofQuery: query).range),
                let notice = participant.obstacle(to: Self.key(ofQuery: query), writes: false)
            {
                replies.write(wires.answer.encode(notice: notice))
            } else {
                runtime.write(answer(query), by: wires.answer, to: &replies)
            }
        }
    }
}
