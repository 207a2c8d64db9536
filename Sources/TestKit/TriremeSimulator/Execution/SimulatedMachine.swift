// The state machine of a simulated replica, or one partition of it. Plain clients change its cells, and callers its chain of events.
import TriremeStateMachine

struct SimulatedMachine: PartitionedStateMachine {
    let newestVersion: Int
    private let recording: Recording
    /// The first partition's snapshot also carries the recording.
    private let isFirst: Bool
    private var cells: Cells = Cells()
    /// `nil` where no client has a session.
    private var events: EventChain?

    init(_ recording: Recording, place: Int, events: EventChain?, newestVersion: Int) {
        (self.recording, isFirst, self.events, self.newestVersion) = (recording, place == 0, events, newestVersion)
    }

    /// A plain command and a query both begin with their numbers.
    private static func number(of bytes: borrowing RawSpan) -> UInt64 { bytes.load(UInt64.self, at: 0) }

    /// One command in eight stops all partitions.
    static func partition(of command: borrowing RawSpan) -> Int? {
        if let id = EventChain.number(of: command) { return id % 8 == 7 ? nil : id }
        let reach = Cells.Reach(number(of: command))
        return reach.other == nil ? reach.cell : nil
    }

    // MARK: Commands

    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        let (slot, timestamp): (UInt64, UInt64) = (batch.slot, batch.timestamp)
        let stamp: UInt64 = Cells.stamp(slot: slot, timestamp: timestamp, version: batch.version)
        var (commands, index) = (batch.commands, 0)
        while let command = commands.next() {
            if let reply = events?.execute(command, batch.context(of: index), timestamp) {
                replies.write(reply)
            } else {
                let id: UInt64 = Self.number(of: command)
                finish(id, output: cells.execute(id, stamp: stamp), slot: slot, replies: &replies)
            }
            if let event = events?.emit(slot: slot, time: timestamp) {
                replies.emit(event.span.bytes, of: index, in: batch)
            }
            index += 1
        }
    }

    static func apply(
        _ batch: borrowing CommandBatch, to partitions: borrowing Partitions<SimulatedMachine>,
        replies: inout ReplyWriter
    ) {
        let (slot, timestamp): (UInt64, UInt64) = (batch.slot, batch.timestamp)
        let stamp: UInt64 = Cells.stamp(slot: slot, timestamp: timestamp, version: batch.version)
        var (commands, index) = (batch.commands, 0)
        while let command = commands.next() {
            defer { index += 1 }
            if let id = EventChain.number(of: command) {
                replies.write(partitions[for: id].events?.execute(command, batch.context(of: index), timestamp) ?? [])
                continue
            }
            let id: UInt64 = number(of: command)
            let reach = Cells.Reach(id)
            let output: UInt64 = partitions[for: reach.cell].cells.execute(id, in: reach.cell, stamp: stamp)
            let trail: UInt64 = partitions[for: reach.cell].cells.trails[reach.cell]
            if let other = reach.other { partitions[for: other].cells.touch(other, with: trail) }
            partitions[for: reach.cell].finish(id, output: output, slot: slot, replies: &replies)
        }
    }

    private mutating func finish(_ id: UInt64, output: UInt64, slot: UInt64, replies: inout ReplyWriter) {
        if id == recording.changingCommand { cells.isChanged = true }
        CommandReply(output: output, slot: slot, command: Int(id)).write(to: &replies)
    }

    var nextTimer: UInt64? { events?.nextTimer }
    mutating func fire(at moment: Moment, events writer: inout EventWriter) {
        events?.fire(at: moment, events: &writer)
    }
    mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, at moment: Moment) {
        events?.sessionEnded(session, reason: reason, at: moment)
    }

    // MARK: Reads

    func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        Self.answer(queries, recording, replies: &replies) { cells.trails[$0] }
    }
    static func answer(
        queries: borrowing CommandBatch, from partitions: borrowing Partitions<SimulatedMachine>,
        replies: inout ReplyWriter
    ) {
        answer(queries, partitions[0].recording, replies: &replies) { partitions[for: $0].cells.trails[$0] }
    }
    private static func answer(
        _ queries: borrowing CommandBatch, _ recording: Recording, replies: inout ReplyWriter, trail: (Int) -> UInt64
    ) {
        let timestamp: UInt64 = queries.timestamp
        var commands = queries.commands
        while let query = commands.next() {
            let id: UInt64 = number(of: query)
            recording.answer(read: Int(id), seeing: Cells.view(Cells.Reach(id), trail: trail), at: timestamp)
                .write(to: &replies)
        }
    }

    // MARK: Snapshots

    var digest: UInt64 { cells.digest &+ (events?.digest ?? 0) }

    func snapshot(to writer: inout SnapshotWriter) throws {
        try cells.write(to: &writer)
        try events?.snapshot(to: &writer)
        if isFirst { try recording.write(to: &writer) }
    }
    mutating func restore(from reader: inout SnapshotReader) throws {
        try cells.restore(from: &reader)
        try events?.restore(from: &reader)
        if isFirst { try recording.restore(from: &reader) }
    }
}
