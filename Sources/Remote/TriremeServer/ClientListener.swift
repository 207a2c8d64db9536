// What a service calls to let clients on other hosts in.
import Trireme
import TriremeClientProtocol

/// Serves remote clients at a TCP port, on a thread of its own. It keeps its replica running, and ends with it or with ``stop()``.
public final class ClientListener: Sendable {
    /// The TCP port that it listens on.
    public let port: Int
    /// HOST:PORT that the members name to clients.
    public let address: String
    private let gate: Gate
    private let mailbox: Mailbox

    package convenience init(
        _ replica: Replica, on place: String, advertising: String?, limits: ListenerLimits = ListenerLimits()
    ) throws(TriremeError) {
        try self.init(replica, on: [place], advertising: advertising, nil, nil, limits)
        tellWarnings(to: replica)
    }
    fileprivate func tellWarnings(to replica: Replica) {
        for warning in gate.warnings { replica.host.warn("clients: \(warning)") }
    }

    /// At the member's `clientPort`, in a cluster without shards.
    package convenience init(atClientPortOf replica: Replica, onlyAdministrators: Bool = false) throws(TriremeError) {
        let (file, id) = (replica.configuration, replica.host.board.report.me)
        guard let own = file.member(id), let port = own.clientPort else {
            throw TriremeError(
                .invalidConfiguration,
                "listen: member \(id) has no clientPort: set one, or name an address with listen(on:)")
        }
        let places: [String] =
            own.clientAddresses.isEmpty
            ? try HostListeners.places(own, port, in: file)
            : try own.listeningAddresses().map { IPAddress.join("\($0)", port) }
        try self.init(
            replica, on: places, advertising: IPAddress.join(own.advertisedAddresses[0], port),
            Gate(file, onlyAdministrators: onlyAdministrators), nil, ListenerLimits())
    }

    /// The shards of a host share a gate and a directory.
    init(
        _ replica: Replica, on places: [String], advertising: String?, _ sharedGate: Gate?,
        _ directory: ShardDirectory?,
        _ limits: ListenerLimits
    ) throws(TriremeError) {
        guard !replica.host.isWitness else {
            throw TriremeError(
                .invalidArgument,
                "listen: this replica is a witness, and has no state machine: listen at the other members")
        }
        guard !replica.hasEnded else {
            throw TriremeError(.stopped, "listen: the replica has ended: start it again first")
        }
        let advertised = try advertising.map { (text) throws(TriremeError) in try Endpoint(text, name: "advertising") }
        guard advertised.flatMap({ IPAddress($0.host) })?.isAny != true else {
            throw TriremeError(
                .invalidArgument,
                "advertising has the host \(advertised?.host ?? ""): name the address at which clients reach this host")
        }
        if let sharedGate { gate = sharedGate } else { gate = try Gate(replica.configuration) }
        mailbox = try Mailbox()
        let sockets = try places.map(ListeningSocket.init)
        let socket = sockets[0]
        port = Int(socket.port)
        address =
            advertised?.description
            ?? IPAddress.join(socket.address.isAny ? Self.ownHost(of: replica) : "\(socket.address)", port)
        let signpost = Signpost(served: try ServedReplica(replica, address: address, mailbox), directory: directory)
        // Clients must not learn of a port that refuses them.
        // On the caller's thread, so that of a replica's two listeners the later one is announced.
        if gate.hosts?.isForHostsOnly != true { signpost.served?.bulletin.begin() }
        try ListenerLoop(signpost, sockets, gate, mailbox, limits, warn: replica.host.warn).start()
        if advertised == nil, socket.address.isLoopback, !replica.configuration.members.allSatisfy(Self.isOnThisHost) {
            replica.host.warn(
                "clients: this member tells them the address \(address), which only its own host reaches: listen at 0.0.0.0, or advertise another one"
            )
        }
    }

    private static func isOnThisHost(_ member: Configuration.Member) -> Bool {
        IPAddress.isLoopback(member.address) || member.address == "localhost"
    }

    /// The name in the configuration is the one that a certificate has.
    private static func ownHost(of replica: Replica) -> String {
        let report = replica.host.board.report
        return replica.configuration.member(report.me)?.advertisedAddresses[0]
            ?? report.members[report.me].address.description
    }

    /// Reads the files that `usersFile` and `tls` name again. A user that was removed or changed loses its connections.
    ///
    /// - Throws: for a file that cannot be used. The listener keeps what it had of that one.
    public func reloadAccess() throws(TriremeError) {
        defer { dismissChangedUsers() }
        try gate.reload()
    }
    /// How often the replica's own thread has served this listener's clients.
    package var stepsOnReactor: Int { mailbox.shift.stepCount.load(ordering: .relaxed) }
    func dismissChangedUsers() { mailbox.post { $0.dismissChangedUsers() } }

    /// Closes the port and all connections, and waits for that. The clients go on at other members.
    public func stop() { mailbox.stopAndWait() }
}

extension Replica {
    /// Lets clients on other hosts send commands, reads and subscriptions. `tls` and `usersFile` of the configuration decide who gets in,
    /// and need the trait `Encryption`. Without them only this host's clients do, unless the configuration's `access` is `open`.
    ///
    /// It takes four of the replica's 64 clients.
    ///
    /// - Parameters:
    ///   - address: an address and a port, with IPv6 in brackets. 0.0.0.0 and [::] stand for all addresses of their kind, and port 0 for any free one.
    ///   - advertising: HOST:PORT at which clients reach it, if that is another one, as behind NAT. For 0.0.0.0 the default is this
    ///     member's first `clientAddresses` in the configuration, or else its `address`.
    /// - Throws: `network` when the port cannot be had, `invalidConfiguration` for a file, `invalidArgument`, `overloaded`, `stopped`.
    @discardableResult public func listen(on address: String, advertising: String? = nil) throws(TriremeError)
        -> ClientListener
    {
        try ClientListener(self, on: address, advertising: advertising)
    }

    /// The same at this member's `clientPort`, on its `clientAddresses` or else on its `address`.
    @discardableResult public func listen() throws(TriremeError) -> ClientListener {
        let listener = try ClientListener(atClientPortOf: self)
        listener.tellWarnings(to: self)
        return listener
    }
}

extension ServiceReplica {
    /// Lets clients on other hosts in, as the raw replica's `listen(on:advertising:)` does.
    @discardableResult public func listen(on address: String, advertising: String? = nil) throws(TriremeError)
        -> ClientListener
    {
        try raw.listen(on: address, advertising: advertising)
    }
    /// The same at this member's `clientPort`.
    @discardableResult public func listen() throws(TriremeError) -> ClientListener { try raw.listen() }
}
