// From a new connection to its welcome or its refusal. The listener's thread.
import Trireme
import TriremeClientProtocol

struct Reception {
    private let gate: Gate
    private let mailbox: Mailbox
    private let limits: ListenerLimits
    private let refusals: RefusalLog
    private var strangers: UnknownCallers<Connection>
    private var admitted: Set<UInt64> = []

    init(_ gate: Gate, _ mailbox: Mailbox, _ limits: ListenerLimits, warn: @escaping @Sendable (String) -> Void) {
        (self.gate, self.mailbox, self.limits) = (gate, mailbox, limits)
        (refusals, strangers) = (RefusalLog("clients", warn: warn), limits.admission.makeWaitingList())
    }

    func note(_ kind: RefusalLog.Kind, of connection: Connection, detail: String? = nil) {
        refusals.note(kind, from: IPAddress.join("\(connection.peer.address)", connection.peer.port), detail: detail)
    }

    func noteNoDescriptor() { refusals.note(.noDescriptor, from: nil) }

    /// Returns the new connection, and the one that has to give way.
    mutating func open(_ descriptor: Int32, id: UInt64, peer: Peer) -> (Connection, loser: Connection?) {
        let connection = Connection(id: id, descriptor: descriptor, peer: peer, gate: gate, limits: limits)
        let loser = strangers.add(connection, id: ObjectIdentifier(connection), from: "\(peer.address)")
        if let loser { note(.crowded, of: loser) }
        return (connection, loser)
    }
    mutating func forget(_ connection: Connection) {
        strangers.remove(ObjectIdentifier(connection))
        admitted.remove(connection.id)
    }

    /// Reads the greeting and the hello. Returns the verdict if there is one now.
    func read(from connection: Connection) throws(Malformed) -> Admission? {
        let input = connection.stream.input
        if connection.stage == .greeting {
            if !connection.stream.hasTLS, let first = input.bytes.first,
                let refusal = limits.admission.refusal(ofFirstByte: first, hasTLS: false)
            {
                note(refusal, of: connection)
                connection.dismiss(TriremeError(.unauthenticated, "this port speaks no TLS"))
                return nil
            }
            guard let version = try ClientProtocol.takeGreeting(input) else { return nil }
            guard version >= ClientProtocol.version else {
                connection.dismiss(ClientProtocol.mismatch(replica: ClientProtocol.version, client: version))
                return nil
            }
            ClientProtocol.greet(connection.stream.output)
            connection.enter(.hello)
        }
        guard connection.stage == .hello, let frame = Frame(input.bytes) else { return nil }
        guard frame.bodyBytes <= ClientProtocol.helloBytesMaximum else {
            throw Malformed("the hello has \(frame.bodyBytes) bytes, and may have \(ClientProtocol.helloBytesMaximum)")
        }
        guard let body = frame.body else { return nil }
        guard
            case .hello(let user, let secret, let status, let purpose, let wantsSchema, let claimsRanges) =
                try ClientMessage(
                    kind: frame.kind, body: body)
        else {
            throw Malformed("the first message is no hello")
        }
        input.removeFirst(frame.totalBytes)
        let range = ClientProtocol.statusMilliseconds
        connection.statusTicks = max(1, min(status, range.upperBound) / range.lowerBound)
        (connection.purpose, connection.wantsSchema, connection.claimsRanges) = (purpose, wantsSchema, claimsRanges)
        connection.enter(.checking)
        if let verdict = gate.hosts?.verdict(on: connection) { return verdict }
        if let restriction = gate.restriction, gate.hosts?.admitsUnkeyed(connection.peer.address) != true,
            restriction.refuses(connection.peer.address)
        {
            return .otherHost(restriction)
        }
        return gate.check(user: user, secret: secret) { [mailbox, id = connection.id] verdict in
            mailbox.post { $0.settle(id: id, verdict) }
        }
    }

    /// Returns whether the connection is open now.
    mutating func settle(_ connection: Connection, _ verdict: Admission, at signpost: Signpost?) -> Bool {
        guard connection.stage == .checking else { return false }
        switch verdict {
        case .admitted(let caller) where caller.isCurrent():
            guard signpost?.admits(connection) == true else { return false }
            guard admitted.count < limits.connections else {
                note(.full, of: connection)
                connection.dismiss(
                    TriremeError(.unavailable, "it has \(limits.connections) clients, which is the most"))
                return false
            }
            strangers.remove(ObjectIdentifier(connection))
            admitted.insert(connection.id)
            connection.admit(caller)
            return true
        case .admitted where connection.stream.isKeyed: connection.dismiss(.keysHaveChanged)
        case .admitted, .refused:
            note(.wrongSecret, of: connection)
            connection.dismiss(
                TriremeError(
                    .unauthenticated,
                    "the user's name or secret is missing or wrong: give those that trireme user add has shown"))
        case .onlyHosts:
            note(.wrongSecret, of: connection, detail: "it is not a host of this cluster")
            connection.dismiss(
                TriremeError(
                    .unauthenticated,
                    "this port admits only the cluster's hosts, by their key or else by their address: give all hosts the same keyFile, and clients a clientPort"
                ))
        case .otherHost(let restriction):
            note(.otherHost, of: connection, detail: restriction.sentence)
            connection.dismiss(TriremeError(.unauthenticated, restriction.sentence))
        case .busy:
            note(.busy, of: connection)
            connection.dismiss(TriremeError(.unavailable, "it is checking too many secrets"))
        }
        return false
    }

    /// Says why a connection has failed, where that is the client's fault.
    func explain(_ end: SocketStream.End, to connection: Connection) {
        switch end {
        case .tls(let reason): note(.handshake, of: connection, detail: reason.description)
        case .plaintext:
            note(.plaintext, of: connection)
            let words = StreamBuffer()
            ClientProtocol.greet(words)
            ReplicaMessage.goodbye(TriremeError(.unauthenticated, "this port needs TLS: set tls in the client")).write(
                to: words)
            connection.stream.sendPlain(words)
        case .closed, .failed: break
        }
    }
}
