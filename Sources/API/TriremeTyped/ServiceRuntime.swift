// The loops around a service's functions, and what they need beside its state. The thread that executes the partition.
import TriremeConfiguration
import TriremeSchema
import TriremeStateMachine
import TriremeWire

/// What Trireme keeps for one partition of a service. It is public because the loops are compiled into the service's module.
@_documentation(visibility: internal)
public final class ServiceRuntime<Service: ReplicatedService>: SchemaFollower {
    @usableFromInline let wires: ServiceWires<Service>
    /// Part of the replicated state.
    @usableFromInline @exclusivity(unchecked) var timers = Timers()
    @exclusivity(unchecked) var firing: FiringBound = FiringBound(Service.self)
    /// Holds one reply or event between its encoding and its copy.
    @usableFromInline @exclusivity(unchecked) var buffer = WireBuffer()

    /// Part of the replicated state. It stays empty unless the service has transactions.
    @usableFromInline let participant: TypedParticipant

    /// `nil` where the service's own types decide what is valid.
    @usableFromInline @exclusivity(unchecked) private(set) var rules: SchemaRules?
    @usableFromInline @exclusivity(unchecked) private(set) var limitsEvents: Bool = false
    package let initialDigest: UInt64
    package var types: ServiceTypes { wires.types }
    package var terms: ServiceTerms = ServiceTerms()
    package var migratedVersions: [Int] { (Service.self as? any MigratingService.Type)?.migratedVersions ?? [] }
    package private(set) var lastMigration: Int = 1
    package private(set) var migrationFault: String?
    package var oldestVersion: Int { Service.oldestVersion }
    package var oldestOpenVote: Int? { participant.core.openVotes.map(\.version).min() }
    package var awaitsMigration: Bool = false
    package private(set) var hookFault: String?
    /// A snapshot that lacks one of these fields is refused.
    private var neededFields: [String] = []
    /// See ``ServiceContext/member``.
    var member: Int?
    private(set) var refusedCommands: UInt64 = 0
    private var omittedEvents: Int = 0
    @usableFromInline let lookahead: Lookahead<Service>
    @usableFromInline let tally: CommandTally
    private var figureWriter: FigureWriter = FigureWriter()
    package var figures: ServiceFigures.Board { figureWriter.board }

    init(_ wires: ServiceWires<Service>, initialDigest: UInt64, signal: ShardSignal?) {
        (self.wires, participant) = (wires, TypedParticipant(Service.self, signal: signal))
        (self.initialDigest, lookahead) = (initialDigest, Lookahead(wires))
        tally = CommandTally(wires.command.typeLayout)
    }

    /// Learns what only a value of the service can tell.
    func examine(initial service: Service) {
        (neededFields, hookFault) = (
            wires.state.fieldsThatNeedValues(in: service), MistypedHooks.fault(of: service, wires)
        )
    }

    package func obey(_ rules: SchemaRules?) {
        (self.rules, limitsEvents, omittedEvents) = (rules, rules?.events != nil, 0)
    }
    package func allow(queues: Bool) { participant.hasQueues = queues }

    func postFigures(of service: Service?) {
        figureWriter.post(service, tally, pendingTimers: timers.count, warn: terms.warn)
    }

    func digest(with service: Service) -> UInt64 {
        service.digest &+ timers.digest &+ TypedParticipant.digest(of: participant.copy)
    }

    func migrate(_ service: inout Service, to version: Int) {
        let migrating: (any MigratingService.Type)? = Service.self as? any MigratingService.Type
        // Whoever removes the code of a version may remove its successor's migration too, and nothing else would show that ◆.
        let needsProof: Bool =
            terms.isBackup && !terms.acceptsLossyRestore && version <= oldestVersion
            && migrating?.listsFormerProperties(of: version) != true
        let before: UInt64? = needsProof ? wires.state.digest(of: service) : nil
        migrationFault = withUnsafeMutablePointer(to: &service) { migrating?.migrate($0, to: version) }
        lastMigration = version
        guard let before, before != initialDigest, before == wires.state.digest(of: service) else { return }
        migrationFault =
            "the backup is older than version \(version), and no migration of this program has changed its state: put the migration to version \(version) "
            + "back, or give a MigratingService the entry formerProperties[\(version)], which may be empty; then restore the backup again"
    }

    func makeLoader() -> StateLoader<Service> {
        StateLoader(wires.state, needed: neededFields) { [self] in
            !terms.isBackup
                ? .own : terms.acceptsLossyRestore ? .lossyBackup : .backup(accepting: Service.acceptedChanges)
        }
    }

    /// Reads what follows the service in a snapshot.
    func restore(from reader: inout SnapshotReader) throws {
        timers = try Timers(from: &reader)
        firing.reset()
        try participant.restore(from: &reader)
        // A vote commits under its own version, with its own values ◆.
        let remedy = "start a program that has it, and take a snapshot once that has ended"
        if let version = oldestOpenVote, version < oldestVersion {
            throw TriremeError(
                .stateMachine, "it has an open transaction of version \(version), which this program lacks: \(remedy)")
        }
        let (commands, replies, contents) = participant.core.unfinished
        guard commands.allSatisfy({ (try? wires.command.decode($0.bytes)) != nil }),
            replies.allSatisfy({ (try? wires.reply.decodeKnownFields(of: $0.bytes)) != nil }),
            contents.allSatisfy({ (Service.self as? any MovableService.Type)?.timers(in: $0) != nil })
        else {
            throw TriremeError(
                .stateMachine, "it has an open transaction or move with a case that this program lacks: \(remedy)")
        }
    }

    /// What became of a command.
    @usableFromInline enum Outcome {
        case executed(Service.Reply)
        case refused
        /// It has changed the state, and gave no reply.
        case unanswered
        /// Its key is locked or elsewhere, and these bytes say so.
        case noticed([UInt8])
    }

    /// Calls `body` for each command that the schema and the version in force allow ◆. A refused command gets an empty reply, and the
    /// feed of commands omits it.
    ///
    /// - Parameters:
    ///   - undecoded: gives the reply to bytes that are not a command.
    ///   - prefetch: is called when ``lookahead`` has the next commands.
    @inlinable @inline(__always)
    func execute(
        _ batch: borrowing CommandBatch, replies: inout ReplyWriter,
        undecoded: (UnsafeRawBufferPointer, borrowing ServiceContext<Service>) -> [UInt8] = { _, _ in [] },
        prefetch: () -> Void = {},
        _ body: (Service.Command, inout ServiceContext<Service>) -> Outcome
    ) {
        let (wires, now, version, grammar) = (wires, batch.timestamp, batch.version, rules?.commands)
        withUnsafeMutablePointer(to: &replies) { replies in
            var commands = batch.commands
            let (lookahead, tally, looksAhead) = (lookahead, tally, batch.count > 1 && lookahead.pays)
            for index in 0..<batch.count {
                let place = index % Lookahead<Service>.commands
                if looksAhead, place == 0 {
                    lookahead.decode(commands, count: batch.count - index, allowedBy: grammar)
                    prefetch()
                }
                guard let bytes = commands.next() else { return }
                let code: UInt32 = bytes.withUnsafeBytes(CommandTally.code)
                let command: Service.Command
                if looksAhead, lookahead.release(place) {
                    command = lookahead.room(place).move()
                } else if !looksAhead,
                    bytes.withUnsafeBytes({ grammar?.allows($0) != false && !wires.command.isRefused(ordered: $0) }),
                    let decoded = bytes.withUnsafeBytes({ wires.command.value(from: $0) })
                {
                    command = decoded
                } else {
                    let context = context(of: batch.context(of: index), now: now, version: version, replies: replies)
                    let reply = bytes.withUnsafeBytes { undecoded($0, context) }
                    if reply.isEmpty { tally.refuse(code, hasBegun: false) }
                    finish(unexecuted: index, of: batch, with: reply, &replies.pointee)
                    continue
                }
                guard Service.version(of: command) <= version else {
                    tally.refuse(code, hasBegun: false)
                    finish(unexecuted: index, of: batch, with: [], &replies.pointee)
                    continue
                }
                var context = context(of: batch.context(of: index), now: now, version: version, replies: replies)
                context.userMark = batch.origins.user(of: index)
                let since: UInt64? = tally.begin(code)
                let outcome: Outcome = body(command, &context)
                if let since { tally.end(code, since: since) }
                switch outcome {
                case .executed(let reply): write(reply, by: wires.reply, to: &replies.pointee)
                case .refused:
                    tally.refuse(code, hasBegun: true)
                    finish(unexecuted: index, of: batch, with: [], &replies.pointee)
                case .unanswered: replies.pointee.finishAsMissing()
                case .noticed(let notice):
                    tally.refuse(code, hasBegun: true)
                    finish(unexecuted: index, of: batch, with: notice, &replies.pointee)
                }
            }
        }
    }

    /// For a command that was refused, or a step, which may have committed a transaction's commands.
    @usableFromInline @inline(never)
    func finish(
        unexecuted index: Int, of batch: borrowing CommandBatch, with reply: [UInt8], _ replies: inout ReplyWriter
    ) {
        replies.substitute(exchange(&participant.committed, with: []), for: batch.context(of: index).position.index)
        replies.write(reply)
        if reply.isEmpty { refusedCommands += 1 }
    }

    /// Emits what the schema in force has of an event, so that members with an older program have the same feed ◆.
    @usableFromInline @inline(never)
    func emit(limited event: Service.Event, to events: UnsafeMutablePointer<EventWriter>) {
        let bytes = wires.event.encode(event)
        // Consumers are told of one that has no encoding.
        if let known = bytes.isEmpty ? bytes : bytes.withUnsafeBytes({ rules?.events?.trimmed($0) }) {
            return events.pointee.emit(known)
        }
        omittedEvents += 1
        guard omittedEvents.nonzeroBitCount == 1 else { return }
        terms.warn(
            "events: the feed omits \(String("\(event)".unicodeScalars.prefix(200)).printable), since its case is retired or not in force yet "
                + "(\(omittedEvents) omitted so far): if consumers need it, emit a new case only under a new version, and retire none that is still emitted"
        )
    }

    @inlinable @inline(__always)
    func context(of origin: CommandContext, now: UInt64, version: Int, replies: UnsafeMutablePointer<ReplyWriter>)
        -> ServiceContext<Service>
    {
        ServiceContext(
            position: origin.position, now: now, session: origin.session, version: version, runtime: self,
            events: ReplyWriter.events(of: replies), cause: .command(origin.position.index))
    }

    /// As ``execute(_:replies:undecoded:_:)``, for queries. `body` refuses one with `nil`.
    @inlinable @inline(__always)
    func answer(
        _ queries: borrowing CommandBatch, replies: inout ReplyWriter, _ body: (Service.Query) -> Service.Answer?
    ) {
        let wires = wires
        var all = queries.commands
        while let bytes = all.next() {
            if let query = bytes.withUnsafeBytes({ wires.query.valueWithoutSlowKey(from: $0) }),
                let answer = body(query)
            {
                write(answer, by: wires.answer, to: &replies)
            } else {
                replies.finish()
            }
        }
    }

    @inlinable @inline(__always)
    func write<Value>(_ value: Value, by wire: Wire<Value>, to replies: inout ReplyWriter) {
        guard replies.isWanted else { return }
        wire.withBytes(of: value, using: &buffer) { bytes in
            // A value that nests too deep has no bytes, which would say that its command was refused.
            if bytes.isEmpty { replies.finishAsMissing() } else { replies.write(bytes) }
        }
    }

    /// Tells the service of a timer or of a session's end, unless that has to wait for a transaction.
    func offer(_ item: WaitingWork.Item, to service: inout Service, at moment: Moment, events: inout EventWriter) {
        guard participant.postpones(item, of: service) else {
            return deliver(item, to: &service, at: moment, events: &events)
        }
        if case .timer(let timer) = item { timers.set(timer, at: WaitingWork.parkedAt) }
    }
    func deliver(_ item: WaitingWork.Item, to service: inout Service, at moment: Moment, events: inout EventWriter) {
        func end(_ session: UInt64, _ reason: SessionEnd) {
            between(moment, number: session, session: session, events: &events) {
                service.sessionEnded(session, reason: reason, in: &$0)
            }
        }
        switch item {
        case .timer(let timer):
            timers.cancel(timer)
            participant.core.noteFiring(timer) { (service as? any TransactionalService)?.keys(ofTimer: timer) != nil }
            between(moment, number: timer, session: nil, events: &events) { service.deliver(timer: timer, in: &$0) }
        case .sessionClosed(let session): end(session, .closed)
        case .sessionExpired(let session): end(session, .expired)
        }
    }

    /// Gives `body` the context of a timer, or of a session's end.
    ///
    /// - Parameter number: the timer's or the session's, which gives each its own random numbers.
    private func between(
        _ moment: Moment, number: UInt64, session: UInt64?, events: inout EventWriter,
        _ body: (inout ServiceContext<Service>) -> Void
    ) {
        let cause = events.cause
        withUnsafeMutablePointer(to: &events) { events in
            var context = ServiceContext(
                position: OrderPosition(slot: moment.slot, index: moment.index), now: moment.timestamp,
                session: session, version: moment.version, runtime: self, events: events, cause: cause)
            context.random = AgreedRandom(time: moment.timestamp, number: number, isSession: session != nil)
            body(&context)
        }
    }
}
