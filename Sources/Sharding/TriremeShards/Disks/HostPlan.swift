// Which shards one host runs, and with which directory, core and share of the host each does.
import Logging
import Synchronization
import TriremeCore
import TriremePlacement
import TriremeRuntime

package struct HostPlan: Sendable {
    /// What one shard's replica is started with.
    package struct Part: Sendable {
        package let shard: Int
        /// Its number within the shard.
        package let member: Int
        package var configuration: Configuration
        package let directory: String
        package var placement: Placement
        /// Why this shard must not start. The others may.
        package let refusal: TriremeError?

        /// A logger whose lines name the shard.
        package func logger(_ base: Logger) -> Logger {
            var logger = base
            logger[metadataKey: "shard"] = "\(shard)"
            return logger
        }

        /// An error of this shard's start, for an operator who has several.
        package func explain(_ error: TriremeError) -> TriremeError {
            TriremeError(error.code, "shard \(shard): " + reason(for: error), cause: error.cause)
        }
        /// The same for a place that shows the shard's number already.
        package func reason(for error: TriremeError) -> Sentence {
            let hint: Sentence =
                error.code == .wrongCluster
                ? "; check the host's id, and that clusterID, the shard's id and its ranges are as they were when it was founded"
                : ""
            return error.sentence + hint
        }
    }

    package let host: Int
    /// By rising shard. Empty for a host that only routes.
    package var parts: [Part]
    package let machine: MachinePlan

    private static let reservations: Mutex<Void> = Mutex(())

    /// Plans the shards that are about to start, and keeps their CPUs. Two shards that arrive together would otherwise both get the best core.
    package static func reserving(_ whole: Configuration, host: Int, dataDirectory: String) throws(TriremeError)
        -> HostPlan
    {
        try reservations.withLock { (_) throws(TriremeError) in
            let plan = try HostPlan(whole, host: host, dataDirectory: dataDirectory)
            plan.reserve()
            return plan
        }
    }

    func reserve() { for part in parts { RunningShards[part.directory] = part.placement } }

    /// It changes nothing on the disks.
    ///
    /// - Parameter isStarting: no shard of this host runs, whatever an earlier host in this process has reserved.
    package init(
        _ whole: Configuration, host: Int, dataDirectory: String, isStarting: Bool = false, _ files: KernelFiles = .here
    )
        throws(TriremeError)
    {
        try whole.validate()
        guard !whole.shards.isEmpty else {
            throw TriremeError(
                .invalidConfiguration,
                "the configuration has no shards: list some in shards, \(.swift("or start a Replica", c: "or call trireme_open"))"
            )
        }
        guard let own = whole.member(host) else {
            throw TriremeError(
                .invalidConfiguration, "id is \(host); the members of the configuration are \(whole.memberIDs)")
        }
        self.host = host
        let shards = whole.shards.filter { $0.seat(of: host) != nil }
        let disks = try ShardDisks(of: own, dataDirectory: absolute(dataDirectory), whole)
        let directories = shards.enumerated().map { disks.directory(of: $1, place: $0) }
        let seats = shards.compactMap { $0.seat(of: host) }
        let devices = zip(seats, directories).map { DiskDevice(holding: $0.logDevice ?? $1) }
        let neighbours = Set(whole.neighbours(of: host))
        let links = zip(shards, seats).map {
            MemberInterface(named: $0.interface ?? whole.interface, address: $1.address ?? own.address).name
        }
        let topology = Topology(files)
        // The cpuset may have lost a CPU since it was kept for a shard whose start then failed.
        let running = directories.map {
            RunningShards[$0].flatMap {
                !isStarting && topology[$0.reactorCPU ?? -1].map { $0.isAllowed || $0.isIsolated } == true ? $0 : nil
            }
        }
        let replicas = shards.indices.map {
            PlacementPlanner.Replica(
                card: NetworkCard(links[$0], files),
                diskNode: whole.durability == .disk ? devices[$0]?.node(files) : nil,
                running: running[$0])
        }
        let others = whole.shards.flatMap(\.members).count { neighbours.contains($0.host) } - shards.count
        let machine = try PlacementPlanner(
            topology, whole, replicas: replicas, otherReactors: others,
            turn: PlacementPlanner.turn(of: host, replicas)
        ).plan()
        self.machine = machine
        parts = try shards.indices.map { (place) throws(TriremeError) in
            let shard = shards[place]
            var configuration = try whole.ofShard(shard.id)
            configuration.placement = .automatic
            configuration.share?.shardsOnHost = shards.count
            configuration.share?.shardsOnLink = links.count { $0 == links[place] }
            configuration.share?.shardsOnDisk = devices.count { $0 == devices[place] }
            return Part(
                shard: shard.id, member: seats[place].id, configuration: configuration, directory: directories[place],
                placement: machine.placements[place], refusal: disks.refusal(of: shard.id, at: directories[place]))
        }
    }
}
