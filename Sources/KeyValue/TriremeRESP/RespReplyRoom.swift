// The memory that the connections of one event loop may take for replies. Owned by the event loop's thread.
import CTrireme
import NIOCore
import TriremeKeyValue

/// One connection's commands in flight that ``KeyValueForecast`` has an estimate for.
struct RespExpected {
    private var commands: [(number: UInt32, estimate: KeyValueForecast.Estimate)] = []
    private var first: Int = 0
    private(set) var replyBytes: Int = 0
    private(set) var growth: Int = 0
    /// Its next command has found no room.
    var isHeld: Bool = false
    fileprivate var isQueued: Bool = false

    var isEmpty: Bool { commands.isEmpty }

    fileprivate mutating func append(_ estimate: KeyValueForecast.Estimate, of number: UInt32) {
        commands.append((number, estimate))
        (replyBytes, growth) = (replyBytes + estimate.replyBytes, growth + estimate.growth)
    }

    fileprivate mutating func remove(_ number: UInt32) -> KeyValueForecast.Estimate? {
        guard !isEmpty, case (let oldest, let estimate) = commands[first], oldest == number else { return nil }
        (replyBytes, growth, first) = (replyBytes - estimate.replyBytes, growth - estimate.growth, first + 1)
        if 2 * first >= commands.count { commands.removeFirst(exchange(&first, with: 0)) }
        return estimate
    }
}

/// A command with a long reply is submitted only when that has room. Its connection waits meanwhile, and those with short replies go on.
final class RespReplyRoom {
    /// Bytes that the commands in flight may bring, beside the last one's: of one connection, and of all.
    private static var ownBytes: Int { 8 << 20 }
    private static var allBytes: Int { 32 << 20 }
    /// A connection that holds nothing may always ask for so much.
    private static var modestBytes: Int { 65_536 }

    private let unreadMaximum: Int
    private let usualPipeline: Int
    @exclusivity(unchecked) private var expectedBytes: Int = 0
    /// Bytes of replies that wait for sockets which are full.
    @exclusivity(unchecked) private var unreadBytes: Int = 0
    private var isTrimPlanned: Bool = false
    private var warnedAt: NIODeadline?
    private var queue: RespQueue = RespQueue()
    /// The connection whose turn has come.
    private var served: Int?
    /// Begins high, since a first burst may ask for long values.
    private var recentForeignBytes: Int = 2 << 20

    init(_ configuration: RespConfiguration) {
        (unreadMaximum, usualPipeline) = (configuration.unreadBytesOfAllMaximum, configuration.pipelineMaximum)
    }

    // As the unread replies grow, first their clients wait, then all long replies, then pipelines get short, and last unforeseen replies are dropped.
    var isScarce: Bool { unreadBytes >= unreadMaximum }
    var isCrowded: Bool { unreadBytes >= unreadMaximum + unreadMaximum / 4 }
    var pipelineMaximum: Int { unreadBytes < unreadMaximum &+ unreadMaximum / 2 ? usualPipeline : 16 }
    var isExhausted: Bool { unreadBytes >= 2 * unreadMaximum }

    func add(unreadBytes bytes: Int, on eventLoop: any EventLoop) {
        unreadBytes += bytes
        if unreadBytes > Self.allBytes, !exchange(&isTrimPlanned, with: true) { planTrim(on: eventLoop) }
    }

    /// The system's allocator would keep the memory of a burst for good.
    private func planTrim(on eventLoop: any EventLoop) {
        eventLoop.assumeIsolated().scheduleTask(in: .seconds(10)) {
            guard self.unreadBytes + self.expectedBytes < Self.ownBytes else { return self.planTrim(on: eventLoop) }
            self.isTrimPlanned = false
            trm_memory_trim()
        }
    }

    /// Thousands of clients may be closed at once.
    func mayWarn(at now: NIODeadline) -> Bool {
        guard warnedAt.map({ now - $0 >= .seconds(1) }) ?? true else { return false }
        warnedAt = now
        return true
    }

    /// This node knows no sizes of other shards' values, so it goes by their recent replies.
    var foreignBytes: Int { max(256 << 10, recentForeignBytes) }
    func note(foreignBytes bytes: Int) { recentForeignBytes = max(bytes, recentForeignBytes - recentForeignBytes / 16) }

    private var hasRoom: Bool { expectedBytes < Self.allBytes && !isCrowded }
    var canServe: Bool { !queue.isEmpty && hasRoom }

    /// If not, the connection is resumed by its own replies or by ``serve()``.
    func admits(replyBytes: Int, of connection: RespConnection) -> Bool {
        let own = connection.expected.replyBytes
        if replyBytes == 0 || own + replyBytes + connection.unread.counted <= Self.modestBytes { return true }
        if own < Self.ownBytes, hasRoom, queue.isEmpty || served == connection.index { return true }
        connection.expected.isHeld = true
        if own < Self.ownBytes, !exchange(&connection.expected.isQueued, with: true) { queue.add(connection) }
        return false
    }

    func expect(_ estimate: KeyValueForecast.Estimate, of number: UInt32, _ connection: RespConnection) {
        connection.expected.append(estimate, of: number)
        expectedBytes += estimate.replyBytes
    }

    /// A command has its outcome. Returns its estimate, if it had one.
    func settle(_ number: UInt32, of connection: RespConnection) -> KeyValueForecast.Estimate? {
        let estimate = connection.expected.remove(number)
        expectedBytes -= estimate?.replyBytes ?? 0
        return estimate
    }

    /// Resumes those that wait, the longest waiting first.
    func serve() {
        while hasRoom, let connection = queue.first {
            queue.removeFirst()
            (connection.expected.isQueued, served) = (false, connection.index)
            connection.resume()
            served = nil
        }
    }
}
