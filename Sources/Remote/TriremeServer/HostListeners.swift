// The ports of a host with shards: one for each shard, and its clientPort, which hands out the map. Any thread.
import Synchronization
import Trireme
import TriremeClientProtocol

/// All ports share one TLS context and one list of users.
package final class HostListeners: Sendable {
    private let gate: Gate
    private let directory: ShardDirectory
    /// `nil` without a `clientPort`. The shards' ports then admit only other hosts.
    private let mailbox: Mailbox?
    private let file: Mutex<Configuration>
    private let listeners: Mutex<[Int: ClientListener]> = Mutex([:])

    /// Opens the host's `clientPort`, if it has one.
    ///
    /// - Parameters:
    ///   - file: the whole configuration, with its shards.
    ///   - onlyAdministrators: other users do not get in.
    package init(
        _ file: Configuration, host: Int, onlyAdministrators: Bool = false, hosts: HostAdmission? = nil,
        registers: (any RegisterDesk)? = nil,
        warn: @escaping @Sendable (String) -> Void
    ) throws(TriremeError) {
        var hosts = hosts
        hosts?.isForHostsOnly = file.member(host)?.clientPort == nil
        let gate = try Gate(file, onlyAdministrators: onlyAdministrators, hosts: hosts)
        let directory = ShardDirectory(try file.shardMap, home: file.homeShard(ofHost: host))
        var mailbox: Mailbox?
        if let own = file.member(host), let port = own.clientPort {
            let made = try Mailbox()
            try ListenerLoop(
                Signpost(served: nil, directory: directory, registers: registers),
                Self.places(own, port, in: file).map(ListeningSocket.init), gate,
                made,
                ListenerLimits(), warn: warn
            ).start()
            mailbox = made
            for warning in gate.warnings { warn("clients: \(warning)") }
        }
        // The properties are set last. A throw after that would run `deinit`, which waits for the loop.
        (self.gate, self.directory, self.mailbox) = (gate, directory, mailbox)
        self.file = Mutex(file)
    }
    deinit { stop() }

    package func adopt(_ file: Configuration) throws(TriremeError) {
        directory.ofFile = try file.shardMap
        self.file.withLock { $0 = file }
    }

    /// Listens for a shard until its replica ends, in the place of an earlier replica of that shard. A witness gets no port.
    package func serve(shard: Int, _ replica: Replica) throws(TriremeError) {
        listeners.withLock { $0.removeValue(forKey: shard) }?.stop()
        guard !replica.host.isWitness else { return }
        guard var own = replica.configuration.member(replica.host.board.report.me) else {
            throw TriremeError(.invalidArgument, "the replica is not one of shard \(shard)")
        }
        let port = file.withLock { $0 }.linkPort(of: own, in: replica.configuration)
        if mailbox == nil { own.clientAddresses = [] }
        do {
            let listener = try ClientListener(
                replica, on: Self.places(own, port, in: replica.configuration),
                advertising: IPAddress.join(own.advertisedAddresses[0], port),
                gate, directory,
                ListenerLimits())
            if mailbox != nil { directory.add(replica, shard: shard, at: listener.address) }
            listeners.withLock { $0[shard] = listener }
        } catch {
            // A replica may end as soon as it hears the others. Its own failure then tells why, as it does a moment later.
            guard !replica.hasEnded else { return }
            // Nobody has asked for this port, so the shard runs without it.
            guard mailbox == nil else { throw error }
            replica.host.warn("hosts: other hosts cannot reach this replica (\(error))")
        }
    }

    /// As ``ClientListener/reloadAccess()``, for all ports.
    package func reloadAccess() throws(TriremeError) {
        defer { dismissChangedCallers() }
        try gate.reload()
    }
    package func dismissChangedCallers() {
        mailbox?.post { $0.dismissChangedUsers() }
        for listener in listeners.withLock({ $0.values }) { listener.dismissChangedUsers() }
    }

    /// Closes all ports and connections, and waits for that.
    package func stop() {
        mailbox?.stopAndWait()
        for listener in listeners.withLock({ exchange(&$0, with: [:]) }).values { listener.stop() }
    }

    /// Other hosts come to the member's own address. A name may stand for any address of the host.
    static func places(_ own: Configuration.Member, _ port: UInt16, in file: Configuration) throws(TriremeError)
        -> [String]
    {
        let isV6: Bool = file.address(of: own.localAddress)?.isV6 ?? file.prefersV6
        return try own.listeningAddresses(and: [
            HostName.isNeeded(own.localAddress) ? "\(IPAddress.any(v6: isV6))" : own.localAddress
        ]).map {
            IPAddress.join("\($0)", port)
        }
    }
}
