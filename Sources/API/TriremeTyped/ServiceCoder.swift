// From the bytes or the refusal that a client gets to a value, or to the reason why there is none.
import TriremeAwaits
import TriremeConfiguration
import TriremeRequests
import TriremeWire

@usableFromInline package struct ServiceCoder<Service: ReplicatedService>: Sendable {
    @usableFromInline package let wires: ServiceWires<Service>
    /// Set in the handles of one shard's replica.
    @usableFromInline package var owner: KeyOwner?

    package init() throws(TriremeError) {
        do {
            wires = try ServiceWires()
        } catch {
            throw TriremeError(.invalidArgument, error.description, cause: error)
        }
    }

    // MARK: Commands

    @inlinable package func encode(_ commands: some Sequence<Service.Command>) -> ByteList {
        var list = ByteList(expected: commands.underestimatedCount)
        var buffer = WireBuffer()
        for command in commands { wires.command.withBytes(of: command, using: &buffer) { list.append($0) } }
        return list
    }

    @inlinable package func decode(_ outcomes: GroupOutcomes, of commands: ByteList) -> CommandOutcomes<Service.Reply> {
        let wire = wires.reply
        return explain(outcomes, of: commands).decoded { (index, bytes, range) throws(TriremeError) in
            if let reply = bytes.withUnsafeBytes({ wire.value(from: .init(rebasing: $0[range])) }) { return reply }
            return try reply(Array(bytes[range]), to: Array(commands.bytes[commands.range(of: index)]))
        }
    }
    @usableFromInline func explain(_ outcomes: GroupOutcomes, of commands: ByteList) -> GroupOutcomes {
        var outcomes = outcomes
        outcomes.failures = outcomes.failures.map { index, error in
            (
                index,
                error.refusal == .unfit ? explain(error, of: Array(commands.bytes[commands.range(of: index)])) : error
            )
        }
        return outcomes
    }

    @inlinable @inline(__always) package func fill(_ call: AwaitedCall, with command: Service.Command) {
        wires.command.withBytes(of: command) { call.fill($0) }
    }

    /// Once the call is over.
    @inlinable @inline(__always) package func reply(of call: AwaitedCall) throws(TriremeError) -> Service.Reply {
        if let reply = call.value(wires.reply) { return reply }
        return try undecodedReply(of: call)
    }
    @usableFromInline func undecodedReply(of call: AwaitedCall) throws(TriremeError) -> Service.Reply {
        let bytes: [UInt8]
        do { bytes = try call.reply() } catch { throw explain(error, of: call.bytes) }
        return try reply(bytes, to: call.bytes)
    }

    /// Sends a command's bytes, and returns its reply.
    package func reply<Position>(
        to command: [UInt8], isolation: isolated (any Actor)? = #isolation,
        by submit: () async throws(TriremeError) -> (reply: [UInt8], position: Position)
    ) async throws(TriremeError) -> (reply: Service.Reply, position: Position) {
        let outcome: (reply: [UInt8], position: Position)
        do { outcome = try await submit() } catch { throw explain(error, of: command) }
        return (try reply(outcome.reply, to: command), outcome.position)
    }

    /// A Byzantine replica passes refusals on as replies.
    @usableFromInline package func reply(_ reply: [UInt8], to command: [UInt8]) throws(TriremeError) -> Service.Reply {
        guard !reply.isEmpty else { throw explain(TriremeError(.unfit), of: command) }
        if let notice = wires.reply.notice(in: reply) { throw TriremeError(.notice(notice)) }
        return try decode(reply: reply)
    }
    package func decode(reply: [UInt8]) throws(TriremeError) -> Service.Reply {
        do { return try wires.reply.decodeKnownFields(of: reply) } catch {
            throw TriremeError(
                .outcomeUnknown,
                "the command was executed, and its reply does not decode (\(error)): give this program the service's newer types",
                cause: error)
        }
    }

    /// Says why the service has refused a command. Other errors stay as they are.
    @usableFromInline package func explain(_ error: TriremeError, of bytes: [UInt8]) -> TriremeError {
        guard error.refusal == .unfit else { return error }
        if let limit = bytes.withUnsafeBytes(wires.command.brokenLimit) {
            return TriremeError(.invalidArgument, "the command was refused, since \(limit.advice)")
        }
        let command: Service.Command
        do { command = try wires.command.decode(bytes) } catch {
            return TriremeError(
                .invalidArgument, "the command was refused, since it does not decode: \(error)", cause: error)
        }
        if case let version = Service.version(of: command), version > 1 {
            return TriremeError(
                .unsupportedVersion,
                "the command was refused, and it needs version \(version) of the service in force: give every member a program whose "
                    + "newestVersion is \(version) or higher, and try again")
        }
        guard (Service.self as? any PartitionedService.Type)?.isForSeveral(command: command) != true else {
            return TriremeError(
                .invalidArgument,
                "the service has refused the command: partition(of:) gave nil, and execute(_:across:) returned nil, or is missing: its result must be the optional of Reply"
            )
        }
        return TriremeError(
            .unsupportedVersion,
            "the command was not executed, since the cluster does not accept this \(Service.Command.self): give every member a program that has its case and fields, and try again"
        )
    }

    // MARK: Queries

    /// The whole await of a query.
    @inlinable @inline(__always) package nonisolated(nonsending) func answer(
        to query: Service.Query, by call: AwaitedCall, keeping handle: AnyObject
    ) async throws(TriremeError) -> (answer: Service.Answer, position: CommandPosition) {
        wires.query.withBytes(of: query) { call.fill($0) }
        await call.run(keeping: handle)
        if let answer = call.value(wires.answer) { return (answer, call.position) }
        return (try undecodedAnswer(of: call), call.position)
    }
    @usableFromInline func undecodedAnswer(of call: AwaitedCall) throws(TriremeError) -> Service.Answer {
        let bytes: [UInt8]
        do { bytes = try call.reply() } catch { throw explain(error, ofQuery: call.bytes) }
        return try answer(bytes, to: call.bytes)
    }

    /// Sends a query's bytes, and returns its answer.
    package func answer(
        to query: [UInt8], isolation: isolated (any Actor)? = #isolation,
        by read: () async throws(TriremeError) -> (reply: [UInt8], position: CommandPosition)
    ) async throws(TriremeError) -> (answer: Service.Answer, position: CommandPosition) {
        let outcome: (reply: [UInt8], position: CommandPosition)
        do { outcome = try await read() } catch { throw explain(error, ofQuery: query) }
        return (try answer(outcome.reply, to: query), outcome.position)
    }

    @usableFromInline package func answer(_ answer: [UInt8], to query: [UInt8]) throws(TriremeError) -> Service.Answer {
        guard !answer.isEmpty else { throw explain(TriremeError(.unfit), ofQuery: query) }
        if let notice = wires.answer.notice(in: answer) { throw TriremeError(.notice(notice)) }
        do { return try wires.answer.decodeKnownFields(of: answer) } catch {
            throw TriremeError(
                .invalidArgument, "the answer does not decode (\(error)): give this program the service's newer types",
                cause: error)
        }
    }

    package func explain(_ error: TriremeError, ofQuery bytes: [UInt8]) -> TriremeError {
        guard error.refusal == .unfit else { return error }
        if let limit = bytes.withUnsafeBytes(wires.query.brokenLimit) {
            return TriremeError(.invalidArgument, "the query was refused, since \(limit.advice)")
        }
        let query: Service.Query
        do { query = try wires.query.decode(bytes) } catch {
            return TriremeError(.invalidArgument, "the query does not decode: \(error)", cause: error)
        }
        guard (Service.self as? any PartitionedService.Type)?.isForSeveral(query: query) != true else {
            return TriremeError(
                .invalidArgument,
                "the service has refused the query: partition(ofQuery:) gave nil, and answer(_:across:) returned nil, or is missing: its result must be the optional of Answer"
            )
        }
        return TriremeError(
            .invalidArgument,
            "the replica does not know this \(Service.Query.self): give it a program that has its case and fields, or ask another one"
        )
    }

    // MARK: Feeds

    @inlinable
    package func event(_ bytes: UnsafeRawBufferPointer, at position: FeedPosition) throws(TriremeError) -> Service.Event
    {
        if let event = wires.event.value(from: bytes) { return event }
        return try undecodedEvent(bytes, at: position)
    }

    @usableFromInline
    func undecodedEvent(_ bytes: UnsafeRawBufferPointer, at position: FeedPosition) throws(TriremeError)
        -> Service.Event
    {
        guard !bytes.isEmpty else {
            throw TriremeError(
                .trimmed,
                "the event at \(position) is lost, since it nests too deep to be encoded: go on after that position",
                cause: TrimmedFeed(oldest: position))
        }
        do {
            return try wires.event.decodeKnownFields(of: Array(bytes))
        } catch {
            throw TriremeError(
                .unsupportedVersion,
                "the event at \(position) is no \(Service.Event.self) of this program (\(error)): keep the cases that earlier "
                    + "versions have emitted, or read it from `raw`", cause: error)
        }
    }

    package func command(_ entry: FeedEntry<[UInt8]>) throws(TriremeError) -> Service.Command? {
        let bytes = entry.value
        return try bytes.span.bytes.withUnsafeBytes { (bytes) throws(TriremeError) in
            try command(bytes, at: entry.position, inForce: entry.version)
        }
    }
    /// `nil` for an entry that the service has certainly not executed. Only a cluster version below 14 keeps such entries.
    package func command(_ bytes: UnsafeRawBufferPointer, at position: FeedPosition, inForce: Int) throws(TriremeError)
        -> Service.Command?
    {
        if let command = wires.command.value(from: bytes) {
            return Service.version(of: command) <= inForce ? command : nil
        }
        guard !bytes.isEmpty, TransactionCoding.step(from: bytes) == nil else { return nil }
        throw TriremeError(
            .unsupportedVersion,
            "the command at \(position) is no \(Service.Command.self) of this program: give it types that have that command, "
                + "or read that entry from `raw` and go on after it")
    }
}

extension AwaitedCall {
    /// Once it is over: its reply, if there is one that decodes.
    @inlinable @inline(__always) package nonisolated func value<Value>(_ wire: Wire<Value>) -> Value? {
        var value: Value?
        withReply { value = wire.value(from: $0) }
        return value
    }
}
