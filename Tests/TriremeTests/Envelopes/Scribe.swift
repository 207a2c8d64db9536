// A state machine that writes down every call.
import Trireme

/// A command is a key, the length of its reply, and in how many microseconds the key's timer is due (0: it stays). More bytes may follow.
/// Keys from 128 on stop all partitions.
struct Scribe: PartitionedStateMachine {
    enum Event: Equatable {
        case command(key: UInt8, sum: UInt8, OrderPosition, session: UInt64?)
        case timer(key: UInt8, Moment)
        case ended(UInt64, SessionEnd, Moment)
    }
    /// One partition's events. A restore cuts them back to those of its snapshot.
    final class Notes {
        var events: [Event] = []
    }
    let notes: Notes
    var timersPerCall = Int.max
    /// With a number, it emits events: `[1, key, count, i]` for each byte `i` of a reply, `[2, key]` for a timer, and `[3, number]` for a session's end.
    var partition: UInt8?
    var counts = [UInt8](repeating: 0, count: 256)
    var timers = Timers()

    static func command(_ key: UInt8, reply: UInt8 = 2, timer: UInt8 = 0, bytes: Int = 8) -> [UInt8] {
        [key, reply, timer] + (3..<bytes).map { UInt8(truncatingIfNeeded: $0 ^ $0 >> 8) }
    }
    static func sum(_ command: [UInt8]) -> UInt8 { command.reduce(0) { $0 &* 31 &+ $1 } }

    /// Each byte of the reply counts the key's commands.
    mutating func run(_ command: [UInt8], _ context: CommandContext, time: UInt64) -> [UInt8] {
        guard command.count >= 3 else { return [] }
        let key = command[0]
        notes.events.append(.command(key: key, sum: Self.sum(command), context.position, session: context.session))
        counts[Int(key)] &+= 1
        if command[2] > 0 { timers.set(UInt64(key), at: time + UInt64(command[2])) }
        return Array(repeating: counts[Int(key)], count: Int(command[1]))
    }
    func events(of command: [UInt8], _ reply: [UInt8]) -> [[UInt8]] {
        partition == nil ? [] : reply.enumerated().map { [1, command[0], $1, UInt8($0)] }
    }
    func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        queries.forEach(replies: &replies) { _, reply in reply.emit([4]) }
    }
    static func partition(of command: borrowing RawSpan) -> Int? {
        let key = command.withUnsafeBytes { Int($0.first ?? 0) }
        return key < 128 ? key : nil
    }
    /// Stands for three commands, as the commit of a transaction does.
    static let step: [UInt8] = [0, 0, 0, 0x57]
    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        let time = batch.timestamp
        var steps: [UInt32] = []
        batch.forEachWithContext(replies: &replies) { command, context, reply in
            let bytes = command.withUnsafeBytes { Array($0) }
            let answer = run(bytes, context, time: time)
            reply.append(answer)
            for event in events(of: bytes, answer) { reply.emit(event) }
            if bytes == Self.step { steps.append(context.position.index) }
        }
        for index in steps { replies.substitute([[1], [2], [3]], for: index) }
    }
    static func apply(
        _ batch: borrowing CommandBatch, to partitions: borrowing Partitions<Scribe>, replies: inout ReplyWriter
    ) {
        let time = batch.timestamp
        batch.forEachWithContext(replies: &replies) { command, context, reply in
            let bytes = command.withUnsafeBytes { Array($0) }
            let answer = partitions[for: Int(bytes[0])].run(bytes, context, time: time)
            reply.append(answer)
            for event in partitions[0].events(of: bytes, answer) { reply.emit(event) }
        }
    }

    var nextTimer: UInt64? { timers.next }
    mutating func fire(at moment: Moment, events: inout EventWriter) {
        for _ in 0..<timersPerCall {
            guard let key = timers.takeDue(at: moment.timestamp) else { return }
            notes.events.append(.timer(key: UInt8(key), moment))
            if partition != nil { events.emit([2, UInt8(key)]) }
        }
    }
    mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, at moment: Moment, events: inout EventWriter) {
        notes.events.append(.ended(session, reason, moment))
        if let partition { events.emit([3, partition]) }
    }

    func snapshot(to writer: inout SnapshotWriter) throws {
        try writer.write(UInt64(notes.events.count))
        try writer.writeBytes(counts.span.bytes)
        try timers.write(to: &writer)
    }
    mutating func restore(from reader: inout SnapshotReader) throws {
        notes.events = Array(notes.events.prefix(Int(clamping: try reader.read(UInt64.self))))
        counts = try reader.readBytes().withUnsafeBytes { Array($0) }
        timers = try Timers(from: &reader)
    }
    var digest: UInt64 { counts.reduce(timers.digest) { $0 &+ UInt64($1) } }
}
