// The ports of a host with shards: its clientPort, which hands out the map, and one for each shard. Any thread.
import Synchronization
import Trireme
import TriremeClientProtocol

/// All ports share one TLS context and one list of users.
package final class HostListeners: Sendable {
    private let gate: Gate
    private let directory: ShardDirectory
    private let mailbox: Mailbox
    private let listeners: Mutex<[Int: ClientListener]> = Mutex([:])

    /// Opens the host's `clientPort`.
    ///
    /// - Parameters:
    ///   - file: the whole configuration, with its shards.
    ///   - onlyAdministrators: other users do not get in.
    package init(
        _ file: Configuration, host: Int, onlyAdministrators: Bool = false, warn: @escaping @Sendable (String) -> Void
    ) throws(TriremeError) {
        guard let own = file.member(host), let port = own.clientPort else {
            throw TriremeError(
                .invalidConfiguration,
                "member \(host) has no clientPort; remote clients need one: add it to the cluster file"
            )
        }
        let (gate, directory, mailbox) = (
            try Gate(file, onlyAdministrators: onlyAdministrators), ShardDirectory(try file.shardMap), try Mailbox()
        )
        try ListenerLoop(
            Signpost(served: nil, directory: directory), ListeningSocket(Self.place(own.address, port)), gate, mailbox,
            ListenerLimits(), warn: warn
        ).start()
        // The properties are set last. A throw after that would run `deinit`, which waits for the loop.
        (self.gate, self.directory, self.mailbox) = (gate, directory, mailbox)
        for warning in gate.warnings { warn("clients: \(warning)") }
    }
    deinit { stop() }

    /// It follows the members of the shards that this host serves.
    package var map: ShardMap { directory.map }

    /// Takes a configuration with added shards.
    package func adopt(_ file: Configuration) throws(TriremeError) { directory.ofFile = try file.shardMap }

    /// Listens for a shard until its replica ends, in the place of an earlier replica of that shard. A witness gets no port.
    package func serve(shard: Int, _ replica: Replica) throws(TriremeError) {
        listeners.withLock { $0.removeValue(forKey: shard) }?.stop()
        guard !replica.host.isWitness else { return }
        guard let own = replica.configuration.member(replica.host.board.report.me), let port = own.shardPort else {
            throw TriremeError(.invalidArgument, "the replica is not shard \(shard) of a host with a clientPort")
        }
        let listener = try ClientListener(
            replica, on: Self.place(own.address, port), advertising: "\(own.address):\(port)", gate, directory,
            ListenerLimits())
        directory.add(replica, shard: shard, at: listener.address)
        listeners.withLock { $0[shard] = listener }
    }

    /// As ``ClientListener/reloadAccess()``, for all ports.
    package func reloadAccess() throws(TriremeError) {
        defer { for listener in listeners.withLock({ $0.values }) { listener.dismissChangedUsers() } }
        try gate.reload()
    }

    /// Closes all ports and connections, and waits for that.
    package func stop() {
        mailbox.stopAndWait()
        for listener in listeners.withLock({ exchange(&$0, with: [:]) }).values { listener.stop() }
    }

    /// A name may stand for any address of the host.
    private static func place(_ address: String, _ port: UInt16) -> String {
        "\(IPv4.parse(address) == nil ? "0.0.0.0" : address):\(port)"
    }
}
