// The counters of ordering, execution and clients.
import TriremeCore
import TriremeRuntime

extension CounterRow {
    static let ordering: [CounterRow] = [
        CounterRow("commitIndex", "Last slot that this replica knows to be decided.", .gauge) { $0.commitIndex },
        CounterRow("executedSlot", "Last slot whose commands were executed here.", .gauge) { $0.executedSlot },
        CounterRow("executedCommands", "Commands of all replicas that this replica has executed since it started.") {
            $0.engine.executedCommands
        },
        CounterRow("executedBatches", "Batches that this replica has executed since it started.") {
            $0.engine.executedBatches
        },
    ]
    static let clients: [CounterRow] = [
        CounterRow("ownCommands", "Commands of this replica's own clients.") { $0.engine.ownCommands },
        CounterRow("ownBatches", "Batches that this replica made of its own clients' commands.") {
            $0.engine.ownBatches
        },
        CounterRow(
            "ownPayloadBytes", "Bytes of this replica's own batches as they are sent and stored, without their headers."
        ) {
            $0.engine.ownPayloadBytes
        },
        CounterRow(
            "ownUncompressedBytes", "Bytes of this replica's own batches before compression, without their headers."
        ) {
            $0.engine.ownPayloadBytes + $0.engine.compressionSavedBytes
        },
        CounterRow("ownCompressedBatches", "Own batches that this replica has compressed.") {
            $0.engine.compressedBatches
        },
        CounterRow("malformedBatches", "Compressed batches that do not expand, and whose commands no replica executes.")
        {
            $0.engine.malformedBatches
        },
        CounterRow("resyncs", "Times that this replica has replaced a differing state by another member's.") {
            $0.engine.resyncs
        },
        CounterRow("ownBatchesInFlight", "Own batches that are not executed yet.", .gauge) { $0.ownInFlight },
        CounterRow("ownWindow", "Own batches that may be in flight now.", .gauge) {
            $0.ownWindow
        },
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
        CounterRow("isCompressionInForce", "1 once the members may compress their batches.", .gauge) {
            $0.versions.compresses ? 1 : 0
        },
        CounterRow(
            "epoch", "Epoch of the membership: 1 for the members of the cluster file, and one more with each change.",
            .gauge
        ) {
            UInt64($0.epoch)
        },
    ]
    static let execution: [CounterRow] = [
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
    static let envelopes: [CounterRow] = [
        CounterRow("timersFired", "Times that the state machine's timer fired, summed over all partitions.") {
            $0.execution.timersFired
        },
        CounterRow("emittedEvents", "Events that the state machine has emitted.") { $0.execution.feeds.events },
        CounterRow("keptEventBytes", "Bytes of the events that are kept for consumers.", .gauge) {
            $0.execution.feeds.eventBytes
        },
        CounterRow("keptCommandBytes", "Bytes of the executed commands that are kept for consumers.", .gauge) {
            $0.execution.feeds.commandBytes
        },
        CounterRow("feedHolds", "Holds that keep events or commands for a consumer.", .gauge) {
            $0.execution.feeds.holds
        },
        CounterRow("copyingFeeds", "1 while this replica copies kept events or commands from other members.", .gauge) {
            $0.execution.feeds.isCopying ? 1 : 0
        },
        CounterRow("lockedKeys", "Keys or tags that transactions have locked in this shard.", .gauge) {
            $0.execution.locks.lockedKeys
        },
        CounterRow("oldestLockNanoseconds", "Age of the oldest lock or frozen range; 0 without one.", .gauge) {
            $0.execution.locks.oldestNanoseconds
        },
        CounterRow("lockWaiters", "Commands and transactions that wait for a lock or a frozen range.", .gauge) {
            $0.execution.locks.waiters
        },
        CounterRow("lockWaits", "Commands and transactions that have had to wait for a lock or a frozen range.") {
            $0.execution.locks.waits
        },
        CounterRow("lockTimeouts", "Commands that were refused, since a lock stayed too long or its queue was full.") {
            $0.execution.locks.timeouts
        },
        CounterRow("transactionsCommitted", "Transactions and moves that this shard has committed.") {
            $0.execution.locks.commits
        },
        CounterRow("transactionsAborted", "Transactions and moves that were aborted after this shard had said yes.") {
            $0.execution.locks.aborts
        },
        CounterRow("movingRanges", "Ranges that are leaving this shard or arriving there.", .gauge) {
            $0.execution.locks.movingRanges
        },
        CounterRow("movedRanges", "Ranges that have left this shard or arrived there.") {
            $0.execution.locks.movedRanges
        },
        CounterRow("sessions", "Sessions that are open in the cluster.", .gauge) { $0.execution.envelopes.sessions },
        CounterRow("sessionsMaximum", "Sessions that may be open at once; 0 before the first one.", .gauge) {
            $0.execution.envelopes.sessionsMaximum
        },
        CounterRow("sessionsRefused", "Sessions that were not opened, since too many were open.") {
            $0.execution.envelopes.sessionsRefused
        },
        CounterRow("sessionReplyBytes", "Bytes of the replies that sessions keep for retries.", .gauge) {
            $0.execution.envelopes.keptReplyBytes
        },
        CounterRow("sessionsExpired", "Sessions that ended because they were idle for too long.") {
            $0.execution.envelopes.sessionsExpired
        },
        CounterRow(
            "sessionRetries", "Commands that were not executed again, since their session had executed that number."
        ) {
            $0.execution.envelopes.retries
        },
        CounterRow(
            "sessionRepliesDropped",
            "Replies that a session did not keep for retries, because of a limit on their bytes."
        ) {
            $0.execution.envelopes.repliesDropped
        },
        CounterRow("commandsExpired", "Commands that were not executed, since they were ordered after their deadline.")
        {
            $0.execution.envelopes.commandsExpired
        },
        CounterRow("largeCommands", "Commands that were larger than a batch, and so were ordered in pieces.") {
            $0.execution.envelopes.largeCommands
        },
    ]
    static let reads: [CounterRow] = [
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
    static let fastRounds: [CounterRow] = [
        CounterRow("isFast", "1 during a fast round, in which all acceptors propose.", .gauge) {
            $0.ballot.kind == .fast ? 1 : 0
        },
        CounterRow("fastDecided", "Slots of fast rounds that were decided on the fast path.") { $0.fast.decided },
        CounterRow("fastDecidedInHalf1", "Slots of fast rounds that were decided on the slow path.") {
            $0.fast.decidedInHalf1
        },
        CounterRow("fastJoins", "Collisions that this sequencer joined into one entry.") { $0.fast.joins },
        CounterRow("fastCloses", "Slots whose fast path this sequencer asked to close, since they stayed undecided.") {
            $0.fast.closes
        },
        CounterRow("roundChanges", "Rounds that this sequencer opened to change between classic and fast.") {
            $0.fast.changes
        },
        CounterRow(
            "rotatingProposers", "Members that propose in turn at present; 0 outside of a rotating round.", .gauge
        ) {
            UInt64($0.proposers.count)
        },
        CounterRow("rotations", "Rotating rounds that this sequencer began.") { $0.fast.rotations },
        CounterRow(
            "lostProposers",
            "Rotating rounds that this sequencer ended, since a proposer was silent, slow or restarted."
        ) {
            $0.fast.lostProposers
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
}
