// What a typed service implements. ServiceMachine turns it into a StateMachine.
import TriremeStateMachine
import TriremeWire

/// A replicated service: types for what goes in and out, and one function that executes one command.
///
/// ```swift
/// struct Counter: ReplicatedService {
///     var total = 0
///
///     mutating func execute(_ amount: Int, in context: inout Context) -> Int {
///         let (sum, overflows) = total.addingReportingOverflow(amount)
///         if !overflows { total = sum }
///         return total
///     }
/// }
/// ```
///
/// The stored properties are the state. Trireme encodes them for snapshots, and it encodes commands, replies, queries and events. `Wire` says
/// which types need no code for that.
///
/// Every replica executes the same commands in the same order, and must come to the same state, replies and events. So look at nothing but the
/// state, the command and the context: no clock, no system randomness, no I/O, and not the order of a `Dictionary` or `Set`.
public protocol ReplicatedService: SendableMetatype {
    /// What clients ask the service to do. Bytes that are no such value are refused, and the service never sees them.
    associatedtype Command: Sendable
    /// What the client of a command gets.
    associatedtype Reply: Sendable
    /// What clients ask about the state. A service without queries leaves it out.
    associatedtype Query: Sendable = Never
    /// What the client of a query gets.
    associatedtype Answer: Sendable = Never
    /// What the service tells its consumers. A service without events leaves it out.
    associatedtype Event: Sendable = Never
    /// Gives position, time, session, version and random numbers, and takes events and timers.
    typealias Context = ServiceContext<Self>

    /// Executes one command. Its values come from clients: a trap, such as an overflow, ends every replica.
    mutating func execute(_ command: Command, in context: inout Context) -> Reply

    /// Answers a query from the state as it is. Only the replica that was asked calls this, and nothing is logged.
    func answer(_ query: Query) -> Answer

    /// Names the entries of large tables that a command will need, so that they arrive from memory while earlier commands execute.
    ///
    /// ```swift
    /// func prefetch(_ command: Transfer, with prefetcher: Prefetcher) {
    ///     accounts.prefetch(command.payer, with: prefetcher)
    ///     accounts.prefetch(command.payee, with: prefetcher)
    /// }
    /// ```
    ///
    /// Without it, Trireme learns which fields of a command are keys of the service's `LargeDictionary`s, and prefetches those. So write it
    /// only for keys that the service computes or finds in an array, and for sorted or nested tables.
    ///
    /// It changes no result. Trireme calls it at most once for a command, also for one that it then refuses.
    func prefetch(_ command: Command, with prefetcher: Prefetcher)

    /// Publishes numbers of the state, for the metrics and the live page. By default there are none.
    ///
    /// ```swift
    /// func publish(to gauges: inout ServiceGauges) { gauges.set("open leases", to: leases.count) }
    /// ```
    ///
    /// Each replica calls it about once a second between two commands, and less often if it takes more than 10 ms. It changes no result,
    /// but a trap in it ends the replica. The gauges of several partitions are added up.
    func publish(to gauges: inout ServiceGauges)

    /// Tells that a session has ended. None of its commands follows. Every partition hears of every session.
    mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, in context: inout Context)

    /// The newest version of its behaviour that this program has; 1 unless you say otherwise.
    ///
    /// Raise it with each change after which the same commands would lead to another state, other replies or other events. Behave as before
    /// until ``ServiceContext/version`` has reached it.
    static var newestVersion: Int { get }

    /// The oldest version whose behaviour this program still has; 1 unless you say otherwise. Raise it when you remove a version's code.
    ///
    /// A replica executes nothing under an older one. It takes another member's snapshot instead, or ends and says why.
    static var oldestVersion: Int { get }

    /// The version that brought this command; 1 unless you say otherwise. Until that version is in force the command is refused. A new case
    /// needs no version, since the cluster's schema refuses it until every member has it.
    static func version(of command: Command) -> Int

    /// Changes of the types that you have examined and found harmless, by the paths that their refusals name, such as `State.balances`.
    /// The default is none. Remove a path once the cluster has adopted the new types, since it would excuse the next change too.
    static var acceptedChanges: Set<String> { get }

    /// A number that replicas compare to see that their states agree.
    ///
    /// The default goes through the whole state. If that takes long, another thread calls it on a copy.
    var digest: UInt64 { get }

    /// A raw state machine spells its version so. In a service that would be part of the state, so a replica refuses it.
    @_documentation(visibility: internal)
    var newestVersion: Int { get }

    // Swift takes a method with another signature for an unrelated one. These catch the likely slips, so that the start can refuse them.
    /// A mistyped ``sessionEnded(_:reason:in:)``.
    @_documentation(visibility: internal) mutating func sessionEnded(_ session: UInt64, in context: inout Context)
    /// A mistyped ``sessionEnded(_:reason:in:)``.
    @_documentation(visibility: internal) mutating func sessionEnded(_ session: UInt64, reason: SessionEnd)
    /// A mistyped ``sessionEnded(_:reason:in:)``.
    @_documentation(visibility: internal) mutating func sessionEnded(_ session: UInt64)
    /// A mistyped ``sessionEnded(_:reason:in:)``.
    @_documentation(visibility: internal) mutating func sessionEnded(
        session: UInt64, reason: SessionEnd, in context: inout Context)
    /// A mistyped ``sessionEnded(_:reason:in:)``.
    @_documentation(visibility: internal) mutating func sessionEnded(session: UInt64, in context: inout Context)
    /// A mistyped ``sessionEnded(_:reason:in:)``.
    @_documentation(visibility: internal) mutating func sessionEnded(
        _ session: UInt64, reason: SessionEnd, context: inout Context)
    /// A mistyped ``sessionEnded(_:reason:in:)``.
    @_documentation(visibility: internal) mutating func sessionEnded(
        _ session: UInt64, _ reason: SessionEnd, in context: inout Context)
    /// A mistyped ``sessionEnded(_:reason:in:)``.
    @_documentation(visibility: internal) mutating func sessionEnded(
        _ session: UInt64, reason: SessionEnd, at moment: Moment)
    /// A mistyped ``sessionEnded(_:reason:in:)``.
    @_documentation(visibility: internal) mutating func sessionEnded(
        _ session: UInt64, reason: SessionEnd, in context: borrowing Context)

    /// Passes a timer on to a ``TimedService``. Leave it to the default.
    @_documentation(visibility: internal)
    mutating func deliver(timer: UInt64, in context: inout Context)

    /// Executes a batch. Leave it to the default, which is compiled into your module with your types, so that a command costs no call.
    @_documentation(visibility: internal)
    mutating func apply(_ batch: borrowing CommandBatch, with runtime: ServiceRuntime<Self>, replies: inout ReplyWriter)

    /// Answers a batch of queries. Leave it to the default, too.
    @_documentation(visibility: internal)
    func answer(_ queries: borrowing CommandBatch, with runtime: ServiceRuntime<Self>, replies: inout ReplyWriter)
}

extension ReplicatedService {
    /// Only a ``TimedService`` has timers.
    @_documentation(visibility: internal)
    public mutating func deliver(timer: UInt64, in context: inout Context) {}
    /// Leaves it to Trireme to find the keys.
    @inlinable public func prefetch(_ command: Command, with prefetcher: Prefetcher) { prefetcher.decline() }
    /// Publishes nothing.
    public func publish(to gauges: inout ServiceGauges) {}
    /// Ignores the end of the session.
    public mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, in context: inout Context) {
        DefaultedHooks.note(MistypedHooks.signature)
    }
    /// The first version.
    public static var newestVersion: Int { 1 }

    /// Every doubtful change of the types is refused.
    public static var acceptedChanges: Set<String> { [] }
    /// The service still has all its versions.
    public static var oldestVersion: Int { 1 }
    /// Says that the service has no such property.
    @_documentation(visibility: internal)
    public var newestVersion: Int { .min }
    /// Every command belongs to the first version.
    @inlinable public static func version(of command: Command) -> Int { 1 }
    /// Goes through all stored properties. A replica does not start with a state that cannot be encoded; its digest is 0.
    public var digest: UInt64 { (try? Wire<Self>())?.digest(of: self) ?? 0 }

    /// Decodes each command, executes it, and encodes its reply where somebody waits for that.
    @_documentation(visibility: internal) @inlinable
    public mutating func apply(
        _ batch: borrowing CommandBatch, with runtime: ServiceRuntime<Self>, replies: inout ReplyWriter
    ) {
        runtime.execute(
            batch, replies: &replies, prefetch: { runtime.lookahead.prefetch(for: &self) },
            { command, context in .executed(execute(command, in: &context)) })
    }

    /// Decodes each query, answers it, and encodes the answer.
    @_documentation(visibility: internal) @inlinable
    public func answer(
        _ queries: borrowing CommandBatch, with runtime: ServiceRuntime<Self>, replies: inout ReplyWriter
    ) {
        runtime.answer(queries, replies: &replies) { answer($0) }
    }
}

extension ReplicatedService where Query == Never {
    /// There is no query to answer.
    public func answer(_ query: Never) -> Answer {}
}
