// The way out: the memory of datagrams while the kernel has them. It is told where they go. The reactor's thread.
import CTrireme
import TriremeCore

/// The datagram that control messages can still join: the last one of them, with a slot for each of its destinations, or a batch's.
struct OpenDatagram {
    /// As in ``Transmission/destinations``; 0: nothing may join it.
    var destinations: UInt16 = 0
    var slots = InlineArray<16, UInt16>(repeating: 0)
    /// Of the first entry: the kernel takes them in their order.
    var mark: UInt32 = 0
    /// Of control messages, so far and at most.
    var bytes = 0
    var most = 0
    var isBatch = false
}

/// A registered socket, and the flags of a send through it.
typealias SendingSocket = (file: UInt32, flags: UInt32)

/// Slots are preallocated. What finds none is dropped and counted, as the wire itself might have dropped it.
struct Outbound: ~Copyable {
    /// Most bytes of several messages together: what the narrowest path carries whole.
    static let sharedBytes: Int = PathSizes.usual[0] - WireFormat.ipBytes
    /// One heartbeat.
    private static var apartNanoseconds: UInt64 { 5_000_000 }

    private let pinned: Pinned = Pinned()
    private let ring: OpaquePointer
    private let firstFile: UInt32
    /// What follows a ``PathQuestion``.
    private let zeros: UnsafeMutableRawPointer
    private var controlSlots: SendSlots
    private(set) var lastControl: OpenDatagram = OpenDatagram()
    /// When control messages were last multicast in a datagram of their own.
    private var apartAt: UInt64 = 0
    private var batchSlots: SendSlots
    private var transmissions: Transmissions
    private var encryptedCopies: EncryptedCopies
    /// Tokens wait here from their last completion, or their refusal, until the engine takes them.
    private var sent: BoundedQueue<UInt32>

    init(ring: OpaquePointer, _ options: UDPNetworkOptions) {
        self.ring = ring
        firstFile = options.firstFile
        zeros = .allocate(byteCount: WireFormat.datagramBytesMaximum, alignment: 64)
        zeros.initializeMemory(as: UInt8.self, repeating: 0, count: WireFormat.datagramBytesMaximum)
        controlSlots = SendSlots(
            count: options.controlSends, vectors: 2, bytes: Framing.controlBytesMaximum, isV6: options.isV6)
        batchSlots = SendSlots(
            count: options.batchSends, vectors: 2 * FragmentPlan.segmentsMaximum + 1,
            bytes: Framing.runHeaderBytes, isV6: options.isV6)
        transmissions = Transmissions(capacity: options.batchQueue)
        // Each transmission with a copy has a send in flight, but for the oldest one that waits.
        encryptedCopies = EncryptedCopies(count: options.keys == nil ? 0 : options.batchSends + 1)
        sent = BoundedQueue(capacity: 4 * options.batchQueue + 1_024)
    }
    deinit { zeros.deallocate() }

    var freeBatchSlots: Int { batchSlots.freeCount }
    var isSendingBatches: Bool { batchSlots.freeCount < batchSlots.count }
    var sendsInFlight: Int { controlSlots.count - controlSlots.freeCount + batchSlots.count - batchSlots.freeCount }
    /// Of a batch that has left, or was dropped.
    mutating func takeToken() -> UInt32? { sent.pop() }

    // MARK: Control messages

    /// Sends one control message in a datagram of its own, and returns its slot. Zeros follow it where `datagramBytes` says that it shall be longer.
    ///
    /// - Parameter earlier: the slot of the same message to somebody else. An encrypted message is not copied: a member that gets it both
    ///   ways would refuse the second one, and could not tell that multicast arrives.
    mutating func send(
        _ kind: DatagramKind, _ body: UnsafeRawBufferPointer, for receivers: UInt16, to address: IPAddress,
        port: UInt16, through socket: SendingSocket, like earlier: Int?, datagramBytes: Int, framing: inout Framing,
        counters: inout TransportCounters
    ) -> Int? {
        guard let slot = controlSlots.take(to: address, port: port, note: 0) else {
            counters.controlSendsDropped &+= 1
            return nil
        }
        let bytes = controlSlots.bytes(slot)
        let count = framing.controlHeaderBytes + body.count
        let padding = max(0, datagramBytes - count)
        if let earlier, !framing.encrypts {
            bytes.copyMemory(from: controlSlots.bytes(earlier), byteCount: count)
        } else {
            framing.write(
                kind, body, for: receivers, to: bytes, padding: UnsafeRawBufferPointer(start: zeros, count: padding))
        }
        return submitControl(slot, count: count, padding: padding, through: socket, counters: &counters)
    }

    mutating func send(
        _ greeting: DueGreeting, to address: IPAddress, port: UInt16, through socket: SendingSocket,
        framing: inout Framing, counters: inout TransportCounters
    ) {
        // Each replayed greeting is answered. A flood of them must leave room for the protocol.
        guard 2 * controlSlots.freeCount > controlSlots.count,
            let slot = controlSlots.take(to: address, port: port, note: 0)
        else {
            counters.controlSendsDropped &+= 1
            return
        }
        counters.probesSent &+= 1
        let count = framing.write(greeting, to: controlSlots.bytes(slot))
        _ = submitControl(slot, count: count, padding: 0, through: socket, counters: &counters)
    }

    private mutating func submitControl(
        _ slot: Int, count: Int, padding: Int, through socket: SendingSocket, counters: inout TransportCounters
    ) -> Int? {
        controlSlots.append(slot, controlSlots.bytes(slot), count)
        if padding > 0 { controlSlots.append(slot, zeros, padding) }
        let token = TransportToken.make(.sendControl, slot, file: firstFile)
        guard trm_ring_sendmsg(ring, socket.file, controlSlots.header(slot), socket.flags, token) == 0 else {
            controlSlots.release(slot)
            counters.controlSendsDropped &+= 1
            return nil
        }
        counters.controlDatagramsSent &+= 1
        counters.controlBytesSent &+= UInt64(count + padding)
        return slot
    }
    mutating func finishControl(slot: Int) { controlSlots.release(slot) }

    /// The next control messages to the same members may join this datagram.
    mutating func keepOpen(_ datagram: OpenDatagram) { lastControl = datagram }
    mutating func noteMulticastApart(now: UInt64) { apartAt = now }

    /// Lets the control messages of this turn follow a batch that all members get in one datagram. Every 5 ms some have a datagram of their own all
    /// the same: by those, others tell that they hear this replica.
    mutating func openBehind(_ frameBytes: Int, slot: Int, segmentBytes: Int, now: UInt64) {
        guard now < apartAt + Self.apartNanoseconds else { return }
        lastControl = OpenDatagram(
            destinations: Transmission.multicastBit, mark: trm_ring_mark(ring),
            most: min(Self.sharedBytes, min(segmentBytes, Limits.batchBytesMaximum) - frameBytes), isBatch: true)
        lastControl.slots[Transmission.multicastBit.trailingZeroBitCount] = UInt16(slot)
    }

    /// Puts a message behind the one before, if that goes to the same members and the kernel has not taken it yet.
    mutating func join(
        _ kind: DatagramKind, _ body: UnsafeRawBufferPointer, _ destinations: UInt16, framing: inout Framing,
        counters: inout TransportCounters
    ) -> Bool {
        let (start, count) = (lastControl.bytes, framing.controlHeaderBytes + body.count)
        guard destinations != 0, lastControl.destinations == destinations,
            start + count <= lastControl.most, trm_ring_is_open(ring, lastControl.mark)
        else { return false }
        var rest = destinations
        var first: UnsafeMutableRawPointer?
        while rest != 0 {
            let destination = rest & (0 &- rest)
            let slot = Int(lastControl.slots[rest.trailingZeroBitCount])
            rest &= rest - 1
            let bytes = (lastControl.isBatch ? batchSlots.bytes(slot) : controlSlots.bytes(slot)) + start
            if let first, !framing.encrypts {
                bytes.copyMemory(from: first, byteCount: count)
            } else {
                framing.write(kind, body, for: destination == Transmission.multicastBit ? .max : destination, to: bytes)
            }
            first = bytes
            if lastControl.isBatch {
                batchSlots.extend(slot, bytes, count)
            } else {
                controlSlots.extend(slot, bytes, count)
            }
            counters.controlBytesSent &+= UInt64(count)
        }
        lastControl.bytes += count
        return true
    }

    // MARK: Whole frames

    mutating func begin(_ transmission: Transmission, framing: borrowing Framing, counters: inout TransportCounters) {
        // Repair sends others' batches, which may be larger than any of its own.
        precondition(transmission.frameBytes <= Limits.batchBytesMaximum)
        // A cluster of one, or a peer that is no member.
        guard transmission.destinations != 0 else { return sent.push(transmission.token) }
        guard !transmissions.begin(transmission, framing: framing) else { return }
        counters.batchSendsDropped &+= 1
        sent.push(transmission.token)
    }

    /// Where the oldest waiting frame goes next, and whether nothing of it has gone there yet. `nil`: none waits, or none can go now.
    mutating func nextDestination(framing: inout Framing) -> (bit: UInt16, isNew: Bool)? {
        guard let index = transmissions.waiting.first, batchSlots.freeCount > 0, prepare(index, &framing) else {
            return nil
        }
        let destinations = transmissions[index].destinations
        return (destinations & (0 &- destinations), transmissions[index].offset == 0)
    }

    /// Hands one datagram, or one run of fragments, of that frame to the kernel. `nil` if the ring is full.
    ///
    /// - Parameter address: `nil` for the one that the frame's earlier fragments went to.
    mutating func sendNext(to address: IPAddress?, port: UInt16, through socket: SendingSocket, framing: inout Framing)
        -> (slot: Int, bytes: Int, fragments: Int)?
    {
        guard let index = transmissions.waiting.first else { return nil }
        var transmission = transmissions[index]
        if let address { transmission.address = address }
        guard let slot = batchSlots.take(to: transmission.address, port: port, note: index) else { return nil }
        let (bytes, fragments) =
            if let encrypted = transmission.encrypted {
                encrypted.cut(offset: &transmission.offset) { batchSlots.append(slot, $0, $1) }
            } else {
                framing.cut(
                    transmission.batch, header: transmissions.header(index), payload: transmission.payload,
                    offset: &transmission.offset, fragmentHeaders: batchSlots.bytes(slot)
                ) { batchSlots.append(slot, $0, $1) }
            }
        guard submit(batchSlot: slot, through: socket, as: .sendBatch) else { return nil }
        transmission.inFlight += 1
        if transmission.isAtEnd {
            transmission.destinations &= transmission.destinations - 1
            transmission.offset = 0
        }
        transmissions[index] = transmission
        if transmission.destinations == 0 { _ = transmissions.waiting.pop() }
        return (slot, bytes, fragments)
    }

    /// Releases the slot if the ring is full.
    private mutating func submit(batchSlot slot: Int, through socket: SendingSocket, as kind: TransportToken.Kind)
        -> Bool
    {
        let token = TransportToken.make(kind, slot, file: socket.file)
        guard trm_ring_sendmsg(ring, socket.file, batchSlots.header(slot), socket.flags, token) != 0 else {
            return true
        }
        batchSlots.release(slot)
        return false
    }

    /// Encrypts a frame before its first send. False if that has to wait for a completion.
    private mutating func prepare(_ index: Int, _ framing: inout Framing) -> Bool {
        var transmission = transmissions[index]
        defer { transmissions[index] = transmission }
        if let encrypted = transmission.encrypted, encrypted.plan != framing.plan {
            // The socket cuts elsewhere now, so the frame begins again.
            guard transmission.inFlight == 0 else { return false }
            encryptedCopies.release(encrypted)
            (transmission.encrypted, transmission.offset) = (nil, 0)
        }
        guard transmission.encrypted == nil, transmission.offset == 0, framing.encrypts else { return true }
        guard let buffer = encryptedCopies.take() else { return false }
        transmission.encrypted = framing.encrypt(
            transmission.batch, header: transmissions.header(index), payload: transmission.payload,
            for: transmission.receivers, into: buffer)
        return true
    }

    /// Returns whether somebody waits for the end of this transmission.
    mutating func finishTransmission(slot: Int) -> Bool {
        let index = batchSlots.note(slot)
        batchSlots.release(slot)
        var transmission = transmissions[index]
        transmission.inFlight -= 1
        transmissions[index] = transmission
        guard transmission.inFlight == 0, transmission.destinations == 0 else { return false }
        if let encrypted = transmission.encrypted { encryptedCopies.release(encrypted) }
        sent.push(transmissions.end(index))
        return transmission.isAwaited
    }

    // MARK: Runs of numbered packets

    /// `nil` without encryption.
    mutating func encrypt(_ run: PacketRun, _ sends: PacketSends, framing: inout Framing) -> EncryptedFrame? {
        framing.encrypts ? framing.encrypt(run, headers: sends.scratch, into: encryptedCopies.take()!) : nil
    }

    /// Hands a run to the kernel. The caller knows that a slot is free. `nil` if the ring is full.
    mutating func send(
        _ run: PacketRun, _ encrypted: EncryptedFrame?, place: Int, of sends: PacketSends, to address: IPAddress,
        port: UInt16, through socket: SendingSocket, framing: inout Framing
    ) -> (slot: Int, bytes: Int)? {
        let slot = batchSlots.take(to: address, port: port, note: place)!
        if let encrypted { batchSlots.append(slot, encrypted.bytes.baseAddress!, encrypted.bytes.count) }
        let bytes =
            encrypted?.bytes.count
            ?? framing.cut(run, headers: batchSlots.bytes(slot)) { batchSlots.append(slot, $0, $1) }
        guard !submit(batchSlot: slot, through: socket, as: .sendRun) else { return (slot, bytes) }
        sends.endSend(at: place, &encryptedCopies)
        return nil
    }

    mutating func finishRun(slot: Int, of sends: PacketSends) {
        sends.endSend(at: batchSlots.note(slot), &encryptedCopies)
        batchSlots.release(slot)
    }
}
