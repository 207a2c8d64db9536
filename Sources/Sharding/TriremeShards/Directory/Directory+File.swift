// Between the directory and a host's cluster file: the directory has the hosts and the shards, and the file all settings. Pure.

extension Directory {
    /// What a host runs with.
    ///
    /// - Parameter started: the shards that have run on this host. The directory may not know one that a file has added.
    package func applied(to file: Configuration, at host: Int, started: Set<Int> = []) throws(TriremeError)
        -> Configuration
    {
        guard !hasRemoved(host: host) else {
            throw TriremeError(
                .invalidConfiguration,
                "host \(host) was removed from the cluster: run trireme host add for this machine, and start it with an empty directory"
            )
        }
        // A file that has moved this host is not stale, even with addresses that the hosts once had.
        let isCurrent = layout.member(host).map { $0.address != file.member(host)?.address } == true
        var moved = self
        let entries = layout.members.map { entry(of: $0, in: file, isOwn: $0.id == host, isCurrent: isCurrent) }
        for entry in entries { moved.move(entry.id, to: entry.address) }
        let layout = moved.layout
        var result = file
        result.members = entries.filter { layout.member($0.id) != nil }
        result.shards = layout.shards.map { known in file.shard(known.id).map { merged(known, $0) } ?? known }
        result.removedShards = layout.removedShards
        let added = file.shards.filter { $0.id >= layout.nextShardID }
        if added.contains(where: { started.contains($0.id) }) { result.shards += added }
        let needed = Set(result.shards.flatMap(\.members).map(\.host) + [host]).subtracting(result.members.map(\.id))
        result.members = (result.members + file.members.filter { needed.contains($0.id) }).sorted { $0.id < $1.id }
        // The hosts that these settings name may have left.
        if case .site(let site) = result.sequencer, !result.members.contains(where: { $0.site == site }) {
            result.sequencer = .anywhere
        }
        if result.rangesFollowSeconds != nil, (try? result.validate()) == nil { result.rangesFollowSeconds = nil }
        try result.validate()
        return result
    }

    /// An address that the directory has never had is the operator's edit. So hosts that all get new addresses find each other.
    private func entry(of known: Configuration.Member, in file: Configuration, isOwn: Bool, isCurrent: Bool)
        -> Configuration.Member
    {
        guard let written = file.member(known.id) else { return known }
        guard !isOwn else { return written }
        guard isCurrent || records.hosts[known.id]?.formerAddresses.contains(written.address) != true else {
            return known
        }
        var entry = known
        entry.bindAddress = written.bindAddress
        // An earlier release drops them from the versions that it stores.
        if known.clientAddresses.isEmpty { entry.clientAddresses = written.clientAddresses }
        (entry.address, entry.formerAddress) = (written.address, written.formerAddress ?? known.formerAddress)
        return entry
    }

    private func merged(_ known: Configuration.Shard, _ written: Configuration.Shard) -> Configuration.Shard {
        guard isSame(known, written) else { return known }
        var shard = written.epoch > known.epoch ? written : known
        (shard.disk, shard.rounds, shard.interface) = (written.disk, written.rounds, written.interface)
        (shard.sequencer, shard.portOffset) = (written.sequencer, known.portOffset)
        for (place, seat) in shard.members.enumerated() {
            guard let own = written.seat(of: seat.host), own.id == seat.id,
                written.epoch == shard.epoch || own.logDevice != nil
            else { continue }
            (shard.members[place].logDevice, shard.members[place].address) = (
                own.logDevice, own.address ?? seat.address
            )
        }
        return shard
    }

    /// False where a file has other ranges, or has added another shard with that number.
    private func isSame(_ known: Configuration.Shard, _ written: Configuration.Shard) -> Bool {
        KeyRanges(spans: known.ranges) == KeyRanges(spans: written.ranges)
            && (!known.ranges.isEmpty || known.epoch + written.epoch > 2
                || known.members.map(\.host) == written.members.map(\.host))
    }

    /// Why a file describes another cluster than the directory does; `nil` where it is merely older or newer.
    package func contradiction(in file: Configuration) -> String? {
        for written in file.shards {
            guard let known = layout.shard(written.id), !isSame(known, written) else { continue }
            return
                "the cluster file has another shard \(known.id) than the cluster, whose shard was founded with the ranges "
                + "\(KeyRanges(spans: known.ranges).brief) and is on \(Configuration.list("host", known.members.map(\.host))): "
                + "take the file that trireme member file prints"
        }
        return nil
    }

    /// Takes the hosts and shards that a file has added. Its shards are founded only on the operator's word at each of their hosts ◆.
    package mutating func takeAdditions(of file: Configuration) {
        layout.members += file.members.filter { $0.id >= records.nextHost }
        noteNewHosts()
        let added: [Configuration.Shard] = file.shards.filter { $0.id >= layout.nextShardID && $0.ranges.isEmpty }
        layout.shards += added
        for shard in added { hold(shard.id, at: heldVersions.values.min()) }
    }

    /// What the files of all hosts must agree on before they found a directory. One line for each host and shard.
    package static func essence(of file: Configuration) -> [String] {
        file.members.map { "host \($0.id) at \($0.address)" }
            + file.shards.map { shard in
                "shard \(shard.id) of epoch \(shard.epoch) on \(Configuration.list("host", shard.members.map(\.host))) with the ranges \(KeyRanges(spans: shard.ranges))"
            }
    }
}
