// One place in the world: what survives its crashes, and the life that runs there at present, if one does.
import TriremeCore

final class Node {
    /// What the order says of the machine that is here.
    enum Place {
        /// There is none.
        case none
        case member
        /// It was removed, and has not found out yet.
        case removed
        /// It was removed, has exited, and keeps its directory.
        case exited
    }
    let replica: ReplicaID
    var place: Place = .member
    var isWitness: Bool = false
    /// It has joined under a vacant number, and has been non-voting ever since.
    var isNewcomer: Bool = false
    /// Once it is removed: the epochs whose cluster files list it.
    var files: [UInt32] = []
    var image: DiskImage
    var participant: (any Participant)?
    var endpoint: Endpoint?
    var recording: Recording?
    var execution: SimulatedExecution?
    var clients: SimulatedClients?
    var incarnation = 0
    var isFormatted = false
    var startsAt: UInt64?
    var pausedUntil: UInt64 = 0
    /// The pending wake-up: its moment, and the ticket that makes earlier ones void.
    var wakeAt: UInt64 = .max
    var ticket: UInt32 = 0
    /// Turns in a row after which it wanted to run again at once.
    var restless = 0
    /// It crashes when so many more of its disk's operations have ended.
    var diskEventsUntilCrash: Int?
    // What was seen of it last.
    var commitIndex: UInt64 = 0
    var executedSlot: UInt64 = 0
    var role = ParticipantRole.follower
    var promise = Ballot.none
    var wasStranded = false
    /// When it has executed so many batches, the next one takes long.
    var nextSlowBatch = 0
    /// Down for good, for want of a disk.
    var isRetired = false
    /// The world has taken its data, and it has not voted again since.
    var hasForgotten = false
    /// The world has damaged its present disk. That may show at any later time.
    var isDamaged: Bool = false
    /// The epoch of its generations, where it has no disk to say so.
    var joinedAs: UInt32 = 1
    /// An operator has asked the others to refuse its data directory.
    var isEvicted = false
    /// Set for a process that froze while another machine took its place: the members whose datagrams reach it once it thaws.
    var frozenHears: MemberSet?
    /// Its snapshots became unreadable once.
    var hasLostSnapshot = false
    /// Lives in a row that made no snapshot durable.
    var livesWithoutSnapshot = 0
    /// What runs there, and whether nothing but the newest program does any more.
    var program = Program.older
    var needsNewest = false
    /// What its file said at the last start.
    var fileSettings: FileSettings?
    /// Clock: speed in 1,024ths, what it showed when it last changed its speed, and the error of the wall clock.
    private(set) var clockRate: UInt64
    private var clockStart: UInt64
    private var clockSince: UInt64 = 0
    private var steady: SteadyClock = SteadyClock()
    var wallOffset: Int64
    var wallTickMicroseconds: UInt64 = 1
    /// Stays down until everything is healed.
    var isHeldDown = false

    init(_ replica: ReplicaID, image: DiskImage, clockRate: UInt64, clockStart: UInt64, wallOffset: Int64) {
        self.replica = replica
        self.image = image
        self.clockRate = clockRate
        self.clockStart = clockStart
        self.wallOffset = wallOffset
    }
    var mayLackData: Bool { hasForgotten || isDamaged }
    var isUp: Bool { participant != nil }
    /// Has a copy of another's disk as it is at this moment.
    func become(_ original: Node) {
        image.files = original.image.files
        isFormatted = true
        incarnation = original.incarnation
    }

    /// Another machine stands here, with an empty disk and the newest release.
    func becomeNewcomer(isWitness: Bool) {
        (place, self.isWitness, isNewcomer, needsNewest) = (.member, isWitness, true, true)
        (isFormatted, hasForgotten, isEvicted, isHeldDown) = (false, true, false, false)
        isDamaged = false
    }

    /// Moves the running process and its disk to a node of their own. This one is left down, with `image` for its disk.
    func splitOff(leaving image: DiskImage) -> Node {
        let other = Node(
            replica, image: self.image, clockRate: clockRate, clockStart: clockStart, wallOffset: wallOffset)
        (other.clockSince, other.incarnation) = (clockSince, incarnation)
        (other.commitIndex, other.executedSlot) = (commitIndex, executedSlot)
        (other.isWitness, other.steady) = (isWitness, steady)
        swap(&other.participant, &participant)
        swap(&other.endpoint, &endpoint)
        swap(&other.recording, &recording)
        swap(&other.execution, &execution)
        swap(&other.clients, &clients)
        self.image = image
        return other
    }

    /// The kernel's monotonic clock at a moment of the world.
    func kernelClock(_ time: UInt64) -> UInt64 { clockStart + time.elapsed(since: clockSince) * clockRate / 1_024 }
    /// What this replica reads as its monotonic clock now.
    func local(_ time: UInt64) -> UInt64 { steady.read(kernel: kernelClock(time)) }
    /// The first moment of the world at which the clock shows `local`.
    func world(_ local: UInt64) -> UInt64 {
        guard local < .max / 2_048 else { return .max }
        guard let kernel = steady.kernelTime(showing: local) else { return 0 }
        return clockSince + (kernel.elapsed(since: clockStart) * 1_024 + clockRate - 1) / clockRate
    }
    /// Its wall clock, in microseconds since 1970; some are years off.
    func wall(_ time: UInt64) -> UInt64 {
        let exact = UInt64(Int64(1_800_000_000_000_000 + kernelClock(time) / 1_000) + wallOffset)
        return exact - exact % wallTickMicroseconds
    }
    /// The monotonic clock goes on from where it is at another speed.
    func changeRate(_ rate: UInt64, at time: UInt64) {
        clockStart = kernelClock(time)
        clockSince = time
        clockRate = rate
    }
    /// The kernel's clock shows `value` until that moment, and goes on from there. The wall clock moves with it.
    func setKernelClock(to value: UInt64, until time: UInt64) { (clockStart, clockSince) = (value, time) }
}
