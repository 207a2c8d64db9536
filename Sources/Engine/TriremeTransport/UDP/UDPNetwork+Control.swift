// Control messages on their way out. Those of one turn to the same members share a datagram, since each one costs its receivers a turn.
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

extension UDPNetwork {
    /// Most bytes of several messages together: what the narrowest path carries whole.
    static let sharedBytes = PathSizes.usual[0] - WireFormat.ipBytes

    mutating func sendControl(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer, to destinations: UInt16) {
        precondition(body.count <= Limits.controlBodyBytes)
        if kind.rawValue >= DatagramKind.status.rawValue {
            packetSends?.addressed.bits |= destinations & Transmission.multicastBit == 0 ? destinations : others
        }
        guard !join(kind, body, destinations) else { return }
        var next = OpenDatagram(
            destinations: destinations, bytes: framing.controlHeaderBytes + body.count,
            most: min(Self.sharedBytes, plan.segmentBytes))
        var rest = destinations
        var first: Int?
        while rest != 0 {
            let bit = rest.trailingZeroBitCount
            rest &= rest - 1
            let byMulticast = 1 << UInt16(bit) == Transmission.multicastBit
            let address =
                byMulticast
                ? options.multicastAddress.advanced(by: 16 + options.origin.me.index) : addresses.next(for: bit)
            let port = byMulticast ? options.port + 1 : options.port + 2 + UInt16(bit)
            guard let slot = sendControl(kind, body, address: address, port: port, like: first) else {
                next.destinations = 0
                continue
            }
            counters.copiesSent &+= copies(of: 1 << UInt16(bit))
            next.slots[bit] = UInt16(slot)
            if first == nil { next.mark = trm_ring_mark(ring) }
            first = slot
        }
        lastControl = next
        if destinations == Transmission.multicastBit { apartAt = now }
    }

    /// Lets the control messages of this turn follow a batch that all members get in one datagram. Every 5 ms some have a datagram of their own all
    /// the same: by those, others tell that they hear this replica.
    mutating func openBehind(_ frameBytes: Int, slot: Int) {
        guard probes.apart == 0, now < apartAt + Self.apartNanoseconds else { return }
        lastControl = OpenDatagram(
            destinations: Transmission.multicastBit, mark: trm_ring_mark(ring),
            most: min(Self.sharedBytes, min(plan.segmentBytes, Limits.batchBytesMaximum) - frameBytes), isBatch: true)
        lastControl.slots[Transmission.multicastBit.trailingZeroBitCount] = UInt16(slot)
    }
    /// One heartbeat.
    private static var apartNanoseconds: UInt64 { 5_000_000 }

    /// Puts a message behind the one before, if that goes to the same members and the kernel has not taken it yet. All members have to
    /// know how to read that.
    mutating func join(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer, _ destinations: UInt16) -> Bool {
        let (start, count) = (lastControl.bytes, framing.controlHeaderBytes + body.count)
        guard destinations != 0, lastControl.destinations == destinations,
            start + count <= lastControl.most, probes.singly == 0, trm_ring_is_open(ring, lastControl.mark)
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

    /// Sends one control message in a datagram of its own, and returns its slot. Zeros follow it where `datagramBytes` says that it shall be longer.
    ///
    /// - Parameter earlier: the slot of the same message to somebody else. An encrypted message is not copied: a member that gets it both
    ///   ways would refuse the second one, and could not tell that multicast arrives.
    @discardableResult
    mutating func sendControl(
        _ kind: DatagramKind, _ body: UnsafeRawBufferPointer, address: IPAddress, port: UInt16,
        like earlier: Int? = nil,
        datagramBytes: Int = 0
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
                kind, body, for: peer(at: port).map { 1 << UInt16($0) } ?? .max, to: bytes,
                padding: UnsafeRawBufferPointer(start: zeros, count: padding))
        }
        return issueControl(slot, count: count, padding: padding, port: port)
    }

    mutating func send(_ greeting: DueGreeting, to address: IPAddress) {
        let port = options.port + 2 + UInt16(greeting.member.rawValue)
        // Each replayed greeting is answered. A flood of them must leave room for the protocol.
        guard 2 * controlSlots.freeCount > controlSlots.count,
            let slot = controlSlots.take(to: address, port: port, note: 0)
        else {
            counters.controlSendsDropped &+= 1
            return
        }
        counters.probesSent &+= 1
        _ = issueControl(slot, count: framing.write(greeting, to: controlSlots.bytes(slot)), padding: 0, port: port)
    }

    /// The two ports below the members' own belong to the multicast groups.
    private func peer(at port: UInt16) -> Int? { port < options.port + 2 ? nil : Int(port - options.port - 2) }

    private mutating func issueControl(_ slot: Int, count: Int, padding: Int, port: UInt16) -> Int? {
        controlSlots.append(slot, controlSlots.bytes(slot), count)
        if padding > 0 { controlSlots.append(slot, zeros, padding) }
        let (file, flags) =
            if let peer = peer(at: port), let file = peerSockets.file(to: peer, .control) {
                (file, PeerSockets.flags)
            } else {
                (options.firstFile + UInt32(Sockets.Role.unicast.rawValue), UInt32(0))
            }
        let token = TransportToken.make(.sendControl, slot, file: options.firstFile)
        guard trm_ring_sendmsg(ring, file, controlSlots.header(slot), flags, token) == 0 else {
            controlSlots.release(slot)
            counters.controlSendsDropped &+= 1
            return nil
        }
        counters.controlDatagramsSent &+= 1
        counters.controlBytesSent &+= UInt64(count + padding)
        return slot
    }
}
