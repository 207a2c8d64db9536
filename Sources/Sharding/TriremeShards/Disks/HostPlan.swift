// Which shards one host runs, and with which directory, core and share of the host each does.
import Logging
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
            let hint =
                error.code == .wrongCluster
                ? "; check the host's id, and that clusterID, the shard's id and its ranges are as they were when it was founded"
                : ""
            return TriremeError(error.code, "shard \(shard): \(error.message)\(hint)", cause: error.cause)
        }
    }

    package let host: Int
    /// By rising shard. Empty for a host that only routes.
    package var parts: [Part]

    /// It changes nothing on the disks.
    package init(_ whole: Configuration, host: Int, dataDirectory: String) throws(TriremeError) {
        try whole.validate()
        guard !whole.shards.isEmpty else {
            throw TriremeError(
                .invalidConfiguration, "the configuration has no shards: list some in shards, or start a Replica")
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
        let placements = try ShardPlacement(
            whole.placement, processors: HostProcessor.here, quota: ContainerLimits.here.processors
        ).place(
            nodes: devices.map { whole.durability == .disk ? $0?.node() : nil }, firstCore: host,
            reactorsOnMachine: whole.shards.flatMap(\.members).count { neighbours.contains($0.host) })
        parts = try shards.indices.map { (place) throws(TriremeError) in
            let shard = shards[place]
            var configuration = try whole.ofShard(shard.id)
            let link = configuration.interface
            configuration.placement = .automatic
            configuration.share?.shardsOnHost = shards.count
            configuration.share?.shardsOnLink = shards.count { $0.interface ?? whole.interface == link }
            configuration.share?.shardsOnDisk = devices.count { $0 == devices[place] }
            var placement = placements[place]
            if let poll = whole.pollMicroseconds { placement.poll(forNanoseconds: UInt64(poll) * 1_000) }
            return Part(
                shard: shard.id, member: seats[place].id, configuration: configuration, directory: directories[place],
                placement: placement, refusal: disks.refusal(of: shard.id, at: directories[place]))
        }
    }
}
