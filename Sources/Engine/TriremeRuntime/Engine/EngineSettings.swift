// What an engine is told once, and what it counts.
import TriremeCore
import TriremeTransport

public struct EngineSettings: Sendable {
    public var core: CoreConfiguration
    /// Of this start, from the opened log.
    public var generation = Generation.zero
    /// Bytes of a batch's frame, header included: a multiple of 4,096.
    public var batchBytes: Int
    /// How own batches reach the others.
    public var way = ReplicaReport.Way.multicast
    /// Own batches that may be sealed and not executed here; others may lag by `stragglerFactor` windows.
    public var windowBatches: Int
    /// Own batches that may be in flight beyond the window, as long as the round trip alone explains them.
    public var pathBatches: Int = 0
    /// The same for the latency of a disk that works on many writes at once. The larger of the two limits both together.
    public var diskBatches: Int = 0
    /// Whether the network keeps the buffers of batches until their receipts come.
    public var holdsSentBatches: Bool = false
    /// Own batches that a receiver may not have executed and stored, at most: what fits into its socket and its share of buffers.
    public var unacknowledgedBatches: Int
    /// How long a partial batch may wait while another one of this replica's is under way, in nanoseconds.
    public var sealAfterNanoseconds: UInt64
    /// Buffers kept after execution, for repair out of memory.
    public var retainedBatches: Int
    /// Batches per lane and generation whose place in the log is remembered, a power of two.
    public var batchIndexCapacity: Int
    /// Bytes appended to the log after which a snapshot is taken.
    public var snapshotBytes: UInt64
    public var isForgetful: Bool
    /// Whether it asks the others to count its votes again by itself, and how long it has to have remembered everything before.
    public var readmits = true
    public var readmissionPauseSeconds: UInt64 = 86_400
    public var seed: UInt64
    /// Clients that come and go: each has a buffer, however idle.
    public var clients = 0
    /// What giving a snapshot to a replica that catches up may take of this one's link, in percent of what it sends otherwise.
    public var catchUpPercent: Int = 10
    /// What is taken for the link's rate while less is sent, in bytes a second: what the interface's driver says, else 1 Gbit/s.
    public var catchUpLinkBytesPerSecond: UInt64 = 125_000_000
    /// Whether all members share this host, so that no link has to be spared.
    package var isOnLoopback: Bool = false
    /// The other shards that use this one's link, and its disk; `nil`: there are none.
    public var linkSharers: Sharers?
    public var diskSharers: Sharers?

    /// When own batches are compressed, once compression is in force.
    public var compression: CompressionMode = .off

    /// Whether origins slow down for a slow member, and wait longer for a silent one (PROTOCOL §3.5).
    public var waitsForSlowMembers = false

    /// Whether a replica refuses clients while its state may be wrong.
    public var refusesWhenDiverged = true
    /// How such a replica takes the majority's state by itself; `nil`: it waits for an operator.
    public var selfRepair: SelfRepair? = SelfRepair()
    /// A replay that ends at this slot or before may reach another state than the log has recorded.
    public var acceptsReplayThroughSlot: UInt64 = 0
    package var provesReplay: Bool = true
    /// Whether a replica goes on when a restored state has another digest than its snapshot names.
    public var acceptsLossyRestore = false
    /// See ``Engine/holdUpgrades(at:)``.
    public var heldVersion: UInt16?

    /// Clients are refused when nothing of theirs was decided for so long, in nanoseconds; 0: never.
    public var refuseAfterNanoseconds: UInt64 = 0

    /// How long the log is idle before an empty record vouches for its last ones, in nanoseconds: long enough to be rare under
    /// load, and short beside the time in which sectors rot.
    /// No command waits for it.
    public var vouchAfterNanoseconds: UInt64 = 100_000_000
    /// Small batches travel as lone ones even where that does not pay, as with small windows or after losses. For the simulator.
    package var prefersLoneBatches: Bool = false

    /// In how long all that the durable snapshot and the log hold is read once, to see whether the disk still has it, in nanoseconds:
    /// a day, which no disk notices.
    public var scrubNanoseconds: UInt64 = 86_400_000_000_000
    /// How often ``CopyGuard`` looks at the others' progress. It stores progress after 4 to 40 looks. 0: never.
    public var sightingNanoseconds: UInt64 = 250_000_000
    /// The operator has said that this member's data is lost. So a new directory takes its place even where the others cannot readmit it.
    public var replacesMember: Bool = false
    /// The quorums that the cluster file lists, if members have changed since the founding. Only a new directory needs them.
    public var listedQuorums: Quorums?

    /// Batches that threads beside the reactor are given ahead at most: enough that they work on while the reactor is busy, and few enough
    /// that commands wait no longer than they must.
    public static let handedBatches = 8
    /// Whether there may be such threads: they need buffers of their own.
    public var executesApart = false
    private var handedBuffers: Int { executesApart ? Self.handedBatches : 0 }

    /// Lanes for which there are buffers to receive into. Further lanes share them.
    public var bufferedLanes: Int

    /// Windows that a receiver may lag before its sender waits for it.
    public static let stragglerFactor = 4
    /// Batches that came early and wait for those before them, per lane.
    public static let earlyBatches = 64

    public init(
        core: CoreConfiguration, batchBytes: Int = Limits.batchBytesMaximum,
        windowBatches: Int = 16, sealAfterNanoseconds: UInt64 = 300_000, retainedBatches: Int = 16,
        batchIndexCapacity: Int = 32_768, snapshotBytes: UInt64 = 400 << 20, isForgetful: Bool = false, seed: UInt64 = 1
    ) {
        precondition(batchBytes % Limits.pageBytes == 0)
        precondition(batchBytes >= Limits.batchBytesMinimum && batchBytes <= Limits.batchBytesMaximum)
        self.core = core
        bufferedLanes = core.listed.epoch > 0 ? core.listed.members.count : core.members
        self.batchBytes = batchBytes
        self.windowBatches = windowBatches
        unacknowledgedBatches = windowBatches * Self.stragglerFactor
        self.sealAfterNanoseconds = sealAfterNanoseconds
        self.retainedBatches = retainedBatches
        self.batchIndexCapacity = batchIndexCapacity
        self.snapshotBytes = snapshotBytes
        self.isForgetful = isForgetful
        self.seed = seed
    }

    /// Prepares for members on other hosts.
    ///
    /// - Parameter followsPath: whether the window grows with the round trip.
    public mutating func spanHosts(followsPath: Bool) {
        holdsSentBatches = true
        pathBatches = followsPath ? max(0, PacketTransport.heldBatches - windowBatches) : 0
    }
    public var inFlightMaximum: Int { windowBatches + max(pathBatches, diskBatches) }
    /// They also cover ``pathBatches``, since the newest batches are the ones that are held.
    private var heldBuffers: Int { holdsSentBatches ? PacketTransport.heldBatches + PacketTransport.catchUpBatches : 0 }

    /// A log with less room than this gives up what it keeps only for other members.
    var shortLogBytes: UInt64 { snapshotBytes / 8 }

    package var retainedOwn: Int { retainedBatches / bufferedLanes }
    var retainedReceived: Int { retainedBatches - retainedOwn }
    /// See ``MemoryBacklog``.
    var backlogBytes: Int { retainedBatches * batchBytes / 2 }
    /// Own buffers: a window, what is being filled, what the log or the network still holds of the last window, those retained, one
    /// for each client.
    public var ownBuffers: Int {
        windowBatches * 2 + 8 + retainedOwn + clients + handedBuffers + max(heldBuffers, diskBatches)
    }
    /// Received batches of one lane that may wait here for execution: what its owner's window allows, and one window more. Each
    /// lane has its share, so that a backlog of one never takes the room of the batch that another one lacks.
    public var laneShare: Int { windowBatches * (Self.stragglerFactor + 1) + pathBatches }
    /// Buffers to receive into: every lane's share (its own too, for an earlier generation's), those retained, those for repair.
    public var receiveBuffers: Int {
        bufferedLanes * laneShare + retainedReceived + Self.repairBuffers + handedBuffers + heldBuffers
    }
    public static let reserveBuffers = 32
    /// Receive buffers that repair by unicast may fill before any comes back: one request's batches.
    public static let repairBuffers = 32
}

/// Counts since start; plain words that the runtime publishes.
public struct EngineCounters: Sendable {
    public var turns: UInt64 = 0
    public var ownBatches: UInt64 = 0
    public var ownCommands: UInt64 = 0
    public var ownPayloadBytes: UInt64 = 0
    /// Own batches that were compressed, and the bytes that this saved.
    public var compressedBatches: UInt64 = 0
    public var compressionSavedBytes: UInt64 = 0
    /// Compressed batches that were passed over, since they do not expand.
    public var malformedBatches: UInt64 = 0
    /// Times that this replica has replaced a differing state by another member's.
    public var resyncs: UInt64 = 0
    /// Of batches that came from others, duplicates included.
    public var receivedPayloadBytes: UInt64 = 0
    public var executedBatches: UInt64 = 0
    public var executedCommands: UInt64 = 0
    public var statusesSent: UInt64 = 0
    public var proposalsSent: UInt64 = 0
    public var duplicates: UInt64 = 0
    public var early: UInt64 = 0
    public var refusedBatches: UInt64 = 0
    public var wrongDigests: UInt64 = 0
    public var repairsAsked: UInt64 = 0
    public var repairsSent: UInt64 = 0
    public var batchesPassedOn: UInt64 = 0
    public var repairedBytes: UInt64 = 0
    public var repairsPutOff: UInt64 = 0
    public var streamBytesSent: UInt64 = 0
    public var decisionProbes: UInt64 = 0
    public var loneBatches: UInt64 = 0
    public var loneBatchesRepeated: UInt64 = 0
    public var shortVotesSent: UInt64 = 0
    public var shortTurns: UInt64 = 0
    public var readBacks: UInt64 = 0
    /// Own snapshots that became durable (in memory: that were taken), and those of others that took their place here.
    public var snapshots: UInt64 = 0
    public var snapshotsInstalled: UInt64 = 0
    public var snapshotPiecesSent: UInt64 = 0
    public var snapshotPiecesReceived: UInt64 = 0
    public var snapshotBytesSent: UInt64 = 0
    public var carriedSegments: UInt64 = 0
    public var carriedBatches: UInt64 = 0
    public var elections: UInt64 = 0
    /// Batches whose record was found damaged, at the start or later, and those of them that are durable again.
    public var damagedBatches: UInt64 = 0
    public var mendedBatches: UInt64 = 0
    /// Snapshots that could not be read whole any more, while this replica ran.
    public var damagedSnapshots: UInt64 = 0
    /// Segments of the log in which a start would have found a loss, and bytes that were read again to see whether all is there.
    public var damagedSegments: UInt64 = 0
    public var scrubbedBytes: UInt64 = 0
    /// How often the others have let this replica take part again after it had forgotten something.
    public var readmissions: UInt64 = 0
    public init() {}
}

/// Why an engine stopped for good.
public struct EngineFailure: Explained, Sendable, CustomStringConvertible {
    public let sentence: Sentence
    public var description: String { sentence.text }
    @_disfavoredOverload
    public init(_ description: some StringProtocol) { sentence = Sentence(String(description)) }
    public init(_ sentence: Sentence) { self.sentence = sentence }
}
