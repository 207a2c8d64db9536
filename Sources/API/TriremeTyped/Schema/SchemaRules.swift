// Where a program's types accept more or less than the schema in force (PROTOCOL §21). Any thread.
import Synchronization
import TriremeConfiguration
import TriremeWire

/// Each grammar is that of the schema in force. It is `nil` where the program's own type decides alike, which is the rule outside an upgrade.
@usableFromInline package final class SchemaRules: Sendable {
    @usableFromInline let commands: Grammar?
    let replies: Grammar?
    @usableFromInline let events: Grammar?
    let moves: Grammar?
    /// Set where the program has dropped a command that is valid.
    private let dropped: (inForce: Grammar, own: Grammar, paths: [String])?
    /// Whether the program would execute some bytes in another way.
    package var changesExecution: Bool { commands != nil || events != nil || moves != nil || dropped != nil }
    package var lacksCommands: Bool { dropped != nil }

    package init(of own: ServiceSchema, under inForce: ServiceSchema) {
        func limit(_ role: ServiceSchema.Role) -> Grammar? {
            own.difference(from: inForce, in: role).acceptsMore ? Grammar(inForce[role]) : nil
        }
        (commands, replies, events, moves) = (limit(.command), limit(.reply), limit(.event), limit(.move))
        let paths = own.difference(from: inForce, in: .command).dropped
        dropped = paths.isEmpty ? nil : (Grammar(inForce[.command]), Grammar(own[.command], keepsRetired: true), paths)
    }

    /// What the program lacks, if the command is valid and the program cannot decode it.
    package func obstacle(to command: UnsafeRawBufferPointer) -> String? {
        guard let dropped else { return nil }
        var commands = [Array(command)]
        if case .prepare(_, _, let parts) = TransactionCoding.step(from: command) { commands += parts.map(\.bytes) }
        let isLost = commands.contains { $0.withUnsafeBytes { dropped.inForce.allows($0) && !dropped.own.allows($0) } }
        return isLost ? dropped.paths.joined(separator: " or ") : nil
    }
}

/// What a host needs of a typed service's partition.
package protocol SchemaFollower: AnyObject {
    var types: ServiceTypes { get }
    /// Of the state that the partition has begun with.
    var initialDigest: UInt64 { get }
    /// No batch is being executed meanwhile.
    func obey(_ rules: SchemaRules?)
}

/// A service's types, for code that is not generic.
package struct ServiceTypes: Sendable {
    package let schema: ServiceSchema
    /// Reads what a shard has sent in place of a reply, or of an answer.
    package let notice: @Sendable (_ bytes: [UInt8], _ isAnswer: Bool) -> ShardNotice?
    package let bytes: @Sendable (ShardNotice, _ isAnswer: Bool) -> [UInt8]
}

/// Refuses a command before it is sent, where the schema in force does not have it. Every replica would do the same.
@usableFromInline package final class CommandCheck: Sendable {
    @usableFromInline let isNeeded: Atomic<Bool> = Atomic(false)
    private let limit: Mutex<(grammar: Grammar, paths: [String])?> = Mutex(nil)

    package init() {}

    /// - Parameter inForce: `nil` where the cluster has none.
    package func follow(_ inForce: ServiceSchema?, own: ServiceSchema) {
        let next = inForce.flatMap { inForce in
            let difference = own.difference(from: inForce, in: .command)
            return difference.acceptsMore ? (Grammar(inForce[.command]), difference.extra + difference.retired) : nil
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
        guard let (grammar, paths) = limit.withLock({ $0 }), !command.isEmpty, !grammar.allows(command),
            TransactionCoding.step(from: command) == nil
        else { return }
        let named = paths.prefix(4).joined(separator: " or ") + (paths.count > 4 ? " or another addition" : "")
        throw TriremeError(
            .unsupportedVersion,
            "the command was not executed, since it uses \(named), which the schema in force does not have: "
                + "give every member a program that has it, and try again")
    }
}
