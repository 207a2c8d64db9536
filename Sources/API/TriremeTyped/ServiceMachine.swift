// A typed service as the raw layer sees it.
import TriremeStateMachine
import TriremeWire

/// The `StateMachine` of a ``ReplicatedService``. A `ServiceReplica` makes its own; you need one for calls of the raw layer, such as
/// `Replica.recover`.
///
/// Its commands, replies, queries, answers and events are the bytes of `Wire`. An empty reply means that the command was refused,
/// which a replica tells its clients as an error. Its snapshot
/// is the service's stored properties, and then its timers and its transactions.
public struct ServiceMachine<Service: ReplicatedService>: StateMachine, ~Copyable {
    /// The state as it is now.
    public internal(set) var service: Service
    let runtime: ServiceRuntime<Service>
    private let isPureValue: Bool
    private let hasDefaultDigest: Bool
    private let size: StateSize = StateSize()
    /// Set while a restore waits for more of the service's bytes.
    private var loader: StateLoader<Service>?
    /// Set while a restore has the service, and waits for its timers and transactions.
    private var hasLoaded: Bool = false

    /// Takes a service in its initial state.
    ///
    /// - Throws: when one of its types has no encoding. The message names the property.
    public init(_ service: Service) throws(WireError) { self.init(service, wires: try ServiceWires()) }

    package init(_ service: Service, wires: ServiceWires<Service>, signal: ShardSignal? = nil) {
        runtime = ServiceRuntime(wires, initialDigest: wires.state.digest(of: service), signal: signal)
        (isPureValue, hasDefaultDigest) = (wires.state.isPureValue, service.digest == runtime.initialDigest)
        runtime.examine(initial: service)
        self.service = service
    }

    /// Executes the commands that decode, and refuses the others.
    public mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        service.apply(batch, with: runtime, replies: &replies)
    }
    /// The same for commands that this member has signed.
    package mutating func apply(_ batch: borrowing CommandBatch, of member: Int, replies: inout ReplyWriter) {
        runtime.member = member
        apply(batch, replies: &replies)
        runtime.member = nil
    }
    /// About once a second, between two batches.
    package func postFigures() {
        runtime.postFigures(of: loader == nil && !hasLoaded ? service : nil)
    }
    package var refusedCommands: UInt64 { runtime.refusedCommands }
    /// Answers the queries that decode, and refuses the others.
    public func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        service.answer(queries, with: runtime, replies: &replies)
    }

    /// The earliest timer that the service has set.
    public var nextTimer: UInt64? { runtime.timers.next }
    /// Fires every timer that is due, up to ``TimedService/timersPerSlot(inVersion:)``.
    public mutating func fire(at moment: Moment, events: inout EventWriter) {
        while fireSome(at: moment, events: &events) {}
    }
    /// Fires as many as take about a millisecond.
    @_documentation(visibility: internal)
    public mutating func fireSome(at moment: Moment, events: inout EventWriter) -> Bool {
        let runtime = runtime
        for _ in 0..<2_000 {
            guard runtime.firing.hasRoom(at: moment), let timer = runtime.timers.takeDue(at: moment.timestamp) else {
                return false
            }
            runtime.firing.count()
            runtime.offer(.timer(timer), to: &service, at: moment, events: &events)
        }
        return true
    }
    /// Tells the service.
    public mutating func sessionEnded(
        _ session: UInt64, reason: SessionEnd, at moment: Moment, events: inout EventWriter
    ) {
        runtime.offer(
            reason == .closed ? .sessionClosed(session) : .sessionExpired(session), to: &service, at: moment,
            events: &events)
    }

    /// Writes the whole state at once.
    public func snapshot(to writer: inout SnapshotWriter) throws { try snapshot(to: &writer, sorts: false) }

    /// - Parameter sorts: members with equal states then write equal bytes.
    package func snapshot(to writer: inout SnapshotWriter, sorts: Bool) throws {
        let start = writer.byteCount
        try runtime.wires.state.write(service, to: &writer, sorts: sorts)
        try runtime.timers.write(to: &writer)
        try TypedParticipant.write(runtime.participant.copy, to: &writer)
        guard runtime.terms.provesSnapshots, writer.byteCount - start <= 2 * FrozenService<Service>.largeBytes else {
            return
        }
        let expected = runtime.terms.acceptsLossyRestore ? nil : digest
        try writer.withBytes { try BlankMachine.prove(.init(rebasing: $0[start...]), digest: expected, runtime.wires) }
    }
    /// Replaces the whole state.
    public mutating func restore(from reader: inout SnapshotReader) throws {
        service = try runtime.wires.state.read(from: &reader, with: runtime.makeLoader())
        try runtime.restore(from: &reader)
    }
    /// Frees a large state, so that the old one and the new one are never in memory together.
    public mutating func beginRestore() {
        (loader, hasLoaded) = (runtime.makeLoader(), false)
        if FrozenService(service, runtime, size: size, hasDefaultDigest: false).isLarge {
            runtime.wires.state.empty(&service)
        }
    }
    /// Decodes the service's collections entry by entry, as their bytes come.
    public mutating func continueRestore(from reader: inout SnapshotReader) throws {
        if let loader {
            guard let loaded = try loader.take(from: &reader, isLast: reader.isLast) else { return }
            (service, self.loader) = (loaded, nil)
            hasLoaded = true
        }
        guard reader.isLast else { return }
        try exchange(&hasLoaded, with: false) ? runtime.restore(from: &reader) : restore(from: &reader)
    }

    /// The service's. It is 0, with which no replica starts, where the service's property is not `static`.
    public var newestVersion: Int { service.newestVersion == .min ? Service.newestVersion : 0 }
    /// The service's.
    public var oldestCodeVersion: Int { Service.oldestVersion }

    /// Runs the service's migration to this version, if it has one.
    public mutating func migrateState(toVersion version: Int) {
        runtime.migrate(&service, to: version)
    }

    /// Lets the cluster's schema decide which commands are valid.
    public var schemaLink: AnyObject? { runtime }
    /// Covers the service, its timers and its transactions.
    public var digest: UInt64 {
        runtime.digest(with: service)
    }
    /// `nil` where the state has a class, which a copy would share.
    @_documentation(visibility: internal)
    public func frozenCopy() -> AnyObject? {
        isPureValue ? FrozenService(service, runtime, size: size, hasDefaultDigest: hasDefaultDigest) : nil
    }
}
