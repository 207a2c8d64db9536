// What others on the same segment send to all: valid datagrams in members' names, from addresses that are not theirs.
import TriremeCore
import TriremeTransport

extension Wire {
    /// The addresses of a cluster's members, in a network of its own.
    static func addresses(members: Int, network: UInt32) -> MemberAddresses {
        var addresses = MemberAddresses()
        for member in 0..<members {
            addresses.set(IPAddress(v4: 10 << 24 | network << 8).advanced(by: member + 1), of: ReplicaID(member))
        }
        return addresses
    }

    /// A datagram to all reaches the hosts of another cluster in the same multicast group, too; one that a copy of a member sends to
    /// another member reaches that one.
    func overhear(_ datagram: Datagram, from source: IPAddress, to: ReplicaID? = nil, at time: UInt64) {
        guard !isDeaf, datagram.from.index < members else { return }
        let index = pool.take(
            datagram.kind, from: datagram.from, batch: datagram.batch,
            copying: UnsafeRawBufferPointer(start: datagram.bytes, count: datagram.length))
        if datagram.kind != .fragment { framings.writeHeader(of: pool[index]) }
        for member in 0..<members where member != datagram.from.index && (to == nil || to?.index == member) {
            counts.strange += 1
            guard believesStrangers || addresses.accepts(source, from: datagram.from, at: ReplicaID(member)) else {
                counts.refused[Refusal.address.rawValue] += 1
                continue
            }
            pool.hold(index)
            queue.schedule(
                WorldEvent(
                    .delivery, at: time + random.tailed(conditions.delayNanoseconds), replica: member, index: index))
        }
        pool.release(index)
    }
}
