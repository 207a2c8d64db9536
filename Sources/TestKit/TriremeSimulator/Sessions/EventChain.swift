// The part of a simulated state that callers change: a hash over its commands, timers and ended sessions. It shows each of them to the checker.
import TriremeCore
import TriremeStateMachine

struct EventChain {
    /// The digest's lower bits count the events, so that the sum over all partitions tells how far a replica is.
    static let countMask: UInt64 = 0xFF_FFFF

    private let book: SessionBook
    private let replica: ReplicaID
    private let place: Int
    private var count = 0
    private var chain: UInt64 = 0
    private var timers = Timers()
    /// How many events it has emitted to its feed: one for each command, and for each call of `fire`.
    private var emitted: Int = 0

    init(_ book: SessionBook, replica: ReplicaID, place: Int) {
        self.book = book
        self.replica = replica
        self.place = place
    }

    /// `nil` for a plain client's command.
    static func number(of command: borrowing RawSpan) -> Int? {
        command.withUnsafeBytes { SessionBook.number(of: $0) }
    }

    /// Returns the reply; `nil` for a plain client's command.
    mutating func execute(_ bytes: borrowing RawSpan, _ context: CommandContext, _ timestamp: UInt64) -> [UInt8]? {
        book.referee.demand(timers.next ?? .max > timestamp, "replica \(replica) executes a command before a due timer")
        guard let id = Self.number(of: bytes) else { return nil }
        guard id < book.commands.count, bytes.withUnsafeBytes({ Array($0) }) == book.commands[id].bytes else {
            book.referee.report("replica \(replica) executes \(bytes.byteCount) bytes that no caller has submitted")
            return []
        }
        let command = book.commands[id]
        note(.executed(id, context, timestamp: timestamp), UInt64(id))
        if command.timerMicroseconds > 0 { timers.set(UInt64(id), at: timestamp + command.timerMicroseconds) }
        return [UInt64](repeating: chain, count: command.replyWords).withUnsafeBytes { Array($0) }
    }

    var nextTimer: UInt64? { timers.next }
    mutating func fire(at moment: Moment, events: inout EventWriter) {
        book.referee.demand(timers.next ?? .max <= moment.timestamp, "replica \(replica) fires a timer early")
        while let id = timers.takeDue(at: moment.timestamp) { note(.fired(timer: id, moment), id) }
        if let event = emit(slot: moment.slot, time: moment.timestamp) { events.emit(event) }
    }
    mutating func emit(slot: UInt64, time: UInt64) -> [UInt8]? {
        guard let all = book.emitted else { return nil }
        emitted += 1
        return all.emit(emitted - 1, slot: slot, time: time, by: replica)
    }
    mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, at moment: Moment) {
        note(.ended(session: session, reason, moment), session)
    }
    private mutating func note(_ event: SessionBook.Event, _ word: UInt64) {
        chain = mixed(chain &+ 1, word)
        book.note(event, partition: place, count: count, chain: chain, by: replica)
        count += 1
    }

    func snapshot(to writer: inout SnapshotWriter) throws {
        try writer.write(count)
        try writer.write(chain)
        try timers.write(to: &writer)
        if book.emitted != nil { try writer.write(emitted) }
    }
    mutating func restore(from reader: inout SnapshotReader) throws {
        (count, chain) = (try reader.read(), try reader.read())
        timers = try Timers(from: &reader)
        if book.emitted != nil { emitted = try reader.read() }
    }
    var digest: UInt64 { (chain &+ timers.digest) & ~Self.countMask | UInt64(count) }
}
