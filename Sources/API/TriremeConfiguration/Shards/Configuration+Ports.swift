// The ports at which the hosts of a cluster with shards reach each other, and those that new hosts and shards get.

extension Configuration {
    /// The UDP port for a host's gossip. Each shard leaves 15 of its 32 ports free, and hosts on one machine need one each.
    package func gossipPort(ofHost id: Int) -> UInt16? {
        UInt16(exactly: Int(group.port) + 17 + id % 15 + Shard.groupStride * (id / 15 % 8))
    }

    /// In a shard's configuration: the TCP port at which other hosts reach a member. Without a `clientPort` it has the number of the member's
    /// UDP port.
    package func linkPort(of member: Member) -> UInt16 {
        member.shardPort ?? group.port &+ 2 &+ UInt16(truncatingIfNeeded: member.id)
    }

    /// HOST:PORT of a shard's members, for other hosts.
    package func linkAddresses(ofShard id: Int) -> [String] {
        guard let own = try? ofShard(id) else { return [] }
        return own.members.filter { $0.role != .witness }.map { "\($0.address):\(own.linkPort(of: $0))" }
    }

    /// Whether the host could run every shard without a TCP port that a host on its machine could need, too.
    package func hasOwnPorts(_ host: Member) -> Bool {
        let own = tcpPorts(of: host)
        let others = members.filter { $0.id != host.id && $0.address == host.address }.flatMap(tcpPorts)
        return Set(own).count == own.count && Set(own).isDisjoint(with: others) && own.allSatisfy { $0 <= 65_535 }
    }

    /// The least ``Shard/portOffset`` with which every host could run a new shard.
    package func freePortOffset(from first: Int) -> Int? {
        let taken = Dictionary(grouping: members, by: \.address).mapValues { Set($0.flatMap(tcpPorts)) }
        return (first..<first + 4_096).first { offset in
            members.allSatisfy { host in
                host.tcpPorts(atOffset: offset).allSatisfy { $0 <= 65_535 && taken[host.address]?.contains($0) != true }
            }
        }
    }

    private func tcpPorts(of host: Member) -> [Int] {
        [host.clientPort, host.adminAddress.flatMap(HostPort.init)?.port].compactMap { $0.map(Int.init) }
            + shards.flatMap { host.tcpPorts(atOffset: $0.portOffset ?? $0.id) }
    }
}

extension Configuration.Member {
    fileprivate func tcpPorts(atOffset offset: Int) -> [Int] {
        [respPort.map { Int($0) + offset }, clientPort.map { Int($0) + 1 + offset }].compactMap(\.self)
    }
}
