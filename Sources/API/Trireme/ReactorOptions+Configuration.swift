// A public configuration becomes what the runtime is told: sizes derived, addresses resolved, one place for all defaults.
import CTrireme
import Logging
import TriremeCore
import TriremeExecution
import TriremePlacement
import TriremeRuntime
import TriremeStorage
import TriremeTransport

extension ReactorOptions {
    init(
        _ configuration: Configuration, replica: Int, dataDirectory: String, countersPath: String?,
        newestVersion: Int = 1, placement: Placement? = nil, replicasHere: Int? = nil, logger: Logger
    ) throws(TriremeError) {
        let quorums = try configuration.validatedQuorums()
        let written = configuration.member(replica)
        let configuration = try configuration.resolved(for: replica)
        let members = configuration.members.count
        guard let own = written else {
            throw TriremeError(
                .invalidConfiguration,
                "id is \(replica); the members of the configuration are \(configuration.memberIDs)")
        }
        let isDurable = configuration.durability == .disk
        let geometry = LogGeometry(
            segmentBytes: configuration.segmentMebibytes << 20, segments: configuration.segments)
        var core = CoreConfiguration(quorums: quorums, me: ReplicaID(replica))
        if configuration.founded != nil {
            core.listed = ListedMembers(
                epoch: UInt32(configuration.epoch), members: MemberSet(configuration.members.map(\.id)))
        }
        core.ordering =
            switch configuration.rounds {
            case .classic: .classic
            case .fast: .fast
            case .adaptive: .adaptive
            case .rotating: .rotating
            }
        core.sequencerPolicy =
            switch configuration.sequencer {
            case .anywhere: .anywhere
            case .follow: .follow
            case .site(let site) where !configuration.members.contains(where: { $0.site == site }): .anywhere
            case .site(let site): .among(MemberSet(configuration.members.filter { $0.site == site }.map(\.id)))
            }
        let suspicion = configuration.timeouts.suspicionMilliseconds
        core.timing.suspicionBounds = UInt64(suspicion.min) * 1_000_000...UInt64(suspicion.max) * 1_000_000
        core.timing.longestNanoseconds = UInt64(configuration.timeouts.electionMaxMilliseconds) * 1_000_000
        core.timing.callNanoseconds =
            IPAddress.isLoopback(configuration.member(replica)?.address ?? "") ? 15_000_000 : 200_000_000
        core.announced = configuration.announcedMembers
        core.gathersVotes = configuration.gathersVotes ?? (quorums.members >= Configuration.gatheringMembers)
        core.skipsLost = configuration.skipsLostCommands
        core.knows = Versions(level: Versions.newestLevel, machine: try Self.version(newestVersion))
        core.knows.compresses = CompressedPayload.isAvailable
        core.offers = core.knows
        core.offers.compresses = configuration.compression != .off
        guard core.knows.covers(core.offers) else {
            throw TriremeError(
                .invalidConfiguration,
                "compression is \"\(configuration.compression.rawValue)\", and this program was built without the trait Compression: add it to the dependency on trireme in Package.swift, as traits: [\"Compression\"]"
            )
        }
        // Only a start refuses it. A directory may keep an old cluster file, which other commands still read.
        if let level = configuration.level, level < Versions.baseLevel {
            throw TriremeError(
                .invalidConfiguration,
                "level is \(level), and this release needs cluster version \(Versions.baseLevel): take level out, and the version rises when a quorum is up"
            )
        }
        if let level = configuration.storedLevel ?? configuration.level { core.offers.level = UInt8(level) }
        if let version = configuration.offeredVersion { core.offers.machine = min(core.knows.machine, version) }
        if own.role == .witness { core.becomeWitness() }
        let window = configuration.ownWindowBatches
        let retainedBytes =
            configuration.share?.retainedBytes(of: Self.memoryRetentionBytes) ?? Self.memoryRetentionBytes
        var engine = EngineSettings(
            core: core, batchBytes: configuration.batchBytes, windowBatches: window,
            sealAfterNanoseconds: UInt64(configuration.sealAfterMicroseconds) * 1_000,
            // Each takes a buffer of the largest size, whatever it holds.
            retainedBatches: isDurable ? 16 : retainedBytes / Limits.batchBytesMaximum,
            // A third of the log, so that two snapshots back fit beside what is being written.
            snapshotBytes: isDurable ? geometry.totalBytes / 3 : UInt64(Self.memoryRetentionBytes),
            isForgetful: false, seed: .random(in: 0 ... .max))
        // A cluster of one or two may grow while this replica runs.
        engine.bufferedLanes = max(members, 3)
        // Two members have one link between them.
        engine.way =
            configuration.way == .multicast ? .multicast : configuration.usesRing && members > 2 ? .ring : .unicast
        engine.compression =
            switch configuration.compression {
            case .off: .off
            case .on: .on
            case .automatic: .automatic
            }
        if configuration.founded != nil {
            engine.listedQuorums = try? configuration.listedQuorums.checked(among: configuration.acceptors).quorums
        }
        engine.catchUpPercent = configuration.catchUpPercent
        engine.waitsForSlowMembers = configuration.waitsForSlowMembers
        engine.refusesWhenDiverged = configuration.onDivergence == .refuse || configuration.alwaysRefusesOnDivergence
        engine.acceptsReplayThroughSlot = UInt64(clamping: configuration.acceptsReplayThroughSlot ?? 0)
        engine.acceptsLossyRestore = configuration.acceptsLossyRestore
        engine.readmits = configuration.readmission == .automatic
        engine.refuseAfterNanoseconds = UInt64(configuration.refuseAfterMilliseconds) * 1_000_000
        let origin = DatagramOrigin(
            cluster: DatagramCluster(low: configuration.clusterID.low, high: configuration.clusterID.high),
            group: 0, me: ReplicaID(replica))
        var addresses: [UDPNetworkOptions.Member] = []
        for member in configuration.members {
            if HostName.isNeeded(member.address) {
                logger.warning(
                    "members: this machine cannot look up \"\(member.address)\", the address of member \(member.id); it tries again while that member is silent"
                )
            }
            addresses.append(
                UDPNetworkOptions.Member(
                    id: ReplicaID(member.id), address: IPAddress(member.address) ?? 0,
                    formerAddress: member.formerAddress.flatMap { IPAddress($0) }))
        }
        let interface = configuration.interface(of: replica)
        var network = UDPNetworkOptions(
            origin: origin, members: addresses, interface: interface.name,
            multicastAddress: configuration.group.firstAddress(v6: configuration.prefersV6) ?? 0,
            port: configuration.group.port)
        network.bindAddress = own.bindAddress.flatMap { IPAddress($0) }
        (network.ttl, network.dscp) = (UInt8(configuration.group.ttl), UInt8(configuration.dscp))
        if !network.hasMulticast { network.joinedLanes = 0 }
        let hasMulticast: Bool = network.hasMulticast && configuration.members.allSatisfy { $0.bindAddress == nil }
        if !hasMulticast, engine.way == .multicast { engine.way = .unicast }
        if let link = HostLink(network) {
            if let rate = link.bytesPerSecond { engine.catchUpLinkBytesPerSecond = rate }
            engine.isOnLoopback = link.isLoopback
            // Loopback with the MTU of a real network gets that network's packets, so tests and benchmarks can run what users run.
            if !link.isLoopback || min(link.mtuBytes, configuration.mtu ?? .max) < Limits.batchBytesMaximum {
                network.paces = true
                engine.spanHosts(followsPath: configuration.windowBatches == nil)
            }
        }
        self.init(
            engine: engine, network: network,
            identity: LogIdentity(
                clusterLow: configuration.clusterID.low, clusterHigh: configuration.clusterID.high,
                replica: ReplicaID(replica)),
            geometry: geometry, logOptions: LogOptions(), isDurable: isDurable, dataDirectory: dataDirectory,
            placement: placement ?? Placement(), countersPath: countersPath)
        machineWarnings = interface.warnings(configuration)
        if placement == nil {
            let (plan, ids) = try configuration.machinePlan(
                for: replica, dataDirectory: dataDirectory, replicasHere: replicasHere)
            self.placement = plan.placements[ids.firstIndex(of: replica) ?? 0]
            machineWarnings += plan.warnings
        }
        logOptions.findsDepth = true
        if isDurable, configuration.windowBatches == nil { self.engine.diskBatches = 2 * window }
        partitions = configuration.partitions
        busyPollMicroseconds = UInt32(configuration.busyPollMicroseconds ?? 0)
        logDevice = own.logDevice
        if own.pollsLogDevice {
            machineWarnings.append(
                "pollLogDevice has no effect, since polled writes can hang on Linux 6.1: take it out")
        }
        introduction = Introduction(
            hostName: HostName.isNeeded(own.address) ? own.address : nil, adminAddress: own.adminAddress)
        // A shard's ports follow from those of its host.
        if configuration.share == nil { (introduction.respPort, introduction.site) = (own.respPort, own.site) }
        self.network.batchBytes = configuration.batchBytes
        self.network.mtuBytes = configuration.mtu
        self.network.unicastOnly = engine.way != .multicast
        io =
            switch configuration.io {
            case .automatic: UInt32(TRM_IO_AUTOMATIC)
            case .uring: UInt32(TRM_IO_URING)
            case .threads: UInt32(TRM_IO_THREADS)
            }
        if let share = configuration.share { try take(share) } else { allowRest() }
    }

    /// Between two heartbeats at rest. A longer time saves little, and delays the replacement of a sequencer that has died.
    static let restNanoseconds: UInt64 = 250_000_000

    /// A reactor that polls from one heartbeat to the next was told never to sleep.
    private mutating func allowRest() {
        let heartbeat: UInt64 = engine.core.timing.heartbeatNanoseconds
        let polls: UInt64 =
            switch placement.idle {
            case .block: 0
            case .yielding(let nanoseconds), .adaptive(let nanoseconds): nanoseconds
            case .spin: .max
            }
        guard polls < heartbeat, 2 * heartbeat <= Self.restNanoseconds else { return }
        engine.core.timing.restNanoseconds = Self.restNanoseconds
        engine.core.timing.idleAfterNanoseconds = 2_000_000_000
    }

    /// How the state machine's commands are executed here. The engine needs more buffers where other threads may do it.
    mutating func chooseExecution(_ wanted: Configuration.Execution, partitions: Int, hasFiles: Bool = false)
        -> ExecutionChoice
    {
        let isForFiles = hasFiles && wanted == .automatic
        var choice = ExecutionChoice(
            isForFiles ? .partitions : wanted, partitions: partitions, processors: placement.share)
        choice.isForFiles = isForFiles
        engine.executesApart = choice.mayHaveThreads
        return choice
    }

    /// What `durability: memory` keeps of the latest records, in bytes.
    private static var memoryRetentionBytes: Int { 64 << 20 }

    static func version(_ newest: Int) throws(TriremeError) -> UInt16 {
        guard newest > 0, let version = UInt16(exactly: newest) else {
            throw TriremeError(
                .invalidArgument,
                "newestVersion of the state machine is \(newest); a whole number from 1 to \(UInt16.max) is needed"
                    + (newest == 0 ? ", which a ReplicatedService declares as static" : ""))
        }
        return version
    }
}
