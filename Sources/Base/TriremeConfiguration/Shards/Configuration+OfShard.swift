// Between the configuration of a cluster with shards and the ordinary configurations under which its shards run.

extension Configuration {
    /// The hosts' addresses at which a remote client learns where a shard is, as many as a client takes.
    package var guideAddresses: [String] {
        Array(members.compactMap { host in host.clientPort.map { IPAddress.join(host.address, $0) } }.prefix(256))
    }

    /// The shard with this number.
    public func shard(_ id: Int) -> Shard? { shards.first { $0.id == id } }

    /// The configuration of one shard as a cluster of its own: its ID, its ports, and its members by their numbers within it.
    ///
    /// - Throws: `invalidArgument` for a number that no shard has, `invalidConfiguration` for an unknown host or a port out of range.
    public func ofShard(_ id: Int) throws(TriremeError) -> Configuration {
        guard let shard = shard(id) else {
            let known = shards.isEmpty ? "the cluster has no shards" : "the shards are \(Self.words(shards.map(\.id)))"
            throw TriremeError(.invalidArgument, "there is no shard \(id); \(known)")
        }
        var own = self
        (own.shards, own.share, own.clusterID) = ([], HostShare(shard: id), shard.clusterID(in: clusterID))
        own.members = try shard.members.map { (seat) throws(TriremeError) in try member(seat, of: shard) }
        (own.quorums, own.founded, own.epoch) = (shard.quorums, shard.founded, shard.epoch)
        (own.rangesFollowSeconds, own.removedShards) = (nil, [])
        (own.rounds, own.interface) = (shard.rounds ?? rounds, shard.interface ?? interface)
        if case .site(let site) = sequencer, !own.members.contains(where: { $0.site == site }) {
            own.sequencer = .anywhere
        }
        own.sequencer = shard.sequencer ?? own.sequencer
        let offset = id &* Shard.groupStride
        own.group.port = try Self.port(group.port, plus: offset, "group.port", of: id)
        // The group then tells the family, also to a shard whose own members all have names.
        if let address = group.firstAddress(v6: prefersV6) { own.group.address = "\(address.advanced(by: offset))" }
        return own
    }

    private func member(_ seat: Shard.Seat, of owner: Shard) throws(TriremeError) -> Member {
        let (shard, offset) = (owner.id, owner.portOffset ?? owner.id)
        guard let host = member(seat.host) else {
            throw TriremeError(
                .invalidConfiguration,
                "shards: shard \(shard) has the member \(seat.host), and the list of members has \(memberIDs): add that host, or correct the number"
            )
        }
        var member = Member(
            id: seat.id, address: seat.address ?? host.address,
            formerAddress: seat.address == nil ? host.formerAddress : nil, site: host.site)
        (member.role, member.logDevice) = (seat.role, seat.logDevice)
        member.bindAddress = host.bindAddress
        member.clientAddresses = host.clientAddresses
        member.pollsLogDevice = host.pollsLogDevice && seat.logDevice != nil
        if let port = host.respPort {
            member.respPort = try Self.port(port, plus: offset, "respPort of member \(host.id)", of: shard)
        }
        if let port = host.clientPort {
            member.shardPort = try Self.port(port, plus: 1 &+ offset, "clientPort of member \(host.id)", of: shard)
        }
        return member
    }

    private static func port(_ first: UInt16, plus offset: Int, _ name: String, of shard: Int) throws(TriremeError)
        -> UInt16
    {
        guard let port = UInt16(exactly: Int(first) &+ offset) else {
            throw TriremeError(
                .invalidConfiguration,
                "\(name) is \(first), and shard \(shard) needs the port \(offset) above it, which is beyond 65535: choose a lower one"
            )
        }
        return port
    }

    /// Which shard owns each key. A cluster without shards counts as shard 0 with all keys.
    ///
    /// - Throws: `invalidConfiguration` where ``validate()`` would refuse the shards.
    public var shardMap: ShardMap {
        get throws(TriremeError) {
            let whole = ShardMap.Entry(id: 0, cluster: clusterID, ranges: [0...KeyRange.count - 1], addresses: [])
            let entries = try shards.map { (shard) throws(TriremeError) in
                let members = try shard.members.map { (seat) throws(TriremeError) in try member(seat, of: shard) }
                return ShardMap.Entry(
                    id: shard.id, cluster: shard.clusterID(in: clusterID), ranges: shard.ranges,
                    addresses: members.compactMap(\.shardAddress))
            }
            return try ShardMap(
                cluster: clusterID, founding: entries.isEmpty ? [whole] : entries, removed: removedShards)
        }
    }

    /// Writes the members and quorums that a shard has in force into its entry. A member at an address that no host has becomes a new host.
    ///
    /// - Parameter hostOf: the host of a member, where the caller knows it. Hosts on one machine cannot be told apart by their address.
    package mutating func adopt(_ inForce: Configuration, asShard id: Int, hostOf: (Member) -> Int? = { _ in nil }) {
        guard let place = shards.firstIndex(where: { $0.id == id }) else { return }
        let former = shards[place].members
        var seats: [Shard.Seat] = []
        for member in inForce.members {
            let kept = former.first { seat in
                seat.id == member.id && (seat.address ?? self.member(seat.host)?.address) == member.address
            }
            let taken = Set((former + seats).map(\.host))
            let atAddress = members.filter { $0.address == member.address }.map(\.id)
            let isShared = atAddress.count > 1 || IPAddress.isLoopback(member.address)
            let found = atAddress.first { !taken.contains($0) } ?? (isShared ? nil : atAddress.first)
            let host = hostOf(member) ?? kept?.host ?? found ?? (members.last?.id ?? -1) + 1
            if self.member(host) == nil {
                let after = members.firstIndex { $0.id > host } ?? members.count
                members.insert(Member(id: host, address: member.address, site: member.site), at: after)
            }
            var seat = Shard.Seat(host: host, id: member.id)
            (seat.role, seat.logDevice) = (member.role, member.logDevice)
            seat.address = self.member(host)?.address == member.address ? nil : member.address
            seats.append(seat)
        }
        shards[place].members = seats
        (shards[place].quorums, shards[place].founded) = (inForce.quorums, inForce.founded)
        shards[place].epoch = inForce.epoch
    }
}

extension Configuration.Member {
    /// In a shard's configuration: HOST:PORT at which this member serves the shard's remote clients.
    package var shardAddress: String? {
        role == .witness ? nil : shardPort.map { IPAddress.join(advertisedAddresses[0], $0) }
    }
}
