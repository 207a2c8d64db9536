// Every counter of a replica: its name, what it means, and where it is read. The counters page, `trireme status --explain` and
// docs/COUNTERS.md are made from this list. To add a counter, add a row.
import CTrireme
import TriremeCore
import TriremeRuntime
import TriremeStorage
import TriremeTransport

public struct CounterRow: Sendable {
    /// What a value means beside the one before it.
    public enum Kind: Sendable {
        /// Grows: the difference of two values says how often something happened between them.
        case count
        /// Holds for its moment.
        case gauge
        /// The highest since the start.
        case peak
    }

    public let name: String
    public let sentence: String
    public let kind: Kind
    let value: @Sendable (borrowing CounterSample) -> UInt64

    init(
        _ name: String, _ sentence: String, _ kind: Kind = .count,
        _ value: @escaping @Sendable (borrowing CounterSample) -> UInt64
    ) {
        self.name = name
        self.kind = kind
        self.sentence = sentence
        self.value = value
    }

    /// In the order of the page.
    public static let all: [CounterRow] =
        ordering + clients + damage + snapshots + turns + repair + log + process + network + system + fastRounds
        + refusals
        + stages + strangers + paths + execution + reads

    private static let kinds = Dictionary(uniqueKeysWithValues: all.map { ($0.name, $0.kind) })
    /// Of any counter on the page. What a report has is of its moment.
    public static func kind(of name: String) -> Kind { kinds[name] ?? .gauge }

    /// Everything on the page with its meaning.
    public static var explanations: [(name: String, sentence: String)] {
        all.map { ($0.name, $0.sentence) } + ReplicaReport.explanations
    }

    private static let ordering: [CounterRow] = [
        CounterRow("commitIndex", "Last slot that this replica knows to be decided.", .gauge) { $0.commitIndex },
        CounterRow("executedSlot", "Last slot whose commands were executed here.", .gauge) { $0.executedSlot },
        CounterRow("executedCommands", "Commands of all replicas that this replica has executed since it started.") {
            $0.engine.executedCommands
        },
        CounterRow("executedBatches", "Batches that this replica has executed since it started.") {
            $0.engine.executedBatches
        },
    ]
    private static let execution: [CounterRow] = [
        CounterRow("partitions", "Parts of the state that can execute side by side.", .gauge) {
            UInt64($0.execution.partitions)
        },
        CounterRow(
            "executionThreads", "Threads beside the reactor that execute commands; 0 while the reactor executes them.",
            .gauge
        ) {
            UInt64($0.execution.threads)
        },
        CounterRow("executionWakeUps", "Times that an execution thread was woken.") { $0.execution.wakeUps },
        CounterRow("executionNanoseconds", "Execution time of the commands that were timed, summed over all threads.") {
            $0.execution.busyNanoseconds
        },
        CounterRow("timedCommands", "Commands whose execution was timed.") { $0.execution.timedCommands },
    ]
    private static let reads: [CounterRow] = [
        CounterRow("readsAnswered", "Reads of this replica's own clients that were answered.") { $0.reads.answered },
        CounterRow("readsRefused", "Reads of this replica's own clients that were refused.") { $0.reads.refused },
        CounterRow(
            "readRounds",
            "Rounds of echoes that this replica began for linearizable reads; waiting reads share a round."
        ) { $0.reads.rounds },
        CounterRow(
            "emptyBatches",
            "Batches without commands that this replica sealed, so that reads could fall back on the log."
        ) { $0.reads.emptyBatches },
    ]
    private static let clients: [CounterRow] = [
        CounterRow("ownCommands", "Commands of this replica's own clients.") { $0.engine.ownCommands },
        CounterRow("ownBatches", "Batches that this replica made of its own clients' commands.") {
            $0.engine.ownBatches
        },
        CounterRow("ownPayloadBytes", "Bytes of this replica's own batches, without their headers.") {
            $0.engine.ownPayloadBytes
        },
        CounterRow("ownBatchesInFlight", "Own batches that are not executed yet.", .gauge) { $0.ownInFlight },
        CounterRow("batchesAwaitingCopies", "Executed batches whose replies wait until more members hold them.", .gauge)
        {
            $0.awaitingCopies
        },
        CounterRow(
            "stateHash",
            "Newest digest of the state; equal on all replicas at one executedSlot while they are idle.", .gauge
        ) { $0.stateDigest },
        CounterRow("isSequencer", "1 while this replica is the sequencer.", .gauge) { $0.isSequencer ? 1 : 0 },
        CounterRow("ballotRound", "Number of the present round of ordering.", .gauge) { UInt64($0.ballot.round) },
        CounterRow("ballotOwner", "Member that opened the present round of ordering.", .gauge) {
            UInt64($0.ballot.owner.rawValue)
        },
        CounterRow("level", "Cluster version in force: the version of messages and stored data.", .gauge) {
            UInt64($0.versions.level)
        },
        CounterRow("stateMachineVersion", "Version of the state machine that is in force.", .gauge) {
            UInt64($0.versions.machine)
        },
        CounterRow(
            "epoch", "Epoch of the membership: 1 for the members of the cluster file, and one more with each change.",
            .gauge
        ) {
            UInt64($0.epoch)
        },
    ]
    private static let damage: [CounterRow] = [
        CounterRow(
            "isForgetful", "1 while this replica is non-voting, because it may have lost a promise or a vote.", .gauge
        ) {
            $0.isForgetful ? 1 : 0
        },
        CounterRow("readmissions", "Times that this replica began to vote again after a loss of data.") {
            $0.engine.readmissions
        },
        CounterRow(
            "readmissionSlot",
            "Slot that a non-voting replica has to reach before it votes again; 0 until the others have told it.",
            .gauge
        ) {
            $0.readmissionSlot
        },
        CounterRow(
            "isProven",
            "1 once enough members have answered this replica's recovery request; until then it casts no vote.",
            .gauge
        ) {
            $0.isProven ? 1 : 0
        },
        CounterRow("damagedBatches", "Batches whose log record was found damaged.") { $0.engine.damagedBatches },
        CounterRow("mendedBatches", "Damaged batches that were fetched from others and are durable again.") {
            $0.engine.mendedBatches
        },
        CounterRow("damagedSnapshots", "Snapshots that could not be read whole any more.") {
            $0.engine.damagedSnapshots
        },
        CounterRow("damagedSegments", "Log segments with damage that the next start would have found as a loss.") {
            $0.engine.damagedSegments
        },
        CounterRow("scrubbedBytes", "Bytes of the log and the snapshot that were read again to find damage early.") {
            $0.engine.scrubbedBytes
        },
        CounterRow(
            "isStranded", "1 while this replica needs a snapshot, because no log has the entries that it lacks.", .gauge
        ) {
            $0.isStranded ? 1 : 0
        },
    ]
    private static let snapshots: [CounterRow] = [
        CounterRow("snapshotSlot", "Slot of the newest own snapshot.", .gauge) { $0.snapshotSlot },
        CounterRow("snapshots", "Own snapshots written.") { $0.engine.snapshots },
        CounterRow("snapshotsInstalled", "Snapshots of other replicas that replaced the state here.") {
            $0.engine.snapshotsInstalled
        },
        CounterRow("snapshotPiecesSent", "Pieces of snapshots sent to others.") { $0.engine.snapshotPiecesSent },
        CounterRow("snapshotBytesSent", "Bytes of snapshots sent to other members.") { $0.engine.snapshotBytesSent },
        CounterRow("snapshotPiecesReceived", "Pieces of snapshots received.") { $0.engine.snapshotPiecesReceived },
        CounterRow("snapshotPauseNanoseconds", "Longest time that execution has waited for a snapshot.", .peak) {
            $0.snapshotPause
        },
    ]
    private static let turns: [CounterRow] = [
        CounterRow("elections", "Times that this replica tried to become the sequencer.") { $0.engine.elections },
        CounterRow("turns", "Turns of the reactor's loop.") { $0.engine.turns },
        CounterRow("waits", "System calls in which the reactor was allowed to sleep.") { $0.ring.waits },
        CounterRow("enterCalls", "System calls for I/O: io_uring_enter, or those of epoll and threads.") {
            $0.ring.enter_calls
        },
        CounterRow("submissions", "I/O operations handed to the kernel.") { $0.ring.submitted },
        CounterRow("statusesSent", "Status messages sent.") { $0.engine.statusesSent },
        CounterRow("proposalsSent", "Proposals sent as the sequencer, or as the origin in a fast round.") {
            $0.engine.proposalsSent
        },
    ]
    private static let repair: [CounterRow] = [
        CounterRow("repairsAsked", "Requests that this replica sent for batches that did not arrive.") {
            $0.engine.repairsAsked
        },
        CounterRow("repairsSent", "Batches sent again to members that asked for them.") { $0.engine.repairsSent },
        CounterRow("batchesPassedOn", "Batches of others that this replica passed on along the ring.") {
            $0.engine.batchesPassedOn
        },
        CounterRow("repairedBytes", "Payload bytes of the batches sent again to members that asked for them.") {
            $0.engine.repairedBytes
        },
        CounterRow(
            "repairsPutOff",
            "Requests for lost batches that were cut short, because `catchUpPercent` of the link was used."
        ) {
            $0.engine.repairsPutOff
        },
        CounterRow("duplicates", "Batches that arrived more than once.") { $0.engine.duplicates },
        CounterRow("earlyBatches", "Batches that arrived before their predecessor in the lane.") { $0.engine.early },
        CounterRow("refusedBatches", "Batches that were not taken, since they fit no lane or there was no room.") {
            $0.engine.refusedBatches
        },
        CounterRow("wrongDigests", "Batches whose digest did not fit those before them in their lane.") {
            $0.engine.wrongDigests
        },
        CounterRow("readBacks", "Batches read back from the log, since memory had no room for them.") {
            $0.engine.readBacks
        },
    ]
    private static let log: [CounterRow] = [
        CounterRow("logAppendedIndex", "Index of the last record appended to the log.", .gauge) { $0.appendedIndex },
        CounterRow("logDurableIndex", "Index of the last durable record of the log.", .gauge) { $0.durableIndex },
        CounterRow("logEndOffset", "Bytes written to the log since the directory was formatted.", .gauge) { $0.logEnd },
        CounterRow("logFreeBytes", "Room in the log until a snapshot frees more.", .gauge) { $0.logFree },
    ]
    private static let process: [CounterRow] = [
        CounterRow("residentBytes", "Resident memory of the process.", .gauge) { $0.residentBytes },
        CounterRow("configuredBytes", "Memory that the settings ask for as buffers.", .gauge) { $0.configuredBytes },
        CounterRow("cpuNanoseconds", "CPU time of the process.") { $0.cpuNanoseconds },
    ]
    private static let network: [CounterRow] = [
        CounterRow("datagramsSent", "Datagrams sent.") {
            $0.network.batchDatagramsSent &+ $0.network.controlDatagramsSent
        },
        CounterRow("datagramsReceived", "Datagrams received and taken.") {
            $0.network.batchDatagramsReceived &+ $0.network.controlDatagramsReceived
        },
        CounterRow("bytesSent", "Bytes of the datagrams sent.") {
            $0.network.batchBytesSent &+ $0.network.controlBytesSent
        },
        CounterRow("bytesReceived", "Bytes of the datagrams received.") {
            $0.network.batchBytesReceived &+ $0.network.controlBytesReceived
        },
        CounterRow("droppedDatagrams", "Datagrams that this replica refused, for any reason.") { $0.network.refused },
        CounterRow("kernelDrops", "Datagrams that the kernel dropped, since a socket's buffer was full.") {
            $0.network.kernelDrops
        },
        CounterRow("receiveBuffersEmpty", "Times that no buffer was free to receive into.") {
            $0.network.receiveBuffersExhausted
        },
        CounterRow("sendErrors", "Datagrams that could not be sent.") {
            $0.network.sendErrors &+ $0.network.controlSendsDropped &+ $0.network.batchSendsDropped
        },
        CounterRow("datagramCopiesSent", "Datagrams sent, each counted once for every member that it was for.") {
            $0.network.copiesSent
        },
        CounterRow("datagramCopiesReceived", "Datagrams that arrived, taken or refused; probes are left out.") {
            // Probes are sent before anybody listens: they would look like losses.
            $0.network.batchDatagramsReceived &+ $0.network.controlDatagramsReceived &+ $0.network.refused
                &- $0.network.probesReceived
        },
        CounterRow("rateAdvicesSent", "Times that this replica told senders a rate, since the link to it was full.") {
            $0.network.advicesSent
        },
        CounterRow("paceBytesPerSecond", "Rate at which this replica sends; 0: no limit.", .gauge) {
            $0.paceBytesPerSecond
        },
        CounterRow(
            "controlKernelDrops",
            "Control datagrams that the kernel dropped, since a socket's buffer was full; part of kernelDrops."
        ) {
            $0.network.controlKernelDrops
        },
        CounterRow(
            "batchDeliveriesMeant", "Datagrams of batches sent, each counted once for every member that it was for."
        ) {
            $0.network.batchDeliveriesMeant
        },
        CounterRow("batchDatagramsReceived", "Datagrams of batches received.") { $0.network.batchDatagramsReceived },
        CounterRow("batchesCopied", "Batches that had to be copied on arrival, since they came in fragments.") {
            $0.network.batchesCopied
        },
        CounterRow("batchBytesSent", "Bytes of batches sent.") { $0.network.batchBytesSent },
        CounterRow("batchBytesReceived", "Bytes of batches received.") { $0.network.batchBytesReceived },
    ]
    private static let system: [CounterRow] = [
        CounterRow("systemCalls", "System calls of the reactor's thread.") { $0.ring.enter_calls &+ $0.systemCalls },
        CounterRow(
            "sparedCalls", "System calls that the reactor avoided by reading memory that it shares with the kernel."
        ) { $0.ring.spared_calls },
        CounterRow("completions", "I/O operations that the kernel has completed.") { $0.ring.completed },
        CounterRow("fixedWrites", "Writes from memory that is registered with the kernel.") { $0.ring.fixed_writes },
        CounterRow("plainWrites", "Writes from memory that is not registered with the kernel.") {
            $0.ring.plain_writes
        },
        CounterRow("logWrites", "Writes to the log.") { $0.log.writes },
        CounterRow("logBytesWritten", "Bytes written to the log.") { $0.log.bytes },
        CounterRow("logBatchesWritten", "Batches written to the log.") { $0.log.batches },
        CounterRow("timedTurns", "Turns of the reactor in which its stages were timed: one of 32.") {
            $0.stages.timedTurns
        },
        CounterRow("completionsPeak", "Most I/O completions that the reactor found at once.", .peak) {
            $0.stages.completionsPeak
        },
        CounterRow("submissionsPeak", "Most I/O operations that the reactor handed to the kernel at once.", .peak) {
            $0.stages.submissionsPeak
        },
        CounterRow("windowSum", "Own batches in flight, summed over all turns of the reactor.") { $0.stages.windowSum },
        CounterRow("logQueueSum", "Records that wait for the log, summed over all turns of the reactor.") {
            $0.stages.logQueueSum
        },
    ]
    private static let fastRounds: [CounterRow] = [
        CounterRow("isFast", "1 during a fast round, in which every origin proposes its own batches.", .gauge) {
            $0.ballot.kind == .fast ? 1 : 0
        },
        CounterRow("fastDecided", "Slots of fast rounds that were decided on the fast path.") { $0.fast.decided },
        CounterRow("fastDecidedInHalf1", "Slots of fast rounds that were decided on the slow path.") {
            $0.fast.decidedInHalf1
        },
        CounterRow("fastJoins", "Collisions of origins that this sequencer joined into one entry.") { $0.fast.joins },
        CounterRow("fastCloses", "Slots whose fast path this sequencer asked to close, since they stayed undecided.") {
            $0.fast.closes
        },
        CounterRow("roundChanges", "Rounds that this sequencer opened to change between classic and fast.") {
            $0.fast.changes
        },
        CounterRow(
            "isStoppedByDamage", "1 while nothing can be executed, since commands that come next are lost.", .gauge
        ) {
            $0.isStoppedByDamage ? 1 : 0
        },
        CounterRow("skippedBatches", "Lost batches that were passed over, as --skip-lost says.") { $0.skippedBatches },
        CounterRow(
            "skippedCommands",
            "Commands in the lost batches that --skip-lost passed over, as far as their number is known."
        ) {
            $0.skippedCommands
        },
    ]
    private static let refusals: [CounterRow] = Refusal.allCases.map { reason in
        let name = "\(reason)"
        return CounterRow("dropped" + name.prefix(1).uppercased() + name.dropFirst(), reason.sentence) {
            $0.network[reason]
        }
    }
    private static let stages: [CounterRow] =
        Stage.allCases.flatMap { stage in
            [
                CounterRow("\(stage)Runs", "Turns in which the reactor's stage \"\(stage)\" had work.") {
                    $0.stages.runs[stage.rawValue]
                },
                CounterRow("\(stage)Work", "Work of the reactor's stage \"\(stage)\": \(stage.unit).") {
                    $0.stages.work[stage.rawValue]
                },
                CounterRow(
                    "\(stage)TimedNanoseconds", "Time of the reactor's stage \"\(stage)\" in the turns that were timed."
                ) {
                    $0.stages.timedNanoseconds[stage.rawValue]
                },
            ]
        }
    private static let strangers: [CounterRow] = [
        CounterRow(
            "strangerAddress",
            "IPv4 address, as a number, of the last unknown sender: one that used a member's ID at another address.",
            .gauge
        ) {
            $0.strangerAddress
        },
        CounterRow("strangerMember", "Member whose ID the last unknown sender used.", .gauge) { $0.strangerMember },
        CounterRow(
            "strangerHeardNanoseconds", "When the last unknown sender was heard, in nanoseconds since 1970; 0: never.",
            .gauge
        ) {
            $0.strangerHeard
        },
    ]
    private static let paths: [CounterRow] = [
        CounterRow("pathMtuBytes", "Longest datagram that the paths to all members carry.", .gauge) { $0.mtuBytes },
        CounterRow(
            "membersByUnicast", "Members that get copies of their own, since multicast does not reach them.", .gauge
        ) {
            $0.membersByUnicast
        },
        CounterRow("multicastLosses", "Times that a member stopped hearing this replica's multicast.") {
            $0.network.multicastLosses
        },
        CounterRow("groupsRejoined", "Times that this replica joined the multicast groups again.") {
            $0.network.groupsRejoined
        },
    ]
}
