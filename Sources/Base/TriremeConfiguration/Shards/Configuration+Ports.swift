// The ports at which the hosts of a cluster with shards reach each other, and those that new hosts and shards get.

extension Configuration {
    /// The UDP port for a host's gossip. Each shard leaves 15 of its 32 ports free, and hosts on one machine need one each.
    package func gossipPort(ofHost id: Int) -> UInt16? {
        UInt16(exactly: Int(group.port) + 17 + id % 15 + Shard.groupStride * (id / 15 % 8))
    }

    /// The TCP port at which other hosts reach a member of a shard.
    ///
    /// Without a `clientPort` it has the number of the member's UDP port, or 10,000 more where the file uses that number on its machine.
    ///
    /// - Parameter own: the shard's configuration.
    package func linkPort(of member: Member, in own: Configuration) -> UInt16 {
        if let port = member.shardPort { return port }
        let usual = Int(own.group.port) + 2 + member.id
        let isTaken = members.contains { host in
            let firsts = [host.respPort, host.clientPort].compactMap { $0.map(Int.init) }
            return host.address == member.address
                && (firsts.contains { ($0..<$0 + 256).contains(usual) }
                    || host.adminAddress.flatMap(HostPort.init)?.port == UInt16(usual))
        }
        return UInt16(truncatingIfNeeded: isTaken ? usual + 10_000 : usual)
    }

    /// HOST:PORT of a shard's members, for other hosts.
    package func linkAddresses(ofShard id: Int) -> [String] {
        guard let own = try? ofShard(id) else { return [] }
        return own.members.filter { $0.role != .witness }.map { IPAddress.join($0.address, linkPort(of: $0, in: own)) }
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

    /// Whether another host on the same machine, or this host's own `clientPort`, needs the TCP port.
    package func needsElsewhere(port: Int, ofHost id: Int) -> Bool {
        members.contains { host in
            guard host.address == member(id)?.address else { return false }
            let used = shards.filter { $0.seat(of: host.id) != nil }.flatMap {
                host.tcpPorts(atOffset: $0.portOffset ?? $0.id).dropFirst(host.id == id ? 1 : 0)
            }
            return
                (used
                + [host.clientPort, host.adminAddress.flatMap(HostPort.init)?.port].compactMap { $0.map(Int.init) })
                .contains(port)
        }
    }

    private func tcpPorts(of host: Member) -> [Int] {
        // A host keeps its respPort also without the shard that had it.
        let kept = shards.contains { $0.portOffset ?? $0.id == 0 } ? nil : host.respPort
        return [kept, host.clientPort, host.adminAddress.flatMap(HostPort.init)?.port].compactMap { $0.map(Int.init) }
            + shards.flatMap { host.tcpPorts(atOffset: $0.portOffset ?? $0.id) }
    }
}

extension Configuration.Member {
    fileprivate func tcpPorts(atOffset offset: Int) -> [Int] {
        [respPort.map { Int($0) + offset }, clientPort.map { Int($0) + 1 + offset }].compactMap(\.self)
    }
}
