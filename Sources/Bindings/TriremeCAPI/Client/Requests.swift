// Checked copies of the requests that C passes.
import CTriremeAPI
import Trireme

/// Turns the deadlines of one call into Swift's. Equal ones stay equal, so that their commands share an envelope.
struct Deadlines {
    private var last: (microseconds: UInt64, deadline: Deadline)?

    @inline(__always)
    mutating func of(_ command: trireme_command) throws(TriremeError) -> Deadline? {
        try check(flags: command.flags, known: TRIREME_DEADLINE_IS_TIME | TRIREME_WAIT_FOR_LOCK, of: "a command")
        guard command.deadline_us != 0 else { return nil }
        guard Int(command.flags) & TRIREME_DEADLINE_IS_TIME == 0 else { return .at(command.deadline_us) }
        if last?.microseconds != command.deadline_us {
            last = (command.deadline_us, .after(.microseconds(Int64(clamping: command.deadline_us))))
        }
        return last?.deadline
    }
}

extension trireme_command {
    var waitsForLock: Bool { Int(flags) & TRIREME_WAIT_FOR_LOCK != 0 }

    /// Of the command that comes so many after this one.
    @inline(__always)
    func id(plus offset: Int = 0) -> CommandID? {
        guard session.number != 0 else { return nil }
        return CommandID(session: session.id, number: number &+ UInt64(offset), oldestUnanswered: oldest_unanswered)
    }
}

extension ReadStrength {
    @inline(__always)
    init(_ query: trireme_query) throws(TriremeError) {
        switch Int(query.strength) {
        case TRIREME_LINEARIZABLE: self = .linearizable
        case TRIREME_AT_LEAST: self = .atLeast(query.position.ofCommand)
        case TRIREME_LOCAL: self = .local
        default:
            throw .argument(
                "a query's strength is \(query.strength); TRIREME_LINEARIZABLE, TRIREME_AT_LEAST or TRIREME_LOCAL is needed"
            )
        }
    }
}

struct Subscription: Sendable {
    let kind: FeedKind
    let start: FeedStart
    let tag: UInt64
    /// These two are for a routing client.
    private(set) var shards: [Int]?
    private(set) var cursor: ShardCursor?

    init(kind: FeedKind, start: FeedStart, tag: UInt64) { (self.kind, self.start, self.tag) = (kind, start, tag) }
    init(_ request: trireme_subscription) throws(TriremeError) {
        try check(reserved: request.reserved, of: "the subscription")
        (kind, tag) = (try FeedKind(number: request.feed), request.tag)
        let after = FeedStart.after(request.position.inFeed)
        start = try choice(request.from, "from", among: [.first, after, .oldestKept, .newest])
        if let stored = text(request.cursor) { cursor = try ShardCursor(stored: stored) }
        guard request.shard_count != 0 else { return }
        guard (1...Configuration.Shard.ids.count).contains(request.shard_count) else {
            throw .argument(
                "shard_count is \(UInt(bitPattern: request.shard_count)); a cluster has \(Configuration.Shard.ids.count) shards at most"
            )
        }
        shards = UnsafeBufferPointer(start: try required(request.shards, "shards"), count: request.shard_count).map(
            Int.init)
    }

    func checkIsOfOneFeed() throws(TriremeError) { guard shards == nil, cursor == nil else { throw .notRouting } }
}
