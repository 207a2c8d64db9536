// The buffers that batches live in, from the client's copy or the wire to the state machine. One region, one owner: the
// reactor's thread. A buffer is free when nobody holds it (ARCHITECTURE, principle 6).
import Synchronization
import TriremeCore

/// Who may still read a buffer.
public struct Hold: OptionSet, Sendable {
    public let rawValue: UInt8
    @inlinable public init(rawValue: UInt8) { self.rawValue = rawValue }
    /// Log writes are under way; the pool counts them, since a batch may be appended again while its first write is.
    public static let write = Hold(rawValue: 1)
    /// Not executed yet.
    public static let execution = Hold(rawValue: 2)
    /// Kept so that others can ask for it.
    public static let repair = Hold(rawValue: 4)
    /// A gateway or a read fills it.
    public static let filling = Hold(rawValue: 8)
    /// Threads beside the reactor are executing it.
    public static let executing = Hold(rawValue: 16)
}

/// Which free list a buffer returns to. Fixed, so that neither a flood of batches nor a slow client can take what the
/// others need.
public enum BufferClass: UInt8, Sendable {
    /// Own batches.
    case own = 0
    /// Given to the network to receive into.
    case receive = 1
    /// Reading back from the log: for repair and for execution after a restart.
    case reserve = 2
}

/// A fixed number of equal, page-aligned buffers in one region, each with a page before it for the network's use.
///
/// A reference type because gateways share it with the engine; its methods are called on one thread.
public final class BufferPool {
    /// Bytes of a batch's frame, header included: what one buffer holds. Other members may send larger batches than this one.
    public let batchBytes: Int
    /// Most bytes of an own batch's frame.
    public let ownBatchBytes: Int
    public let strideBytes: Int
    public let count: Int
    /// The whole region, to be registered with the ring.
    public let region: UnsafeMutableRawBufferPointer
    /// Whether the clients' rings are touched when they are made, so that no command waits for a page fault.
    public let prefaults: Bool
    /// What clients fill of a frame unless a command needs more. Their threads read it.
    private let filledBytes: Atomic<Int>
    private let holds: UnsafeMutablePointer<Hold>
    private let sends: UnsafeMutablePointer<UInt8>
    private let writes: UnsafeMutablePointer<UInt8>
    private let classes: UnsafeMutablePointer<BufferClass>
    private let free: UnsafeMutablePointer<UInt32>
    private let starts: InlineArray<4, Int>
    @exclusivity(unchecked) private var freeCounts: InlineArray<3, Int>
    private let release: ((UnsafeMutableRawBufferPointer) -> Void)?

    public static func stride(batchBytes: Int) -> Int {
        (batchBytes + Limits.pageBytes - 1) / Limits.pageBytes * Limits.pageBytes + Limits.pageBytes
    }
    public static func regionBytes(batchBytes: Int, own: Int, receive: Int, reserve: Int) -> Int {
        stride(batchBytes: batchBytes) * (own + receive + reserve)
    }

    /// - Parameters:
    ///   - ownBatchBytes: most bytes of an own batch, at most `batchBytes`; nil: the same.
    ///   - region: page-aligned memory of at least ``regionBytes(batchBytes:own:receive:reserve:)``; allocated here when nil.
    ///   - release: gives the region back at the end.
    public init(
        batchBytes: Int, ownBatchBytes: Int? = nil, own: Int, receive: Int, reserve: Int, prefaults: Bool = true,
        region given: UnsafeMutableRawBufferPointer? = nil, release: ((UnsafeMutableRawBufferPointer) -> Void)? = nil
    ) {
        self.batchBytes = batchBytes
        self.prefaults = prefaults
        self.ownBatchBytes = ownBatchBytes ?? batchBytes
        filledBytes = Atomic(self.ownBatchBytes)
        precondition(self.ownBatchBytes <= batchBytes, "an own batch is larger than a buffer")
        strideBytes = Self.stride(batchBytes: batchBytes)
        count = own + receive + reserve
        let bytes = strideBytes * count
        if let given {
            precondition(given.count >= bytes, "the buffer region is too small")
            region = given
            self.release = release
        } else {
            region = .allocate(byteCount: bytes, alignment: Limits.pageBytes)
            region.initializeMemory(as: UInt8.self, repeating: 0)
            self.release = { $0.deallocate() }
        }
        holds = .allocate(capacity: count)
        holds.initialize(repeating: [], count: count)
        sends = .allocate(capacity: count)
        sends.initialize(repeating: 0, count: count)
        writes = .allocate(capacity: count)
        writes.initialize(repeating: 0, count: count)
        classes = .allocate(capacity: count)
        free = .allocate(capacity: count)
        for i in 0..<count {
            (classes + i).initialize(to: i < own ? .own : i < own + receive ? .receive : .reserve)
            (free + i).initialize(to: UInt32(i))
        }
        starts = [0, own, own + receive, count]
        freeCounts = [own, receive, reserve]
    }
    deinit {
        release?(region)
        holds.deallocate()
        sends.deallocate()
        writes.deallocate()
        classes.deallocate()
        free.deallocate()
    }

    /// Where the frame header lies; page-aligned. The page before it is the network's.
    public func frame(_ buffer: UInt32) -> UnsafeMutableRawPointer {
        region.baseAddress! + (Int(buffer) * strideBytes + Limits.pageBytes)
    }
    public func payload(_ buffer: UInt32) -> UnsafeMutableRawPointer { frame(buffer) + Limits.headerBytes }
    /// Most bytes of payload of one own batch.
    public var payloadBytes: Int { ownBatchBytes - Limits.headerBytes }
    /// The bytes of payload at which a batch that begins with so long a command is full. Any thread.
    package func fullPayloadBytes(commandBytes: Int) -> Int {
        // One more page has room for the command's envelope.
        min(
            payloadBytes,
            max(filledBytes.load(ordering: .relaxed) - Limits.headerBytes, commandBytes + Limits.pageBytes))
    }
    /// Ends batches earlier where their last pages would need a send of their own, as encrypted ones do at an MTU of 1,500. It also keeps a batch
    /// to a tenth of a second on a slow link, since the cut that waits for it would look stuck.
    ///
    /// - Parameter linkBytesPerSecond: what this replica gets of a full link; 0 while none is full.
    package func fitBatches(sendBytes: Int, linkBytesPerSecond: UInt64) {
        var bytes = (ownBatchBytes - ownBatchBytes / 4..<ownBatchBytes).contains(sendBytes) ? sendBytes : ownBatchBytes
        if linkBytesPerSecond > 0 {
            bytes = min(bytes, max(2 * Limits.pageBytes, Int(clamping: linkBytesPerSecond / 10)))
        }
        bytes -= bytes % Limits.pageBytes
        if filledBytes.load(ordering: .relaxed) != bytes { filledBytes.store(bytes, ordering: .relaxed) }
    }

    /// Takes a free buffer of the class, held by nobody yet; the caller holds it at once.
    public func take(_ kind: BufferClass) -> UInt32? {
        let k = Int(kind.rawValue)
        guard freeCounts[k] > 0 else { return nil }
        freeCounts[k] -= 1
        return free[starts[k] + freeCounts[k]]
    }
    public func freeCount(_ kind: BufferClass) -> Int { freeCounts[Int(kind.rawValue)] }
    public func kind(_ buffer: UInt32) -> BufferClass { classes[Int(buffer)] }
    public func holds(_ buffer: UInt32) -> Hold { holds[Int(buffer)] }
    public func isSending(_ buffer: UInt32) -> Bool { sends[Int(buffer)] > 0 }

    /// Log writes of a buffer that are queued or under way.
    public func writesUnderWay(_ buffer: UInt32) -> Int { Int(writes[Int(buffer)]) }

    public func hold(_ buffer: UInt32, _ hold: Hold) {
        if hold.contains(.write) { writes[Int(buffer)] += 1 }
        holds[Int(buffer)].formUnion(hold)
    }
    public func holdForSend(_ buffer: UInt32) { sends[Int(buffer)] += 1 }
    /// Whether the buffer became free by this; it is then on its free list again.
    public func drop(_ buffer: UInt32, _ hold: Hold) -> Bool {
        var ended = hold
        if hold.contains(.write) {
            precondition(writes[Int(buffer)] > 0, "a write ended that never began")
            writes[Int(buffer)] -= 1
            if writes[Int(buffer)] > 0 { ended.remove(.write) }
        }
        holds[Int(buffer)].subtract(ended)
        return reclaim(buffer)
    }
    public func sent(_ buffer: UInt32) -> Bool {
        precondition(sends[Int(buffer)] > 0, "a send ended that never began")
        sends[Int(buffer)] -= 1
        return reclaim(buffer)
    }
    private func reclaim(_ buffer: UInt32) -> Bool {
        guard holds[Int(buffer)].isEmpty, sends[Int(buffer)] == 0 else { return false }
        let k = Int(classes[Int(buffer)].rawValue)
        free[starts[k] + freeCounts[k]] = buffer
        freeCounts[k] += 1
        return true
    }
}
