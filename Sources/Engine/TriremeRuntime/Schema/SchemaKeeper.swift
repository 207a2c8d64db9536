// What the engine needs of the part of an application that keeps the cluster's schema (PROTOCOL §21). The reactor's thread.
import TriremeCore

/// Members agree on the schema by *notes*: batches without commands, whose bytes only the keeper reads.
public protocol SchemaKeeper: AnyObject {
    /// Whether the state machine has types to offer.
    var isTyped: Bool { get }
    var report: SchemaReport { get }
    /// Whether there are batches that the state machine may be unable to execute.
    var hasLimits: Bool { get }
    /// Whether it has given up fields, cases or versions that an older snapshot may have.
    var needsRecentSnapshot: Bool { get }
    /// Why it has not executed the last batch. That holds until a snapshot replaces the state.
    var obstacle: String? { get }
    /// Why it can take no command or read under what is in force now.
    var unfitness: String? { get }
    /// While set, this replica lets no other types come into force.
    var holdsUpgrades: Bool { get set }
    /// Execution is between two slots. Runs the migrations that are due.
    func endSlot()
    /// Takes a note at its place in the order.
    func take(note: UnsafeRawBufferPointer, of batch: BatchDescriptor)
    /// Why the replica must end after the last call into the application. Each reason is told once.
    func takeObjection() -> String?
    /// It has replayed commands from before the first schema with later types. That holds until a snapshot replaces the state.
    var doubtsState: Bool { get }
    /// This replica has executed what was decided before its start.
    func noteCaughtUp()
    /// The note that this replica has to order next. All its earlier ones are executed.
    func nextNote(_ starts: MemberStarts, bytesMaximum: Int) -> [UInt8]?
}

/// The members that execute, and the start of each that is heard now.
public struct MemberStarts: Equatable, Sendable {
    public let me: ReplicaID
    public let members: MemberSet
    public let learners: MemberSet
    private var generations: SIMD16<UInt64> = SIMD16()

    public init(me: ReplicaID, members: MemberSet, learners: MemberSet) {
        (self.me, self.members, self.learners) = (me, members, learners)
    }

    public subscript(member: ReplicaID) -> Generation? {
        get { generations[member.index] == 0 ? nil : Generation(rawValue: generations[member.index]) }
        set { generations[member.index] = newValue?.rawValue ?? 0 }
    }
}

/// What a replica shows of the schema.
public struct SchemaReport: Equatable, Sendable {
    /// Counts the schemas that have been in force, as far as this replica knows; 0 for none.
    public var edition: UInt64 = 0
    /// The version of the service that it allows at most.
    public var version: UInt64 = 0
    /// One bit for each member that keeps this program's types from coming into force.
    public var awaitedMembers: UInt64 = 0
    /// Remote clients of a typed service that have not compared their types.
    public var uncheckedClients: UInt64 = 0
    /// The version under which a restart would begin to execute the log.
    public var oldestNeededVersion: UInt64 = 0
    public var holdsUpgrades: Bool = false

    public init() {}
}
