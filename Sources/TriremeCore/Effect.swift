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
    /// Decided entries first … last: the engine asks ``ReplicaCore/encodeEntries(first:count:into:)``.
    case entries(first: UInt64, count: Int)
    case handOver(HandOver)
    /// The engine asks ``ReplicaCore/encodeMembers(into:)``.
    case members
    /// The engine asks ``ReplicaCore/encodeMeasurements(into:)``.
    case measurements
    case clock(ClockReading)
    case recall(Recall)
    /// The engine asks ``ReplicaCore/encodeMemory(of:asked:into:)``.
    case memory(of: ReplicaID, asked: Generation)
    case readmit(Readmit)
    /// The engine asks ``ReplicaCore/readmitAnswer(to:_:)``, with the destination for the asker.
    case readmitAnswer(Readmit)
}

/// Messages that report a vow: they leave only when the log is durable up to the vow's record (PROTOCOL §2 ◆).
public enum BindingMessage: Equatable, Sendable {
    case prepare(Prepare)
    /// The engine asks ``ReplicaCore/encodePromise(ballot:from:part:into:)`` when the time has come.
    case promise(ballot: Ballot, from: UInt64)
    /// The engine asks ``ReplicaCore/readmitAnswer(to:_:)``, with the destination for the asker.
    case readmitAnswer(Readmit)
}

public enum Effect: Equatable, Sendable {
    /// Append this to the log, now and in this order.
    case append(LogItem)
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
