// The way in: the buffers that the kernel fills, and those that the engine has provided. The reactor's thread.
import CTrireme
import Glibc
import TriremeCore

/// One completed receive.
private struct ReceivedBuffer: BitwiseCopyable {
    /// ``Sockets/Role``.
    var role: UInt8
    var number: UInt16
    var bytes: Int32
}

/// A received buffer that is being taken apart: one datagram, or several of `segmentBytes` that the kernel joined.
struct OpenBuffer {
    var role: Sockets.Role
    /// Negative for memory of the network's own.
    var number: Int
    var payload: UnsafeMutableRawPointer
    var rest: Int
    var segmentBytes: Int
    /// The sender's address.
    var source: IPAddress
    /// When the kernel took it from the device, in nanoseconds since 1970; 0 where nobody asked.
    var arrivedAt: UInt64
    /// What is left of the datagram that was begun.
    var datagramRest = 0

    init(_ datagram: trm_received, at payload: UnsafeMutableRawPointer, role: Sockets.Role, number: Int) {
        (self.role, self.number, self.payload, rest) = (role, number, payload, Int(datagram.payload_bytes))
        segmentBytes = datagram.segment_bytes > 0 ? Int(datagram.segment_bytes) : max(rest, 1)
        (source, arrivedAt) = (IPAddress(datagram.source_address), datagram.arrival_nanoseconds)
    }

    /// What is left of the datagram that was begun, or else the next one.
    var datagram: UnsafeMutableRawBufferPointer {
        UnsafeMutableRawBufferPointer(start: payload, count: datagramRest > 0 ? datagramRest : min(segmentBytes, rest))
    }

    /// The bytes of the datagrams behind the next one; 0 in the middle of a datagram.
    var joinedBytes: Int { datagramRest > 0 ? 0 : max(0, rest - segmentBytes) }

    /// Moves past the first `count` bytes of ``datagram``, or past whole datagrams.
    @inline(__always) mutating func pass(_ count: Int) {
        datagramRest = max(0, datagram.count - count)
        payload += count
        rest -= count
    }
}

/// Where the path's MTU carries a whole batch, the kernel receives straight into the provided buffers and a batch is
/// handed up where it lies. Otherwise datagrams are received into memory of the network's own and each batch is
/// assembled by one copy into a provided buffer. What comes by unicast is copied too: if it took the engine's buffers, an
/// engine that holds all of them until something is decided could not hear what decides it.
struct Inbound: ~Copyable {
    /// Small datagrams, with room for their prefix: a control message has at most 1,448 bytes.
    private static var controlBufferBytes: Int { 2_048 }
    /// Repair is bounded by its budget; a burst beyond this waits in the socket's buffer.
    private static var unicastBuffers: Int { 32 }
    /// Memory to receive fragments into, before they are copied to their place.
    private static var scratchBytes: Int { 2 << 20 }

    /// Whether the largest of this replica's own batches needs more than one datagram. The others' usually have the same size, so
    /// this decides who fills the provided buffers, the kernel or an assembler. Batches of any size arrive either way.
    let pieces: Bool
    private let pinned: Pinned = Pinned()
    private var dataRing: ReceiveRing
    private var controlRing: ReceiveRing
    private var unicastRing: ReceiveRing
    /// Completed receives that nobody has looked at.
    private var received: BoundedQueue<ReceivedBuffer>
    /// The buffer that is being taken apart. Its memory is the caller's until the next call.
    private(set) var current: OpenBuffer?
    private let provided: UnsafeMutableBufferPointer<UnsafeMutableRawPointer?>
    private var free: BufferStack
    /// So many provided buffers stay here for copies, and the kernel gets the others.
    private let keptBuffers: Int
    private let reserveMinimum: Int
    /// Where control messages are read that came behind a batch: its buffer is the engine's by then.
    private let behindBatch: UnsafeMutableRawPointer

    /// - Parameters:
    ///   - joined: the kernel joins datagrams of one sender.
    ///   - timed: it tells when they arrived.
    init(ring: OpaquePointer, _ options: UDPNetworkOptions, plan: FragmentPlan, joined: Bool, timed: Bool)
        throws(TransportError)
    {
        // Room for the longest prefix, a datagram, and no sharing of cache lines.
        func stride(_ datagramBytes: Int) -> Int { (datagramBytes + ReceiveRing.prefixBytesMaximum + 63) / 64 * 64 }
        let pieces = !plan.fitsWhole(frameBytes: options.batchBytes)
        let pieceStride = stride(joined ? WireFormat.datagramBytesMaximum : plan.segmentBytes)
        let (group, file) = (options.firstBufferGroup, options.firstFile)
        let dataRing = try ReceiveRing(
            ring: ring, file: file + UInt32(Sockets.Role.data.rawValue), group: group,
            index: Sockets.Role.data.rawValue,
            entries: pieces ? max(32, Self.scratchBytes / pieceStride) : options.providedBuffers,
            strideBytes: pieces ? pieceStride : 0, joined: joined, timed: timed, isV6: options.isV6)
        let controlRing = try ReceiveRing(
            ring: ring, file: file + UInt32(Sockets.Role.control.rawValue), group: group + 1,
            index: Sockets.Role.control.rawValue, entries: options.controlBuffers, strideBytes: Self.controlBufferBytes,
            joined: false, isV6: options.isV6)
        let unicastRing = try ReceiveRing(
            ring: ring, file: file + UInt32(Sockets.Role.unicast.rawValue), group: group + 2,
            index: Sockets.Role.unicast.rawValue, entries: Self.unicastBuffers,
            strideBytes: stride(WireFormat.datagramBytesMaximum), joined: joined, timed: timed, isV6: options.isV6)
        self.pieces = pieces
        received = BoundedQueue(capacity: dataRing.capacity + controlRing.capacity + unicastRing.capacity)
        self.dataRing = dataRing
        self.controlRing = controlRing
        self.unicastRing = unicastRing
        provided = .allocate(capacity: options.providedBuffers)
        provided.initialize(repeating: nil)
        free = BufferStack(capacity: options.providedBuffers)
        keptBuffers =
            pieces || options.unicastOnly
            ? .max : min(options.reservedBuffers + options.loneBuffers, options.providedBuffers / 2)
        reserveMinimum = (min(options.reservedBuffers, options.providedBuffers / 2) + 1) / 2
        behindBatch = .allocate(byteCount: Outbound.sharedBytes, alignment: 64)
    }
    deinit {
        provided.deallocate()
        behindBatch.deallocate()
    }

    /// Asks the kernel to receive, wherever it has stopped.
    mutating func arm() {
        dataRing.arm()
        controlRing.arm()
        unicastRing.arm()
    }

    // MARK: The engine's buffers

    /// The kernel gets all buffers but the reserve. Giving it only the 16 to 64 last used ones, which may still be in a cache, gained no throughput.
    mutating func provide(buffer: UInt32, at address: UnsafeMutableRawPointer) {
        precondition(Int(buffer) < provided.count, "a provided buffer's number is out of range")
        provided[Int(buffer)] = address
        if free.count < keptBuffers {
            free.push(ProvidedBuffer(number: buffer, address: address))
        } else {
            giveToKernel(Int(buffer), address)
        }
    }
    /// The kernel puts its prefix into the page before `address`, so that the frame header lands at `address`.
    private mutating func giveToKernel(_ number: Int, _ address: UnsafeMutableRawPointer) {
        let prefix = dataRing.prefixBytes
        dataRing.add(address - prefix, bytes: prefix + Limits.batchBytesMaximum, number: number)
    }
    /// Gives a buffer of the reserve back to the engine.
    mutating func takeFree() -> ProvidedBuffer? {
        guard let buffer = free.pop() else { return nil }
        handOver(buffer.number)
        return buffer
    }
    /// A buffer is the engine's again.
    func handOver(_ buffer: UInt32) { provided[Int(buffer)] = nil }
    func holds(_ buffer: UInt32) -> Bool { provided[Int(buffer)] != nil }
    /// Repair comes by unicast and is copied into the reserve: without it a replica that lacks a batch would stay so.
    var wantsBuffers: Bool { free.count < reserveMinimum }

    // MARK: Datagrams

    mutating func complete(_ completion: trm_completion, on role: Sockets.Role, counters: inout TransportCounters) {
        // First remembered, then armed again: the queue has room for every buffer the kernel can have.
        if completion.buffer >= 0 {
            received.push(
                ReceivedBuffer(role: UInt8(role.rawValue), number: UInt16(completion.buffer), bytes: completion.result))
        }
        switch role {
        case .data: dataRing.completed(completion, counters: &counters)
        case .control: controlRing.completed(completion, counters: &counters)
        case .unicast: unicastRing.completed(completion, counters: &counters)
        case .transmit: break
        }
    }

    /// Gives ``current`` back, and opens the next completed receive. Returns false if there is none.
    @inline(__always) mutating func advance(counters: inout TransportCounters) -> Bool {
        if let done = current, done.number >= 0 { recycle(done.role, done.number) }
        current = nil
        guard let buffer = received.pop() else { return false }
        open(buffer, counters: &counters)
        return true
    }

    /// Takes a completed receive as ``current``, or gives its buffer back.
    private mutating func open(_ buffer: ReceivedBuffer, counters: inout TransportCounters) {
        let role = Sockets.Role(rawValue: Int(buffer.role))!
        let number = Int(buffer.number)
        let address: UnsafeMutableRawPointer
        let shape: UInt32
        switch role {
        case .control: (address, shape) = (controlRing.address(of: number), controlRing.shape)
        case .unicast: (address, shape) = (unicastRing.address(of: number), unicastRing.shape)
        case .data, .transmit:
            address = pieces ? dataRing.address(of: number) : provided[number]! - dataRing.prefixBytes
            shape = dataRing.shape
        }
        var datagram = trm_received()
        guard buffer.bytes >= 0, trm_receive_parse(address, UInt32(buffer.bytes), shape, &datagram) == 0,
            !datagram.truncated, let payload = datagram.payload
        else {
            counters[.length] &+= 1
            return recycle(role, number)
        }
        let open = OpenBuffer(datagram, at: payload, role: role, number: number)
        current = open
        if open.rest == 0 { counters[.length] &+= 1 }
    }

    private mutating func recycle(_ role: Sockets.Role, _ number: Int) {
        switch role {
        case .control: controlRing.recycle(number)
        case .unicast: unicastRing.recycle(number)
        case .data, .transmit:
            if pieces { dataRing.recycle(number) } else { giveToKernel(number, provided[number]!) }
        }
    }

    /// Verifies the next message of ``current``, and moves past it.
    ///
    /// - Returns: also whether the message begins a provided buffer, which the engine can then take as it is.
    @inline(__always)
    mutating func read(_ open: OpenBuffer, by framing: inout Framing, counters: inout TransportCounters)
        -> (message: Framing.Message, bytes: Int, isProvided: Bool)
    {
        let isFirst = open.datagramRest == 0
        // A batch is handed up where it is only if it begins its buffer. Members send it so, but anybody can join recorded messages.
        let isProvided = isFirst && open.role == .data && !pieces && open.number >= 0
        // Nearly all buffers are the kernel's here: the one that brought a slice serves to put the frame together.
        let spare =
            isProvided && free.count == 0
            ? ProvidedBuffer(number: UInt32(open.number), address: provided[open.number]!) : nil
        let (message, count) = framing.receive(
            open.datagram, joinedBytes: open.joinedBytes, from: open.source, free: &free, spare: spare,
            counters: &counters)
        current!.pass(count)
        // The spare buffer was taken, and must not go back to the kernel.
        if spare != nil, case .fragment = message { current = nil }
        return (message, count, isProvided)
    }

    /// What follows a batch is copied, since the engine takes the buffer.
    mutating func keepRest(counters: inout TransportCounters) {
        let rest = current!.rest
        if rest > Outbound.sharedBytes { counters[.length] &+= 1 }
        guard rest > 0, rest <= Outbound.sharedBytes else {
            current = nil
            return
        }
        behindBatch.copyMemory(from: current!.payload, byteCount: rest)
        current!.payload = behindBatch
        current!.number = -1
    }

    mutating func expireAssemblies(of framing: inout Framing, now: UInt64, counters: inout TransportCounters) {
        framing.expireAssemblies(now: now, free: &free, counters: &counters)
    }
}
