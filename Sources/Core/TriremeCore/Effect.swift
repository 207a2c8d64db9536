// What the core asks for (ARCHITECTURE, principle 2): each effect says when it may happen, by its type.

public enum Destination: Equatable, Sendable {
    case all
    case one(ReplicaID)
}

/// Messages that bind nobody: they may leave at once.
public enum FreeMessage: Equatable, Sendable {
    case propose(Propose)
    case reject(Reject)
    case close(Close)
    case entryRequest(EntryRequest)
    /// Decided entries first … last.
    case entries(first: UInt64, count: Int)
    case handOver(HandOver)
    case members
    case memberRequest(MemberRequest)
    case measurements
    case transits(Transits)
    case turnOrder(TurnOrder)
    case clock(ClockReading)
    case recall(Recall)
    case memory(of: ReplicaID, asked: Generation)
    case readmit(Readmit)
    case readmitAnswer(Readmit)
}

/// Messages that report a vow: they leave only when the log is durable up to the vow's record (PROTOCOL §2 ◆).
public enum BindingMessage: Equatable, Sendable {
    case prepare(Prepare)
    case promise(ballot: Ballot, from: UInt64)
    case readmitAnswer(Readmit)
}

public enum Effect: Equatable, Sendable {
    /// Append this to the log, now and in this order.
    case append(LogItem)
    /// The same for a vote that goes to a log in memory. That never reads it, so its cut is not copied.
    case countVote(slot: UInt64)
    case immediate(FreeMessage, Destination)
    case afterDurable(LogIndex, BindingMessage, Destination)
}

/// Room for the effects of one step: fixed, taken once.
public struct Effects: ~Copyable {
    /// Most effects of one step: every loop of the core that emits is bounded by 64 rounds, two effects each, and a
    /// step runs at most four of them.
    public static let capacity = 512
    private let base: UnsafeMutablePointer<Effect>
    public private(set) var count = 0

    public init() { base = .allocate(capacity: Self.capacity) }
    deinit {
        base.deinitialize(count: count)
        base.deallocate()
    }
    public subscript(_ i: Int) -> Effect {
        _read {
            precondition(i < count)
            yield base[i]
        }
    }
    @inline(never) mutating func addVote(slot: UInt64) { add(.countVote(slot: slot)) }
    @inline(__always)
    mutating func add(_ effect: consuming Effect) {
        precondition(count < Self.capacity, "a step of the core asked for more than its bound")
        (base + count).initialize(to: effect)
        count += 1
    }
    public mutating func removeAll() {
        base.deinitialize(count: count)
        count = 0
    }
}
