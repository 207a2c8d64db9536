// From the bytes that a client gets to a value, or to the reason why there is none.

@usableFromInline package struct ServiceCoder<Service: ReplicatedService>: Sendable {
    @usableFromInline package let wires: ServiceWires<Service>

    package init() throws(TriremeError) {
        do {
            wires = try ServiceWires()
        } catch {
            throw TriremeError(.invalidArgument, error.description, cause: error)
        }
    }

    package func reply(_ reply: [UInt8], to command: [UInt8]) throws(TriremeError) -> Service.Reply {
        guard !reply.isEmpty else { throw refusal(of: command) }
        do {
            return try wires.reply.decode(reply)
        } catch {
            throw Self.unreadableReply(error)
        }
    }

    package func answer(_ answer: [UInt8], to query: [UInt8]) throws(TriremeError) -> Service.Answer {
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

    /// For a client, which no longer has the command.
    @usableFromInline func outcome(withoutReply outcome: Client.Outcome) -> ServiceClient<Service>.Outcome {
        switch outcome {
        case .reply(let bytes): self.outcome(ofUndecoded: bytes)
        case .refused(let error): .refused(error)
        case .unknown(let error): .unknown(error)
        }
    }
    private func outcome(ofUndecoded reply: UnsafeRawBufferPointer) -> ServiceClient<Service>.Outcome {
        guard !reply.isEmpty else {
            return .refused(
                TriremeError(
                    .invalidArgument,
                    "the service has refused the command: its version is not in force, it does not decode, or execute(_:across:) gave no reply"
                ))
        }
        do {
            return .reply(try wires.reply.decode(Array(reply)))
        } catch {
            return .unknown(Self.unreadableReply(error))
        }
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

    private static func unreadableReply(_ error: WireError) -> TriremeError {
        TriremeError(.outcomeUnknown, "the command was executed, and its reply does not decode: \(error)", cause: error)
    }
}
