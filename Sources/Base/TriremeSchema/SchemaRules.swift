// Where a program's types accept more or less than the schema in force (PROTOCOL §21). Any thread.
import Synchronization
import TriremeConfiguration
import TriremeStateMachine
import TriremeTransactions
import TriremeWire

/// Each grammar is that of the schema in force. It is `nil` where the program's own type decides alike, which is the rule outside an upgrade.
@usableFromInline package final class SchemaRules: Sendable {
    @usableFromInline package let commands: Grammar?
    package let replies: Grammar?
    /// A vote from before a case was retired still commits ◆.
    package let committedReplies: Grammar?
    @usableFromInline package let events: Grammar?
    package let moves: Grammar?
    private let losses: [ServiceSchema.Role: Loss]
    /// Whether the program would execute some bytes in another way.
    package var changesExecution: Bool {
        commands != nil || replies != nil || events != nil || moves != nil || lacksCases
    }
    package var lacksCases: Bool { !losses.isEmpty }

    /// The program has removed cases that are valid.
    private struct Loss {
        let inForce: Grammar
        let own: Grammar
        let paths: String

        func path(in values: [[UInt8]]) -> String? {
            values.contains { $0.withUnsafeBytes { inForce.allows($0) && !own.allows($0) } } ? paths : nil
        }
    }

    /// - Parameter keepsRetiredValues: whether the cluster version keeps an event that carries a retired value.
    package init(of own: ServiceSchema, under inForce: ServiceSchema, keepsRetiredValues: Bool = true) {
        var (limits, losses) = ([ServiceSchema.Role: Grammar](), [ServiceSchema.Role: Loss]())
        for role in inForce.keptRoles {
            let difference = own.difference(from: inForce, in: role)
            if difference.acceptsMore {
                limits[role] = Grammar(
                    role == .event && keepsRetiredValues ? inForce.eventsWithRetiredValues : inForce[role])
            }
            let valid = role == .reply ? inForce.withRetiredCases : inForce
            let loss = role == .reply ? own.difference(from: valid, in: role) : difference
            guard loss.acceptsLess, role != .event else { continue }
            losses[role] = Loss(
                inForce: Grammar(valid[role]), own: Grammar(own[role], keepsRetired: true),
                paths: (loss.dropped + loss.lacking).joined(separator: " or "))
        }
        committedReplies = limits[.reply] == nil ? nil : Grammar(inForce[.reply], keepsRetired: true)
        (commands, replies, events, moves) = (limits[.command], limits[.reply], limits[.event], limits[.move])
        self.losses = losses
    }

    /// What the program lacks, if the command or the step is valid and the program cannot execute it as the others did.
    package func obstacle(to command: UnsafeRawBufferPointer) -> String? {
        switch TransactionCoding.step(from: command) {
        case .prepare(_, _, let parts), .prepareInTurn(_, _, let parts): losses[.command]?.path(in: parts.map(\.bytes))
        case .commit(_, let replies): losses[.reply]?.path(in: replies)
        // Their contents are in the state, so they may have any case.
        case .handOver, .handOverStream, .move(.freeze), .stream(.fragment), .stream(.freeze): losses[.move]?.paths
        case .ask, .abort, .forget, .pause, .resume, .prolong, .move, .claim, .withdraw, .stream: nil
        case nil: losses[.command]?.path(in: [Array(command)])
        }
    }
}

/// What a host needs of a typed service's partition.
package protocol SchemaFollower: AnyObject {
    var types: ServiceTypes { get }
    var figures: ServiceFigures.Board { get }
    /// Of the state that the partition has begun with.
    var initialDigest: UInt64 { get }
    /// No batch is being executed meanwhile.
    func obey(_ rules: SchemaRules?)
    /// Says whether the cluster version lets locks have queues and readers. No batch is being executed meanwhile.
    func allow(queues: Bool)
    /// Set before anything is restored or executed.
    var terms: ServiceTerms { get set }
    /// The versions that have a migration.
    var migratedVersions: [Int] { get }
    /// The last version for which the state machine was asked to migrate.
    var lastMigration: Int { get }
    /// Set where that migration has left data behind that no version reads.
    var migrationFault: String? { get }
    var oldestVersion: Int { get }
    /// Why the service must not start, where one of its hooks is mistyped.
    var hookFault: String? { get }
    /// The lowest version under which a transaction or a move waits for its outcome. No batch is being executed meanwhile.
    var oldestOpenVote: Int? { get }
    /// While set, the partition casts no new votes. No batch is being executed meanwhile.
    var awaitsMigration: Bool { get set }
}

/// What a replica's settings mean for a typed service.
package struct ServiceTerms {
    package var provesSnapshots: Bool = false
    package var acceptsLossyRestore: Bool = false
    /// Whether the state that is restored, or was restored last, is another cluster's.
    package var isBackup: Bool = false
    /// Whether snapshots have each large table in its order. Releases before cluster version 20 load any other order slowly.
    package var ordersTables: Bool = true
    /// Any thread that executes may call it.
    package var warn: (String) -> Void = { _ in }

    package init() {}
}

/// A service's types, for code that is not generic.
package struct ServiceTypes: Sendable {
    package let schema: ServiceSchema
    /// Reads what a shard has sent in place of a reply, or of an answer.
    package let notice: @Sendable (_ bytes: [UInt8], _ isAnswer: Bool) -> ShardNotice?
    /// The range of a command's key, or of a query's; `nil` for other bytes, and for a service without keys.
    package let range: @Sendable (UnsafeRawBufferPointer, _ isQuery: Bool) -> Int?
    /// Why decoding a command or a query would take too long, if it would.
    package let brokenLimit: @Sendable (UnsafeRawBufferPointer, _ isQuery: Bool) -> KeyLimit?

    /// Makes a partition that can only restore a snapshot and give its digest.
    package let blank: @Sendable () -> AnyStateMachine

    package init(
        schema: ServiceSchema, notice: @escaping @Sendable ([UInt8], Bool) -> ShardNotice?,
        range: @escaping @Sendable (UnsafeRawBufferPointer, Bool) -> Int?,
        brokenLimit: @escaping @Sendable (UnsafeRawBufferPointer, Bool) -> KeyLimit?,
        blank: @escaping @Sendable () -> AnyStateMachine
    ) {
        (self.brokenLimit, self.blank) = (brokenLimit, blank)
        (self.schema, self.notice, self.range) = (schema, notice, range)
    }
}

/// Refuses a command before it is sent, where the schema in force does not have it. Every replica would do the same.
@usableFromInline package final class CommandCheck: Sendable {
    @usableFromInline package let isNeeded: Atomic<Bool> = Atomic(false)
    private let limit: Mutex<(grammar: Grammar, difference: TypeDifference)?> = Mutex(nil)

    package init() {}

    /// - Parameter inForce: `nil` where the cluster has none.
    package func follow(_ inForce: ServiceSchema?, own: ServiceSchema) {
        let next = inForce.flatMap { inForce in
            let difference = own.difference(from: inForce, in: .command)
            return difference.acceptsMore ? (Grammar(inForce[.command]), difference) : nil
        }
        limit.withLock { $0 = next }
        isNeeded.store(next != nil, ordering: .relaxed)
    }

    @inlinable @inline(__always)
    package func admit(_ command: UnsafeRawBufferPointer) throws(TriremeError) {
        if isNeeded.load(ordering: .relaxed) { try check(command) }
    }
    @inlinable package func admit(_ command: [UInt8]) throws(TriremeError) {
        if isNeeded.load(ordering: .relaxed) { try command.span.bytes.withUnsafeBytes(check) }
    }

    @usableFromInline func check(_ command: UnsafeRawBufferPointer) throws(TriremeError) {
        guard let (grammar, difference) = limit.withLock({ $0 }), !command.isEmpty, !grammar.allows(command),
            TransactionCoding.step(from: command) == nil
        else { return }
        let start = "the command was not executed, since it uses "
        if let path = (difference.retired + difference.revived).first(where: { Self.hasCase($0, in: command) }) {
            throw TriremeError(
                .unsupportedVersion, start + "\(path), which the service has retired: send another command")
        }
        let cases = difference.extra.filter { Self.hasCase($0, in: command) }
        let paths = grammar.trimmed(command) != nil ? difference.newFields : cases.isEmpty ? difference.extra : cases
        let named = paths.prefix(4).joined(separator: " or ") + (paths.count > 4 ? " or another addition" : "")
        throw TriremeError(
            .unsupportedVersion,
            start
                + "\(named), which the schema in force does not have: give every member a program that has it, and try again"
        )
    }

    /// Good enough for a message: other bytes may look like the case's hash.
    private static func hasCase(_ path: String, in command: UnsafeRawBufferPointer) -> Bool {
        let code = TypeLayout.Member(name: String(path.split(separator: ".").last ?? ""), type: 0).code
        return withUnsafeBytes(of: code) { command.firstRange(of: $0) != nil }
    }
}
