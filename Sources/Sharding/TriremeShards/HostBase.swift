// What every host with shards has before its first replica starts: its data directory, its ports, and its copy of the cluster's directory.
import Synchronization
import TriremeServer

package final class HostBase: Sendable {
    package let id: Int
    /// The cluster file, with the hosts and shards of the directory that this host had stored.
    package let configuration: Configuration
    package let supervisor: ShardSupervisor
    package let network: HostNetwork
    package let steering: ClientSteering
    package let keepers: HostKeepers
    let dataDirectory: String
    let store: DirectoryStore
    let proposer: DirectoryProposer
    let registers: RegisterNode
    let founding: FoundingWatch
    /// The start allows that this host has lost data, and it had no directory.
    private let mayRejoin: Bool
    /// Where the first directory that it has got knows another incarnation of it: the shards that the directory gave it then.
    private let lostShards: Mutex<[Int]??> = Mutex(nil)

    /// What a host would start with. It changes nothing on the disks.
    package static func configuration(from file: Configuration, host: Int, dataDirectory: String) throws(TriremeError)
        -> Configuration
    {
        guard !file.shards.isEmpty,
            let directory = try DirectoryFile(in: dataDirectory, of: file.clusterID).read()?.directory
        else { return file }
        let started = try HostDirectory.record(at: dataDirectory)?.entries.filter { $0.stage != .listed }.map(\.shard)
        return try directory.applied(to: file, at: host, started: Set(started ?? []))
    }

    /// - Parameter plan: made from `configuration`, which is made from the start's file.
    init(_ start: HostStart, _ configuration: Configuration, plan: HostPlan) throws(TriremeError) {
        let (file, host, dataDirectory) = (start.configuration, plan.host, start.dataDirectory)
        let (format, joins) = (start.format, start.joins)
        let warn: @Sendable (String) -> Void = { [logger = start.logger] in logger.warning("\($0)") }
        configuration.awaitOwnName(of: host, tell: warn)
        // The gossip begins before the first replica, and a host may have none.
        if let own = configuration.member(host).flatMap({ configuration.address(of: $0.localAddress) }) {
            try configuration.refusePlaintext(at: own)
        }
        let directory = try HostDirectory(
            at: dataDirectory, configuration, plan: plan, format: format, joins: joins, warn: warn)
        let registerFile = RegisterFile(in: dataDirectory, of: file.clusterID)
        let votes = try registerFile.read()
        let oldCopy = OldCopyWatch(
            in: dataDirectory,
            awaiting: configuration.durability == .disk ? plan.parts.map(\.shard).filter(directory.hasStarted) : [])
        let store = try DirectoryStore(
            in: dataDirectory, file, registersOf: votes?.incarnation, isOldCopy: oldCopy.wasMarked,
            isCopied: registerFile.isCopied)
        if oldCopy.wasMarked { warn(HostKeepers.oldCopyWarning) }
        if store.hasLostRegisters {
            warn(
                "registers: \(registerFile.path) is missing or damaged, so this host votes again once the other keepers have copied theirs to it"
            )
        }
        let lostBefore: Set<Int> = try FoundingWatch.lostShards(in: dataDirectory)
        let network = try HostNetwork(configuration, host: host)
        let registers = RegisterNode(host: host, registerFile, records: votes?.records ?? [], store, network, oldCopy)
        let hosts = HostAdmission(
            keyedTLS: { network.cipher.session(isServer: true) },
            removedSecrets: { network.cipher.removals.load(ordering: .sequentiallyConsistent) },
            admitsUnkeyed: { network.cipher.mode != .require && network.addresses.mayConnect(from: $0) })
        var listeners: HostListeners?
        do {
            if !start.hasPrivateCommands || configuration.partitions == 1 {
                listeners = try HostListeners(
                    configuration, host: host, onlyAdministrators: start.hasPrivateCommands, hosts: hosts,
                    registers: registers,
                    warn: warn)
            }
        } catch {
            guard configuration.member(host)?.clientPort == nil else {
                network.stop()
                throw error
            }
            warn("hosts: other hosts cannot reach this one's shards (\(error))")
        }
        if let failure = network.failure {
            warn("hosts: this one is cut off from the gossip and the directory, since \(failure)")
        }
        (id, self.configuration, self.dataDirectory) = (host, configuration, dataDirectory)
        (self.store, self.network, proposer) = (store, network, DirectoryProposer(host: host, store, network))
        founding = FoundingWatch(in: dataDirectory, host: host, lost: lostBefore, store, proposer)
        (self.registers, keepers) = (registers, HostKeepers(store, proposer, registers, network, oldCopy, founding))
        mayRejoin = (joins || format) && store.directory == nil
        supervisor = ShardSupervisor(directory, listeners: listeners, callersAreRemote: start.isDaemon)
        steering = ClientSteering(host: host, network, supervisor)
        steering.follow(store.directory)
        ShardHolds.answerQuestions(on: network, for: supervisor)
    }
    deinit { stop() }

    /// Call it before the data directory is unlocked.
    func stop() {
        network.stop()
        store.stop()
        registers.stop()
    }

    /// `nil` unless this host was started to format or to join, has lost its data directory, and knows that by now.
    var rejoinedShards: [Int]? {
        guard mayRejoin, let directory = store.directory else { return nil }
        return lostShards.withLock { lost in
            if let found = lost { return found }
            lost = .some(founding.hasLostData(by: directory) ? directory.shards(of: id) : nil)
            return lost ?? nil
        }
    }

    /// How a shard starts that the directory has given this host; `nil` for any other one.
    func intent(for shard: Int) -> ShardSupervisor.Intent? {
        guard let directory = store.directory, let known = directory.layout.shard(shard), known.seat(of: id) != nil,
            !supervisor.hasStarted(shard)
        else { return nil }
        let founder = directory.records.founders[shard]?.first { $0.host == id }
        // ◆ Another incarnation of this host may have voted in the shard. Only other founders could tell its replica so.
        if let founder, known.founded == nil, founder.number == store.incarnation || known.members.count > 1 {
            return .found
        }
        let arrives = directory.records.replacements.contains {
            $0.shard == shard && $0.arriving == id && !$0.isCancelled
        }
        return founder != nil || arrives || rejoinedShards?.contains(shard) == true
            ? .start(format: false, joins: true) : nil
    }
}
