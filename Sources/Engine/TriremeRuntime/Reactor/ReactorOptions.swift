// What a reactor is told once.
import CTrireme
import TriremeCore
import TriremeStorage
import TriremeTransport

public struct ReactorOptions: Sendable {
    public var engine: EngineSettings
    public var network: UDPNetworkOptions
    public var identity: LogIdentity
    public var geometry: LogGeometry
    public var logOptions: LogOptions
    /// Parts of the state, the same number for ever.
    public var partitions = 1
    /// `false` keeps records in memory only (`durability: memory`).
    public var isDurable: Bool
    public var dataDirectory: String
    /// The raw device that holds the log's segments; nil: files in the data directory.
    public var logDevice: String?
    /// The start makes the directory, with this history; `nil`: it opens the directory (PROTOCOL §9, founding).
    public var newHistory: ClusterHistory?
    public var placement: Placement
    /// What is odd about the CPUs or the card, for the log and `trireme status`.
    package var machineWarnings: [String] = []
    /// For benchmarks: each operation of the disk takes so much longer.
    package var diskDelayNanoseconds: UInt64 = 0
    public var introduction = Introduction()
    /// Where the counters page is kept, if anywhere.
    public var countersPath: String?

    /// The number of the shard that it runs, and how many this process runs; `nil`: the cluster has no shards.
    public var shard: (number: Int, onHost: Int)?

    /// What does its I/O: one of the TRM_IO_ values.
    public var io = UInt32(TRM_IO_AUTOMATIC)
    /// How long the kernel polls the network card in each wait; 0: it waits for interrupts.
    public var busyPollMicroseconds: UInt32 = 0

    /// Takes what the log of the process should say.
    public var tell: @Sendable (LogLine) -> Void = { _ in }
    /// Called on the reactor's thread once the data directory is locked, before the state machine gets any call.
    public var onLocked: @Sendable () -> Void = {}
    /// Takes the watch over the files of a replica with a disk, once they are open.
    public var onFilesOpen: @Sendable (FileWatch) -> Void = { _ in }
    /// Called after ``onLocked``, before the replica votes. If it returns a reason, the start fails with that reason.
    package var beforeVoting: @Sendable () -> String? = { nil }
    /// Called on the reactor's thread before each report, and at the end, once the members have shown the data directory to be an old copy.
    package var onOldCopy: @Sendable () -> Void = {}
    /// Called on the reactor's thread while a new directory has no history. It must not block.
    package var foundingPermit: @Sendable () -> FoundingPermit = { .granted }

    public init(
        engine: EngineSettings, network: UDPNetworkOptions, identity: LogIdentity, geometry: LogGeometry,
        logOptions: LogOptions, isDurable: Bool, dataDirectory: String, placement: Placement, countersPath: String?
    ) {
        self.engine = engine
        self.network = network
        self.identity = identity
        self.geometry = geometry
        self.logOptions = logOptions
        self.isDurable = isDurable
        self.dataDirectory = dataDirectory
        self.placement = placement
        self.countersPath = countersPath
    }

    /// How the names of this replica's threads begin. The kernel keeps 15 bytes of a name.
    public var threadPrefix: String { shard.map { "shard\($0.number)" } ?? "trireme" }
}
