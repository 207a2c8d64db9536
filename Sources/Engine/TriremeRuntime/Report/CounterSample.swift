import CTrireme
import TriremeCore
import TriremeStorage
import TriremeTransport

/// What the counters are read from, all of one moment.
public struct CounterSample {
    public var engine = EngineCounters()
    public var network = TransportCounters()
    public var ring = trm_ring_counters()
    public var log: LogWriteCounters
    public var stages = StageCounters()
    public var fast = FastCounts()
    public var reads = ReadCounters()

    // The core.
    public var commitIndex: UInt64 = 0
    public var executedSlot: UInt64 = 0
    public var isSequencer = false
    public var ballot = Ballot.none
    public var proposers: MemberSet = MemberSet()
    public var versions = Versions.first
    public var epoch: UInt32 = 1
    public var isForgetful = false
    public var readmissionSlot: UInt64 = 0
    public var isProven = false
    public var isStranded = false
    public var snapshotSlot: UInt64 = 0
    // The engine and its neighbours.
    public var ownInFlight: UInt64 = 0
    public var ownWindow: UInt64 = 0
    public var awaitingCopies: UInt64 = 0
    public var refusedByOverload: UInt64 = 0
    public var stateDigest: UInt64 = 0
    public var snapshotPause: UInt64 = 0
    public var execution = ExecutionReport()
    public var isStoppedByDamage = false
    public var skippedBatches: UInt64 = 0
    public var skippedCommands: UInt64 = 0
    // The log.
    public var appendedIndex: UInt64 = 0
    public var durableIndex: UInt64 = 0
    public var logEnd: UInt64 = 0
    public var logFree: UInt64 = 0
    // The network.
    public var paceBytesPerSecond: UInt64 = 0
    public var mtuBytes: UInt64 = 0
    public var membersByUnicast: UInt64 = 0
    public var strangerAddress: UInt64 = 0
    public var strangerMember: UInt64 = 0
    public var strangerHeard: UInt64 = 0
    // The process.
    public var residentBytes: UInt64 = 0
    public var configuredBytes: UInt64 = 0
    public var cpuNanoseconds: UInt64 = 0
    public var systemCalls: UInt64 = 0
    public var pollNanoseconds: UInt64 = 0

    init<Device: StorageDevice & ~Copyable>(_ engine: borrowing Engine<Device, UDPNetwork>) {
        self.engine = engine.counters
        network = engine.network.counters
        log = engine.log.writeCounters
        stages = engine.stages.counters
        fast = engine.core.fast.counts
        reads = engine.readCounters
        commitIndex = engine.core.learner.commitIndex
        executedSlot = engine.executedSlot
        isSequencer = engine.core.election.role == .sequencer
        ballot = engine.core.election.currentBallot
        proposers = engine.core.proposers
        versions = engine.core.versions
        epoch = engine.core.epochs.current.epoch
        isForgetful = engine.core.isForgetful
        readmissionSlot = engine.core.isForgetful ? engine.core.readmission.slot : 0
        isProven = engine.core.recalling.isProven
        isStranded = engine.core.isStranded
        snapshotSlot = engine.core.snapshot.slot
        ownInFlight = engine.ownInFlight
        ownWindow = UInt64(engine.own.sizer.window + engine.own.path.batches)
        awaitingCopies = UInt64(engine.gateway.batchesAwaitingCopies)
        refusedByOverload = engine.gateway.refusedByOverload
        isStoppedByDamage = engine.loss.isStopped
        skippedBatches = engine.loss.skippedBatches
        skippedCommands = engine.loss.skippedCommands
        appendedIndex = engine.log.appendedIndex
        durableIndex = engine.log.durableIndex
        logEnd = engine.log.endOffset
        logFree = engine.log.freeBytes
        paceBytesPerSecond = engine.network.linkBytesPerSecond
        mtuBytes = UInt64(engine.network.mtuBytes)
        membersByUnicast = UInt64(engine.network.unicastMembers.nonzeroBitCount)
        guard let last = engine.network.senders.strangers.last else { return }
        strangerAddress = UInt64(last.stranger.address.low) | (last.stranger.address.isV6 ? 1 << 32 : 0)
        strangerMember = UInt64(last.stranger.member.rawValue)
        strangerHeard = trm_realtime_nanoseconds() &- (trm_monotonic_nanoseconds() &- last.heardAt)
    }
}
