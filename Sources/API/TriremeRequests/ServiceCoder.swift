// From the bytes that a client gets to a value, or to the reason why there is none.
import TriremeConfiguration
import TriremeTyped
import TriremeWire

@usableFromInline package struct ServiceCoder<Service: ReplicatedService>: Sendable {
    @usableFromInline package let wires: ServiceWires<Service>

    package init() throws(TriremeError) {
        do {
            wires = try ServiceWires()
        } catch {
            throw TriremeError(.invalidArgument, error.description, cause: error)
        }
    }

    @inlinable package func encode(_ commands: some Sequence<Service.Command>) -> ByteList {
        var list = ByteList(expected: commands.underestimatedCount)
        var buffer = WireBuffer()
        for command in commands { wires.command.withBytes(of: command, using: &buffer) { list.append($0) } }
        return list
    }

    /// - Parameter explain: decodes a reply to a command where the quick way has failed, or says why that cannot be.
    @inlinable package func decode(
        _ outcomes: GroupOutcomes, of commands: ByteList,
        explain: ([UInt8], [UInt8]) throws(TriremeError) -> Service.Reply
    ) -> CommandOutcomes<Service.Reply> {
        let wire = wires.reply
        return outcomes.decoded { (index, bytes, range) throws(TriremeError) in
            if let reply = bytes.withUnsafeBytes({ wire.value(from: .init(rebasing: $0[range])) }) { return reply }
            return try explain(Array(bytes[range]), Array(commands.bytes[commands.range(of: index)]))
        }
    }

    @usableFromInline package func reply(_ reply: [UInt8], to command: [UInt8]) throws(TriremeError) -> Service.Reply {
        guard !reply.isEmpty else { throw refusal(of: command) }
        if let notice = wires.reply.notice(in: reply) { throw TriremeError(notice) }
        do {
            return try wires.reply.decode(reply)
        } catch {
            throw Self.unreadableReply(error)
        }
    }

    package func answer(_ answer: [UInt8], to query: [UInt8]) throws(TriremeError) -> Service.Answer {
        if let notice = wires.answer.notice(in: answer) { throw TriremeError(notice) }
        do {
            guard answer.isEmpty else { return try wires.answer.decode(answer) }
            _ = try wires.query.decode(query)
        } catch {
            throw TriremeError(.invalidArgument, "the query or its answer does not decode: \(error)", cause: error)
        }
        throw TriremeError(
            .invalidArgument,
            "the service has refused the query: partition(ofQuery:) gave nil, and answer(_:across:) returned nil, or is missing: its result must be the optional of Answer"
        )
    }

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
            return try wires.event.decode(Array(bytes))
        } catch {
            throw TriremeError(
                .unsupportedVersion,
                "the event at \(position) is no \(Service.Event.self) of this program (\(error)): keep the cases that earlier "
                    + "versions have emitted, or read it from `raw`", cause: error)
        }
    }

    /// `nil` for an entry of the feed that the service never saw.
    package func command(_ bytes: UnsafeRawBufferPointer, inForce: Int) -> Service.Command? {
        wires.command.value(from: bytes).flatMap { Service.version(of: $0) <= inForce ? $0 : nil }
    }

    private func refusal(of bytes: [UInt8]) -> TriremeError {
        let version: Int
        do {
            version = Service.version(of: try wires.command.decode(bytes))
        } catch {
            return TriremeError(
                .invalidArgument, "the command was refused, since it does not decode: \(error)", cause: error)
        }
        guard version <= 1 else {
            return TriremeError(
                .unsupportedVersion,
                "the command was refused, and it needs version \(version) of the service in force: give every member a program whose "
                    + "newestVersion is \(version) or higher, and try again")
        }
        return TriremeError(
            .invalidArgument,
            "the service has refused the command: partition(of:) gave nil, and execute(_:across:) returned nil, or is missing: its result must be the optional of Reply"
        )
    }

    package static func unreadableReply(_ error: WireError) -> TriremeError {
        TriremeError(.outcomeUnknown, "the command was executed, and its reply does not decode: \(error)", cause: error)
    }
}

extension TriremeError {
    package init(_ notice: ShardNotice) {
        let text =
            switch notice {
            case .locked:
                "a transaction or a move has locked the key, so this had no effect: try again, and if the lock stays, check that all shards run"
            case .moved(let run):
                "the key has moved to shard \(run.shard), so this had no effect: send it there, or through a host"
            }
        self.init(.conflict, text)
    }
}
