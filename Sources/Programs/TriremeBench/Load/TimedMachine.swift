// A state machine that also notes when it was last called: how long a cluster stood still is seen from here.
import CTrireme
import Trireme
import TriremeExecution

/// Notes when batches are executed, on one thread.
final class ExecutionWatch {
    private let page: BenchPage
    @exclusivity(unchecked) private var last: UInt64 = 0
    @exclusivity(unchecked) private var longest: UInt64 = 0

    init(_ page: BenchPage) { self.page = page }

    func note() {
        let now = trm_monotonic_nanoseconds()
        page.progressNanoseconds = now
        guard page.phase == .measure else {
            last = 0
            return
        }
        if last == 0 {
            longest = 0
            page.longestGapNanoseconds = 0
        } else if now &- last > longest {
            longest = now &- last
            page.longestGapNanoseconds = longest
        }
        last = now
    }
}

/// Any state machine, with a look at the clock for each batch (20 ns).
struct TimedMachine<Machine: StateMachine & ~Copyable>: StateMachine, ~Copyable {
    private var machine: Machine
    private let watch: ExecutionWatch

    init(_ machine: consuming Machine, page: BenchPage) {
        self.machine = machine
        watch = ExecutionWatch(page)
    }

    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        machine.apply(batch, replies: &replies)
        watch.note()
    }

    func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        machine.answer(queries: queries, replies: &replies)
    }

    var nextTimer: UInt64? { machine.nextTimer }
    mutating func fire(at moment: Moment) { machine.fire(at: moment) }
    mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, at moment: Moment) {
        machine.sessionEnded(session, reason: reason, at: moment)
    }
    func snapshot(to writer: inout SnapshotWriter) throws { try machine.snapshot(to: &writer) }
    mutating func restore(from reader: inout SnapshotReader) throws { try machine.restore(from: &reader) }
    var digest: UInt64 { machine.digest }
    mutating func beginSnapshot(to writer: inout SnapshotWriter) throws -> SnapshotProgress {
        try machine.beginSnapshot(to: &writer)
    }
    mutating func continueSnapshot(to writer: inout SnapshotWriter, budgetBytes: Int) throws -> SnapshotProgress {
        try machine.continueSnapshot(to: &writer, budgetBytes: budgetBytes)
    }
    mutating func endSnapshot() { machine.endSnapshot() }
    var snapshotBacklogBytes: Int { machine.snapshotBacklogBytes }
    mutating func beginRestore() throws { try machine.beginRestore() }
    mutating func continueRestore(from reader: inout SnapshotReader) throws {
        try machine.continueRestore(from: &reader)
    }
    mutating func endRestore() throws { try machine.endRestore() }
}

/// How a service is read.
package struct ReadService: Sendable {
    /// Keys that are written before the first read.
    package var keys: UInt64
    /// A lane's queries, each with a header. They are valid as commands too.
    package var queries: @Sendable (_ lane: Int) -> any LoadSource
    /// Commands that write these keys, one each.
    package var filling: @Sendable (_ keys: Range<UInt64>, _ commandBytes: Int) -> any LoadSource
    /// The length of every answer.
    package var answerBytes: @Sendable (_ commandBytes: Int) -> Int

    package init(
        keys: UInt64, queries: @escaping @Sendable (Int) -> any LoadSource,
        filling: @escaping @Sendable (Range<UInt64>, Int) -> any LoadSource,
        answerBytes: @escaping @Sendable (Int) -> Int
    ) {
        self.keys = keys
        self.queries = queries
        self.filling = filling
        self.answerBytes = answerBytes
    }

    /// The keys that one of the lanes with clients writes.
    func keys(of lane: Int, lanes: Int) -> Range<UInt64> {
        lane < lanes ? keys * UInt64(lane) / UInt64(lanes)..<keys * UInt64(lane + 1) / UInt64(lanes) : 0..<0
    }
}

/// What a load runs against: its state machine, and commands for it.
package struct BenchService: Sendable {
    package let name: String
    /// Least bytes of a command.
    package let commandBytesMinimum: Int
    /// Memory that its state is given at the start.
    package let stateBytes: Int
    package let machine: @Sendable (BenchPage, _ partitions: Int) -> StateMachines
    package let source: @Sendable (_ lane: Int, _ commandBytes: Int) -> any LoadSource
    package let reads: ReadService

    /// - Parameter machine: makes one in its initial state.
    package init<Machine: PartitionedStateMachine & ~Copyable & SendableMetatype>(
        name: String, commandBytesMinimum: Int, stateBytes: Int,
        machine: @escaping @Sendable () -> Machine, source: @escaping @Sendable (Int, Int) -> any LoadSource,
        reads: ReadService
    ) {
        self.reads = reads
        self.name = name
        self.commandBytesMinimum = commandBytesMinimum
        self.stateBytes = stateBytes
        self.machine = { page, partitions in
            guard partitions > 1 else { return StateMachines(TimedMachine(machine(), page: page)) }
            var state = StateMachines(partitions: partitions) { _ in machine() }
            let watch = ExecutionWatch(page)
            state.afterBatch = { watch.note() }
            return state
        }
        self.source = source
    }

    /// The contract's default, the work that the figures of other engines are compared by.
    package static let counter = counting(Labour())

    /// The same with computing that each command costs beside, for state machines that do more than this one.
    package static func counting(_ labour: Labour) -> BenchService {
        BenchService(
            name: "counter", commandBytesMinimum: CounterCommand.bytesMinimum,
            stateBytes: CounterTable.bytes, machine: { Counter(labour) },
            source: { CounterSource(lane: $0, commandBytes: $1) },
            // A key that was never written has the sum 0, so none needs to be written first.
            reads: ReadService(
                keys: 0, queries: { CounterQueries(lane: $0) }, filling: { CounterSource(lane: 0, commandBytes: $1) },
                answerBytes: { _ in 8 }))
    }
}
