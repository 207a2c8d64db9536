// Batches on their way out. One takes one datagram, or several: fragments, or a copy for each member that multicast does not reach.
import TriremeCore

/// One call of `multicast` or `send`, from its first datagram to the completion of its last.
struct Transmission {
    var batch: BatchDescriptor
    var payload: UnsafeRawPointer
    var token: UInt32
    /// Destinations still to be served: bit i is member i by unicast, bit 15 the multicast group.
    var destinations: UInt16
    /// Members that it is meant for, one bit each; for the group, all.
    let receivers: UInt16
    /// Repair and snapshots go on when it has left.
    var isAwaited: Bool
    /// Bytes of the frame that the present destination has been sent.
    var offset = 0
    /// The present destination's address, the same for all fragments.
    var address: IPAddress = 0
    /// Sends that the kernel has.
    var inFlight = 0
    /// What is sent in the frame's place, to all destinations. ``offset`` then counts in it.
    var encrypted: EncryptedFrame?

    init(batch: BatchDescriptor, payload: UnsafeRawPointer, token: UInt32, destinations: UInt16, isAwaited: Bool) {
        self.batch = batch
        self.payload = payload
        self.token = token
        self.destinations = destinations
        receivers = destinations & Self.multicastBit != 0 ? .max : destinations
        self.isAwaited = isAwaited
    }

    static let multicastBit: UInt16 = 1 << 15
    var frameBytes: Int { Limits.headerBytes + Int(batch.payloadBytes) }
    /// Whether the present destination has been sent everything.
    var isAtEnd: Bool { offset == encrypted?.bytes.count ?? frameBytes }
}

/// A table of fixed size with the frame headers, and the order in which they are worked off.
struct Transmissions: ~Copyable {
    private let entries: UnsafeMutablePointer<Transmission?>
    private let headers: UnsafeMutableRawPointer
    private var free: BoundedQueue<Int>
    /// Transmissions that have datagrams to hand to the kernel, oldest first.
    var waiting: BoundedQueue<Int>

    init(capacity: Int) {
        entries = .allocate(capacity: capacity)
        entries.initialize(repeating: nil, count: capacity)
        headers = .allocate(byteCount: capacity * Limits.headerBytes, alignment: 64)
        free = BoundedQueue(capacity: capacity)
        waiting = BoundedQueue(capacity: capacity)
        for index in 0..<capacity { free.push(index) }
    }
    deinit {
        entries.deallocate()
        headers.deallocate()
    }

    /// Enters a transmission at the end of the queue; false when the table is full.
    mutating func begin(_ transmission: Transmission, framing: borrowing Framing) -> Bool {
        guard let index = free.pop() else { return false }
        entries[index] = transmission
        framing.write(transmission.batch, to: header(index))
        waiting.push(index)
        return true
    }
    mutating func end(_ index: Int) -> UInt32 {
        let token = entries[index]!.token
        entries[index] = nil
        free.push(index)
        return token
    }
    func header(_ index: Int) -> UnsafeMutableRawPointer { headers + index * Limits.headerBytes }
    subscript(index: Int) -> Transmission {
        get { entries[index]! }
        nonmutating set { entries[index] = newValue }
    }
}
