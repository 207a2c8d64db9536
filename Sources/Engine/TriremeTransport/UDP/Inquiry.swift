// Questions to the other members before a replica runs: a plain socket on its unicast port, used by a thread that may wait.
import CTrireme
import Glibc
import TriremeCore

public struct Inquiry: ~Copyable {
    private var options: UDPNetworkOptions
    private let descriptor: Int32
    private var framing: Framing
    /// Empty: nothing that is asked for here comes as a batch.
    private var free = BufferStack(capacity: 0)
    private let memory: UnsafeMutableRawPointer

    /// The port is free again when this value ends.
    public init(_ options: UDPNetworkOptions) throws(TransportError) {
        try options.validate()
        var socket = Sockets.sendOptions(options, interface: try Sockets.find(interface: options.interface))
        socket.bind_port = Self.port(of: options.origin.me, options)
        descriptor = try Sockets.open(socket, groups: [])
        self.options = options
        framing = options.makeFraming(
            plan: FragmentPlan(mtuBytes: FragmentPlan.mtuBytesMinimum, segmentationOffload: false))
        memory = .allocate(byteCount: WireFormat.datagramBytesMaximum, alignment: 16)
    }
    deinit {
        close(descriptor)
        memory.deallocate()
    }

    /// Round trips from the first question to its answer: with a key, greetings come first.
    public var roundTrips: UInt64 { options.keys == nil ? 1 : 2 }

    private static func port(of member: ReplicaID, _ options: UDPNetworkOptions) -> UInt16 {
        options.port + 2 + UInt16(member.rawValue)
    }

    /// Sends a control message to every other member. It may be lost.
    public func ask(_ kind: DatagramKind, _ fill: (inout WireWriter) -> Void) {
        let body = UnsafeMutableRawBufferPointer(
            start: memory + framing.controlHeaderBytes, count: Limits.controlBodyBytes)
        var writer = WireWriter(body)
        fill(&writer)
        framing.write(kind, writer.bytes, for: .max, to: memory)
        for member in options.members where member.id != options.origin.me {
            send(framing.controlHeaderBytes + writer.count, to: member.id)
        }
    }

    /// - Parameter address: nil for those that the member is known to have.
    private func send(_ count: Int, to member: ReplicaID, at address: IPAddress? = nil) {
        let known = [framing.addresses[member], framing.addresses.formerAddress(of: member)]
        for address in (address == nil ? known : [address]).compactMap(\.self) {
            var target = sockaddr_in6()
            _ = trm_place_write(&target, address.shim, Self.port(of: member, options), options.isV6)
            withUnsafeBytes(of: &target) {
                _ = sendto(
                    descriptor, memory, count, 0, $0.baseAddress!.assumingMemoryBound(to: sockaddr.self),
                    socklen_t($0.count))
            }
        }
    }

    /// Waits for one datagram, and shows the control messages of members in it.
    public mutating func listen(milliseconds: Int32, _ take: (DatagramKind, ReplicaID, UnsafeRawBufferPointer) -> Void)
    {
        while let due = framing.encryption?.greetingDue(now: trm_monotonic_nanoseconds()) {
            send(framing.write(due, to: memory), to: due.member)
        }
        var waiting = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        guard poll(&waiting, 1, milliseconds) > 0 else { return }
        var source = sockaddr_in6()
        var length = socklen_t(MemoryLayout<sockaddr_in6>.size)
        let count = withUnsafeMutableBytes(of: &source) {
            recvfrom(
                descriptor, memory, WireFormat.datagramBytesMaximum, 0,
                $0.baseAddress!.assumingMemoryBound(to: sockaddr.self), &length)
        }
        let address = IPAddress(trm_place_read(&source))
        var counters = TransportCounters()
        var offset = 0
        while offset < count {
            let rest = UnsafeMutableRawBufferPointer(start: memory + offset, count: count - offset)
            let (message, bytes) = framing.receive(rest, from: address, free: &free, counters: &counters)
            switch message {
            case .unknownSender(let sender, _):
                // A member that has moved sends to this machine once it knows of the replacement. It is asked there, too.
                for place in options.members.indices where options.members[place].id == sender {
                    options.members[place].formerAddress = address
                }
                framing.addresses = options.addresses
                return
            case .control(let kind, let member, let body): take(kind, member, body)
            // A greeting ends its datagram, so the memory is free.
            case .greeting(let answer?): send(framing.write(answer, to: memory), to: answer.member, at: address)
            case .batch, .fragment, .greeting, .refused: break
            }
            offset += bytes
        }
    }
}
