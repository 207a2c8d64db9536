// Checks a change of hosts or shards, and writes it into the directory as work for the hosts. Pure.

package struct ChangePlanner: Sendable {
    /// The host that was asked. A new one gets ports and disks like its own.
    private let model: Int
    private let silent: Set<Int>
    /// How many ranges each shard owns, as far as that host knows.
    private let owned: [Int: Int]
    private let movesRanges: Bool
    /// The addresses of the hosts' names, and of the one that is being added.
    private let numbers: [String: String]

    package init(model: Int, silent: Set<Int>, owned: [Int: Int], movesRanges: Bool, numbers: [String: String] = [:]) {
        self.numbers = numbers
        (self.model, self.silent, self.owned, self.movesRanges) = (model, silent, owned, movesRanges)
    }

    package func plan(_ change: ClusterChange, in directory: inout Directory) throws(TriremeError) -> ClusterChange.Plan
    {
        switch change.kind {
        case .addHost(let address, let id, let site): try addHost(at: address, id: id, site: site, &directory)
        case .addShard(let hosts, let id, let site): try addShard(on: hosts, id: id, site: site, &directory)
        case .removeShard(let id): try removeShard(id, &directory)
        case .keepShard(let id): try keepShard(id, &directory)
        case .drainHost(let id, let leaves): try drain(id, leaves: leaves, &directory)
        case .keepHost(let id): try keepHost(id, &directory)
        case .giveUpShards(let ids): try giveUp(ids, directory)
        case .cancelMove(let name): cancelMove(name, &directory)
        }
    }

    private func cancelMove(_ name: String, _ directory: inout Directory) -> ClusterChange.Plan {
        let target = directory.records.moves.first { $0.name == name }?.target
        directory.records.moves.removeAll { $0.name == name }
        return ClusterChange.Plan(
            id: target ?? -1, steps: ["The move stops. The ranges that have moved stay where they are."])
    }

    // MARK: Hosts

    private func addHost(at address: String, id wanted: Int?, site: String?, _ directory: inout Directory)
        throws(TriremeError) -> ClusterChange.Plan
    {
        let (layout, isLoopback) = (directory.layout, IPAddress.isLoopback(address))
        func number(_ text: String) -> String { numbers[text] ?? IPAddress(text)?.description ?? text }
        let there = layout.members.filter { number($0.address) == number(address) }
        // The hosts of a local cluster share their address, so only one that has not started makes a request a repetition.
        let same = there.first { host in
            wanted.map { $0 == host.id }
                ?? (!["127.0.0.1", "::1"].contains(address) || directory.records.hosts[host.id]?.incarnation == nil)
        }
        if let same { return holding(same.id, "Host \(same.id) is at \(same.address) already") }
        let ports = Set(there.map { layout.gossipPort(ofHost: $0.id) })
        let id =
            wanted ?? (directory.records.nextHost...).prefix(128).first {
                !ports.contains(layout.gossipPort(ofHost: $0))
            } ?? -1
        guard id >= directory.records.nextHost, !ports.contains(layout.gossipPort(ofHost: id)) else {
            throw invalid(
                "host \(id) exists, has existed, or would share a port: name a number from \(directory.records.nextHost) on, or none"
            )
        }
        let own = layout.member(model) ?? layout.members[0]
        guard
            IPAddress(address) == nil || IPAddress(own.address) == nil
                || isLoopback == IPAddress.isLoopback(own.address)
        else {
            throw invalid(
                "host \(own.id) is at \(own.address), and a loopback address reaches only loopback addresses: name another one"
            )
        }
        directory.layout.members.append(Configuration.Member(id: id, address: address, site: site))
        try directory.layout.validate()
        let admin = HostName.isNeeded(address) ? numbers[address].flatMap { own.adminAddress(at: $0) { $0 } } : nil
        directory.layout.equip(at: layout.members.count, like: own, adminAddress: admin)
        directory.noteNewHosts()
        return ClusterChange.Plan(id: id, steps: ["Host \(id) at \(address) joins the cluster, without a shard."])
    }

    private func drain(_ id: Int, leaves: Bool, _ directory: inout Directory) throws(TriremeError) -> ClusterChange.Plan
    {
        guard !directory.hasRemoved(host: id) else { return holding(id, "Host \(id) was removed already") }
        let stage = try host(id, in: directory).stage
        directory.records.hosts[id]?.stage = leaves || stage == .leaving ? .leaving : .draining
        guard directory.records.hosts.values.contains(where: { $0.stage == .active && $0.incarnation != nil }) else {
            throw invalid("host \(id) is the last one that runs: add another one with trireme host add first")
        }
        // Those that have not arrived yet need another place, if theirs is drained or dead.
        for (place, work) in directory.records.replacements.enumerated() {
            let isPossible = obstacle(at: work.arriving, directory) == nil
            if work.isCancelled, work.leaving == id, isPossible, !replaces(id, in: work.shard, directory) {
                directory.records.replacements[place].isCancelled = false
            }
            guard !work.isCancelled, !isPossible, work.arriving == id || work.leaving == id else { continue }
            directory.records.replacements[place].isCancelled = true
            let arriving = try successor(of: work.leaving, as: work.role, in: work.shard, directory)
            directory.records.replacements.append(
                .init(shard: work.shard, leaving: work.leaving, arriving: arriving, role: work.role))
        }
        for shard in directory.layout.shards where directory.records.removals[shard.id]?.isCancelled != false {
            guard let seat = shard.seat(of: id),
                !replaces(id, in: shard.id, directory)
            else { continue }
            guard seat.role == .learner || (try? directory.layout.ofShard(shard.id))?.hasMajorities == true else {
                throw invalid(
                    "the quorums of shard \(shard.id) are not majorities, so only you can choose the next ones: replace its member \(seat.id) with trireme member add, role and remove first"
                )
            }
            let arriving = try successor(of: id, as: seat.role.rawValue, in: shard.id, directory)
            directory.records.replacements.append(
                .init(shard: shard.id, leaving: id, arriving: arriving, role: seat.role.rawValue))
        }
        let steps = directory.records.replacements.filter { $0.losing == id }.map {
            $0.isCancelled
                ? "Shard \($0.shard) deletes its new replica on host \(id)."
                : "Shard \($0.shard) gets a replica on host \($0.arriving), and then deletes the one on host \(id)."
        }
        let isLeaving = directory.records.hosts[id]?.stage == .leaving
        return ClusterChange.Plan(
            id: id,
            steps: steps + [isLeaving ? "Host \(id) leaves the cluster for good." : "Host \(id) gets no new replicas."])
    }

    private func replaces(_ host: Int, in shard: Int, _ directory: Directory) -> Bool {
        directory.records.replacements.contains { $0.shard == shard && $0.losing == host }
    }

    private func successor(of leaving: Int, as role: String, in shard: Int, _ directory: Directory) throws(TriremeError)
        -> Int
    {
        let taken =
            (directory.layout.shard(shard)?.members.map(\.host) ?? [])
            + directory.records.replacements.filter { $0.shard == shard }.map(\.arriving)
        let (site, disk) = (directory.layout.member(leaving)?.site, directory.layout.shard(shard)?.disk ?? 0)
        let free = emptiest(in: directory, forWitness: role == MemberRole.witness.rawValue).filter {
            !taken.contains($0.id) && disk < max(1, $0.disks.count)
        }
        let staying = taken.filter { $0 != leaving }.compactMap(directory.layout.member)
        guard let chosen = free.first(where: { $0.site == site }) ?? Self.farthest(of: free, from: staying) else {
            throw invalid(
                "no running host is left to take the replica of shard \(shard) from host \(leaving): add one with trireme host add, and start it"
            )
        }
        return chosen.id
    }

    /// The first host of a site that has the fewest of the others.
    private static func farthest(of free: [Configuration.Member], from others: [Configuration.Member]) -> Configuration
        .Member?
    {
        free.min { a, b in others.count { $0.site == a.site } < others.count { $0.site == b.site } }
    }

    /// - Parameter site: of the sequencer, which needs a member there.
    private func spread(_ count: Int, around site: String?, in directory: Directory) -> [Int] {
        let free = emptiest(in: directory)
        var chosen = Array(free.filter { site != nil && $0.site == site }.prefix(1))
        while chosen.count < count, let next = Self.farthest(of: free.filter { !chosen.contains($0) }, from: chosen) {
            chosen.append(next)
        }
        return chosen.map(\.id).sorted()
    }

    private func siteWarnings(for hosts: [Int], in layout: Configuration) -> [String] {
        let sites = hosts.compactMap { layout.member($0)?.site }
        guard Set(layout.members.map(\.site)).count > 1, hosts.count > 2,
            let site = sites.first(where: { site in 2 * sites.count { $0 == site } >= hosts.count })
        else { return [] }
        return ["It has no quorum without the site \(site.printable). Hosts in more sites would avoid that."]
    }

    /// The hosts that can take a replica now, those with the fewest first. One that is only a witness may be a small machine.
    private func emptiest(in directory: Directory, forWitness: Bool = false) -> [Configuration.Member] {
        let roles = Dictionary(grouping: directory.layout.shards.flatMap(\.members), by: \.host)
        func fits(_ host: Int) -> Bool { forWitness || roles[host]?.contains { $0.role != .witness } != false }
        let seats =
            directory.layout.shards.flatMap(\.members).map(\.host)
            + directory.records.replacements.map(\.arriving)
        let counts = Dictionary(seats.map { ($0, 1) }, uniquingKeysWith: +)
        return directory.layout.members.filter {
            fits($0.id) && obstacle(at: $0.id, directory) == nil && counts[$0.id] ?? 0 < Configuration.Shard.mostOnHost
        }
        .sorted { (counts[$0.id] ?? 0, $0.id) < (counts[$1.id] ?? 0, $1.id) }
    }
    private func obstacle(at id: Int, _ directory: Directory) -> String? {
        guard directory.records.hosts[id]?.stage == .active else {
            return "is drained: run trireme host drain \(id) --cancel"
        }
        guard directory.records.hosts[id]?.incarnation != nil else { return "has not started: start it" }
        return silent.contains(id) ? "does not answer: bring it back" : nil
    }

    private func keepHost(_ id: Int, _ directory: inout Directory) throws(TriremeError) -> ClusterChange.Plan {
        guard try host(id, in: directory).stage != .active else { return holding(id, "Host \(id) is not drained") }
        directory.records.hosts[id]?.stage = .active
        for (place, work) in directory.records.replacements.enumerated() where work.leaving == id {
            directory.records.replacements[place].isCancelled = true
        }
        return ClusterChange.Plan(
            id: id, steps: ["Host \(id) keeps the replicas that it still has, and may get new ones."])
    }

    private func host(_ id: Int, in directory: Directory) throws(TriremeError) -> Directory.Host {
        guard let host = directory.records.hosts[id] else {
            throw invalid(
                "\(directory.hasRemoved(host: id) ? "host \(id) was removed" : "there is no host \(id)"); the hosts are \(directory.layout.memberIDs)"
            )
        }
        return host
    }

    // MARK: Shards

    private func addShard(on named: [Int]?, id wanted: Int?, site: String?, _ directory: inout Directory)
        throws(TriremeError)
        -> ClusterChange.Plan
    {
        let (layout, id) = (directory.layout, directory.layout.nextShardID)
        if let same = layout.shard(wanted ?? id - 1), same.ranges.isEmpty,
            named.map({ Set($0) == Set(same.members.map(\.host)) }) != false,
            wanted != nil || owned[same.id] ?? 0 == 0 && directory.records.removals[same.id] == nil
        {
            let hint = wanted == nil ? " and has no ranges yet (--id \(id) adds another one)" : ""
            return holding(
                same.id, "Shard \(same.id) is on \(Configuration.list("host", same.members.map(\.host))) already\(hint)"
            )
        }
        guard wanted ?? id == id else {
            throw invalid("the next shard has the number \(id), and none is used twice: name that one, or none")
        }
        guard directory.heldVersions.isEmpty else {
            throw invalid(
                "upgrades are held in \(Configuration.list("shard", directory.heldVersions.keys.sorted())), and a new shard would begin with the new program's types: "
                    + "run trireme upgrade release first")
        }
        let copies = layout.shards[0].members.count { $0.role == .voter }
        let hosts = named ?? spread(copies, around: site, in: directory)
        guard named != nil || hosts.count == copies else {
            throw invalid(
                "shard \(layout.shards[0].id) has \(copies) voters, and only \(hosts.count) hosts can take a replica now: add or start hosts, or name some"
            )
        }
        var founders: [Directory.Incarnation] = []
        for founder in hosts {
            let incarnation = try host(founder, in: directory).incarnation
            if let obstacle = obstacle(at: founder, directory) {
                throw invalid("host \(founder) \(obstacle), or name other hosts")
            }
            founders.append(.init(host: founder, number: incarnation ?? 0))
        }
        var shard = Configuration.Shard(id: id, hosts: hosts, ranges: [])
        shard.sequencer = site.map { .site($0) }
        shard.portOffset = layout.freePortOffset(from: id).flatMap { $0 == id ? nil : $0 }
        directory.layout.shards.append(shard)
        directory.records.founders[id] = founders
        return ClusterChange.Plan(
            id: id,
            steps: ["Shard \(id) is founded on \(Configuration.list("host", hosts)), without ranges."]
                + siteWarnings(for: hosts, in: layout))
    }

    private func removeShard(_ id: Int, _ directory: inout Directory) throws(TriremeError) -> ClusterChange.Plan {
        guard !directory.layout.removedShards.contains(where: { $0.id == id }) else {
            return holding(id, "Shard \(id) was removed already")
        }
        let shard = try shard(id, in: directory)
        let heirs = directory.layout.shards.map(\.id).filter {
            $0 != id && directory.records.removals[$0]?.isCancelled != false
        }
        guard !heirs.isEmpty else {
            throw invalid("shard \(id) is the last one, and the keys need one: add another one first")
        }
        guard movesRanges || shard.ranges.isEmpty else {
            throw invalid(
                "shard \(id) has ranges, and those of this service cannot move: make it a MovableService with one partition"
            )
        }
        if directory.records.removals[id]?.isCancelled != false {
            directory.records.removals[id] = .init(since: directory.version + 1, isCancelled: false)
        }
        directory.records.moves.removeAll { $0.target == id }
        let count = owned[id] ?? 0
        let moving =
            count == 0 ? [] : ["The \(count) ranges of shard \(id) move to \(Configuration.list("shard", heirs))."]
        return ClusterChange.Plan(
            id: id,
            steps: moving + [
                "Shard \(id) ends for good, with its feeds, and is deleted on \(Configuration.list("host", shard.members.map(\.host)))."
            ])
    }

    /// It only checks, since ``LostShards`` has to ask the other shards first.
    private func giveUp(_ ids: [Int], _ directory: Directory) throws(TriremeError) -> ClusterChange.Plan {
        guard let first = ids.first else { throw invalid("the list of lost shards is empty: name one at least") }
        var (rest, steps) = (directory, [String]())
        for id in Set(ids).sorted() { steps += try removeShard(id, &rest).steps.suffix(1) }
        return ClusterChange.Plan(id: first, steps: steps)
    }

    /// A shard that a backup has caught in its removal is fenced without one, so this always tells the shard.
    private func keepShard(_ id: Int, _ directory: inout Directory) throws(TriremeError) -> ClusterChange.Plan {
        _ = try shard(id, in: directory)
        if directory.records.removals[id]?.isCancelled != true {
            directory.records.removals[id] = .init(since: directory.version + 1, isCancelled: true)
        }
        return ClusterChange.Plan(id: id, steps: ["Shard \(id) stays, and takes ranges."])
    }

    private func shard(_ id: Int, in directory: Directory) throws(TriremeError) -> Configuration.Shard {
        guard let shard = directory.layout.shard(id) else {
            throw invalid(directory.layout.absence(ofShard: id, at: model))
        }
        return shard
    }

    private func holding(_ id: Int, _ reason: String) -> ClusterChange.Plan {
        ClusterChange.Plan(id: id, steps: ["\(reason), so nothing has to change."])
    }
    private func invalid(_ message: String) -> TriremeError { TriremeError(.invalidArgument, message) }
}
