// What the operator's commands say about a cluster file with shards, and how a changed shard gets into it. Pure.

extension Configuration {
    /// Why a host does not answer for a shard.
    package func absence(ofShard id: Int, at host: Int) -> String {
        guard let shard = shard(id) else {
            return "there is no shard \(id); the cluster has \(Self.list("shard", shards.map(\.id)))"
        }
        return
            "host \(host) does not run shard \(id), which is on \(Self.list("host", shard.members.map(\.host))): ask there"
    }

    /// The ranges with which a shard was founded.
    package func rangeWords(ofShard id: Int) -> String {
        ShardMap.Entry(id: id, cluster: clusterID, ranges: shard(id)?.ranges ?? [], addresses: []).rangeWords
    }

    /// A shard's configuration in which each member has its host's admin address.
    package func withAdminAddresses(_ own: Configuration, ofShard id: Int) -> Configuration {
        var own = own
        for place in own.members.indices {
            let seat = shard(id)?.members.first { $0.id == own.members[place].id }
            own.members[place].adminAddress = seat.flatMap { member($0.host)?.adminAddress }
        }
        return own
    }

    /// Takes a shard's members and quorums from another file of the same cluster.
    package mutating func update(shard id: Int, from other: Configuration, model: Int) throws(TriremeError) {
        update(shard: id, to: other.withAdminAddresses(try other.ofShard(id), ofShard: id), model: model)
    }

    /// Writes a shard's members and quorums into this file.
    ///
    /// - Parameter model: a host whose ports and disks a new host gets, since the cluster does not record them.
    package mutating func update(shard id: Int, to inForce: Configuration, model: Int) {
        let known = members
        adopt(inForce, asShard: id) { member in
            // Hosts on one machine differ in their admin addresses.
            known.first {
                member.adminAddress != nil && $0.adminAddress == member.adminAddress && $0.address == member.address
            }?.id
        }
        guard let model = member(model) else { return }
        for place in members.indices where !known.contains(where: { $0.id == members[place].id }) {
            let seat = shard(id)?.seat(of: members[place].id)
            equip(at: place, like: model, adminAddress: seat.flatMap { inForce.member($0.id)?.adminAddress })
        }
    }

    /// Gives a new host ports and disks like those of another one.
    ///
    /// Keep it out of TriremeConfiguration: optimized in that module by Swift 6.3, it gives out ports that `hasOwnPorts` refuses.
    package mutating func equip(at place: Int, like model: Member, adminAddress: String?) {
        let bare = members[place]
        let isShared = members.count { $0.address == bare.address } > 1
        members[place].disks = model.disks.map {
            isShared || IPAddress.isLoopback(bare.address) ? "\($0)-\(bare.id)" : $0
        }
        let withoutPorts = members[place]
        // On a shared machine it takes the first ports that the file leaves free.
        for step in 0..<(isShared ? 1_024 : Shard.mostOnHost) {
            let offset = step * ((shards.last?.id ?? 0) + 2)
            func moved(_ port: UInt16?) -> UInt16? { port.flatMap { UInt16(exactly: Int($0) + offset) } }
            (members[place].respPort, members[place].clientPort) = (moved(model.respPort), moved(model.clientPort))
            members[place].adminAddress = adminAddress ?? model.adminAddress(at: bare.address, port: moved)
            if !isShared || hasOwnPorts(members[place]), (try? validate()) != nil { return }
        }
        members[place] = withoutPorts
    }
}

extension Configuration.Member {
    /// Its admin address as another machine would name it; `nil` where it listens for its own machine only.
    package var reachableAdminAddress: String? {
        guard let admin = adminAddress.flatMap(HostPort.init) else { return nil }
        guard !admin.address.isAny else { return IPAddress.join(address, admin.port) }
        return !admin.address.isLoopback || IPAddress.isLoopback(address) ? "\(admin)" : nil
    }

    /// An admin address like this member's for another machine. It listens everywhere, or for its own machine only, where this one does.
    package func adminAddress(at machine: String, port: (UInt16) -> UInt16?) -> String? {
        guard let admin = adminAddress.flatMap(HostPort.init), let port = port(admin.port),
            let address = IPAddress(machine)
        else { return nil }
        let keepsHost = admin.address.isAny || (admin.address.isLoopback && !address.isLoopback)
        return "\(HostPort(address: keepsHost ? admin.address : address, port: port))"
    }
}

extension ShardMap.Entry {
    /// One word, such as "0-99,200-299". It ends with "…" where there are many.
    package var rangeWords: String {
        let spans = ranges.map { "\($0.lowerBound)-\($0.upperBound)" }
        return spans.isEmpty ? "none" : (spans.count > 8 ? spans.prefix(8) + ["…"] : spans[...]).joined(separator: ",")
    }
}
