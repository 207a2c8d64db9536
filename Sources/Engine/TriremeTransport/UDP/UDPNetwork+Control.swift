// Control messages on their way out. Those of one turn to the same members share a datagram, since each one costs its receivers a turn.
import CTrireme
import TriremeCore

extension UDPNetwork {

    mutating func sendControl(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer, to destinations: UInt16) {
        precondition(body.count <= Limits.controlBodyBytes)
        if kind.rawValue >= DatagramKind.status.rawValue {
            packetSends?.addressed.bits |= destinations & Transmission.multicastBit == 0 ? destinations : others
        }
        guard !join(kind, body, destinations) else { return }
        var next = OpenDatagram(
            destinations: destinations, bytes: framing.controlHeaderBytes + body.count,
            most: min(Outbound.sharedBytes, plan.segmentBytes))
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
        outbound.keepOpen(next)
        if destinations == Transmission.multicastBit { outbound.noteMulticastApart(now: now) }
    }

    /// All members have to know how to read a shared datagram.
    mutating func openBehind(_ frameBytes: Int, slot: Int) {
        if probes.apart == 0 { outbound.openBehind(frameBytes, slot: slot, segmentBytes: plan.segmentBytes, now: now) }
    }
    mutating func join(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer, _ destinations: UInt16) -> Bool {
        probes.singly == 0 && outbound.join(kind, body, destinations, framing: &framing, counters: &counters)
    }

    /// Sends one control message in a datagram of its own, and returns its slot.
    @discardableResult
    mutating func sendControl(
        _ kind: DatagramKind, _ body: UnsafeRawBufferPointer, address: IPAddress, port: UInt16,
        like earlier: Int? = nil,
        datagramBytes: Int = 0
    ) -> Int? {
        // The two ports below the members' own belong to the multicast groups.
        let peer: Int? = port < options.port + 2 ? nil : Int(port - options.port - 2)
        return outbound.send(
            kind, body, for: peer.map { 1 << UInt16($0) } ?? .max, to: address, port: port,
            through: controlSocket(to: peer), like: earlier, datagramBytes: datagramBytes, framing: &framing,
            counters: &counters)
    }

    mutating func send(_ greeting: DueGreeting, to address: IPAddress) {
        let peer: Int = greeting.member.index
        outbound.send(
            greeting, to: address, port: options.port + 2 + UInt16(peer), through: controlSocket(to: peer),
            framing: &framing, counters: &counters)
    }

    private func controlSocket(to peer: Int?) -> SendingSocket {
        if let peer, let file = peerSockets.file(to: peer, .control) { return (file, PeerSockets.flags) }
        return (options.firstFile + UInt32(Sockets.Role.unicast.rawValue), 0)
    }
}
