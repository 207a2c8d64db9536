// What a cluster knows of its own hosts, shards and running changes (PROTOCOL §22). Replicated state, and pure.

package struct Directory: Sendable, Equatable {
    package typealias Incarnation = Keeper
    package struct Host: Sendable, Equatable {
        package enum Stage: Sendable { case active, draining, leaving }

        /// `nil` until the host has started.
        package var incarnation: UInt64?
        package var stage: Stage = .active
        /// A cluster file with one of these is stale.
        var formerAddresses: [String] = []
    }
    /// One member of a shard gives way to one on another host.
    package struct Replacement: Sendable, Equatable {
        package let shard: Int
        package var leaving: Int
        package let arriving: Int
        /// The raw value of the new member's role.
        let role: String
        /// The shard may have got further than the directory knows. So its host undoes the replacement, or finds it finished ◆.
        package var isCancelled: Bool = false

        /// The host that has no member of the shard in the end.
        package var losing: Int { isCancelled ? arriving : leaving }
    }
    package struct Removal: Sendable, Equatable {
        /// The version that has decided it.
        let since: UInt64
        /// The shard still has to be told.
        package let isCancelled: Bool
    }
    package struct Move: Sendable, Equatable {
        let id: UInt64
        package var ranges: KeyRanges
        package let target: Int
        /// The host that has begun it. While that one is dead, a host of the target goes on.
        let runner: Int

        /// For operators.
        var name: String { "move-" + String(id >> 32, radix: 16) }
        var summary: String { "the ranges \(ranges.brief) are moving to shard \(target)" }
    }
    /// All but the layout. Files and messages have it, so only add fields, as docs/coding/changes.md says.
    package struct Records: Sendable, Equatable, Evolving {
        /// The low 32 bits count the changes. The others rise with a recovery, and name its host.
        package var version: UInt64 = 0
        /// Those that decide the next version ◆.
        package var keepers: [Incarnation] = []
        package var hosts: [Int: Host] = [:]
        /// No number is used twice.
        var nextHost: Int = 0
        /// The addresses of the hosts that were removed last. One that returns is told.
        var departed: [Int: String] = [:]
        /// By shard: those that may still format it.
        package var founders: [Int: [Incarnation]] = [:]
        package var replacements: [Replacement] = []
        package var removals: [Int: Removal] = [:]
        package var moves: [Move] = []
        /// `nil` until the cluster uses registers. From then on an earlier release cannot read the directory, so it cannot drop this ◆.
        package var registers: RegisterKeepers? {
            didSet { if registers != oldValue { hasOwnRegisterEpochs = true } }
        }
        /// Release 0.7.0 takes the directory's version for the registers' epoch. This field keeps it from reading any other epoch.
        private var hasOwnRegisterEpochs: Bool?

        package static var edits: [TypeEdit] { [.added("registers"), .added("hasOwnRegisterEpochs")] }
    }

    /// Only its hosts and shards count.
    package var layout: Configuration
    package var records: Records = Records()
    /// By shard: the version of the service beyond which the operator lets no upgrade come into force.
    package private(set) var heldVersions: [Int: UInt16] = [:]

    /// The directory before its first version.
    package init(of file: Configuration) {
        layout = Configuration(clusterID: file.clusterID, members: file.members, interface: "any")
        (layout.shards, layout.removedShards, layout.allowSingleCopy) = (file.shards, file.removedShards, true)
        // Each host checks the shards with its own settings, too.
        layout.group.port = 1
        noteNewHosts()
    }

    /// A layout that was read back may say the same in other words.
    package static func == (a: Directory, b: Directory) -> Bool {
        a.records == b.records && a.heldVersions == b.heldVersions
            && (a.layout == b.layout || a.representation.layout == b.representation.layout)
    }

    package var version: UInt64 { records.version }
    /// What an operator sees of the version.
    package var changeCount: Int { Int(version & 0xFFFF_FFFF) }
    package func hasRemoved(host: Int) -> Bool { records.departed[host] != nil }
    package func shards(of host: Int) -> [Int] { layout.shards.filter { $0.seat(of: host) != nil }.map(\.id) }
    var isBusy: Bool {
        !records.founders.isEmpty || !records.replacements.isEmpty || !records.removals.isEmpty
            || !records.moves.isEmpty
    }

    // MARK: Changes that hosts make by themselves

    mutating func noteNewHosts() {
        for host in layout.members where records.hosts[host.id] == nil { records.hosts[host.id] = Host() }
        records.nextHost = max(records.nextHost, (layout.members.last?.id ?? -1) + 1)
    }

    /// Each host has the last word on its own address, ports and disks.
    package mutating func enrol(_ entry: Configuration.Member, incarnation: UInt64) {
        move(entry.id, to: entry.address)
        guard let place = layout.members.firstIndex(where: { $0.id == entry.id }) else { return }
        let former = exchange(&layout.members[place], with: entry).address
        records.hosts[entry.id]?.incarnation = incarnation
        guard former != entry.address, let known = records.hosts[entry.id]?.formerAddresses else { return }
        records.hosts[entry.id]?.formerAddresses = (known + [former]).suffix(8)
        for shard in layout.shards.indices {
            for seat in layout.shards[shard].members.indices where layout.shards[shard].members[seat].host == entry.id {
                if layout.shards[shard].members[seat].address == entry.address {
                    layout.shards[shard].members[seat].address = nil
                }
            }
        }
    }

    /// `member replace` names only an address, so a host was listed for it. The operator may start the former host there instead.
    mutating func move(_ host: Int, to address: String) {
        guard layout.member(host).map({ $0.address != address }) == true, !["127.0.0.1", "::1"].contains(address),
            let unused = layout.members.first(where: {
                $0.address == address && records.hosts[$0.id]?.incarnation == nil
            }),
            shards(of: unused.id).allSatisfy({ layout.shard($0)?.seat(of: host) == nil })
        else { return }
        for (place, shard) in layout.shards.enumerated() {
            if let seat = shard.members.firstIndex(where: { $0.host == unused.id }) {
                layout.shards[place].members[seat].host = host
            }
        }
        layout.members.removeAll { $0.id == unused.id }
        records.hosts[unused.id] = nil
    }

    /// - Parameter version: `nil` ends the hold.
    package mutating func hold(_ shard: Int, at version: UInt16?) {
        guard layout.shard(shard) != nil else { return }
        heldVersions[shard] = version.map { min($0, heldVersions[shard] ?? .max) }
    }

    mutating func add(_ move: Move) {
        guard !records.moves.contains(where: { $0.id == move.id }) else { return }
        // The later move wins.
        for place in records.moves.indices {
            records.moves[place].ranges = records.moves[place].ranges.subtracting(move.ranges)
        }
        records.moves.append(move)
    }

    mutating func remove(_ shard: RemovedShard) {
        layout.shards.removeAll { $0.id == shard.id }
        layout.removedShards.append(shard)
        heldVersions[shard.id] = nil
    }

    /// Drops the work that is done, and chooses the keepers. Every change ends with this.
    package mutating func tidy(_ choice: KeeperChoice) {
        let (layout, former) = (layout, records.keepers)
        records.replacements.removeAll { layout.shard($0.shard) == nil || layout.member($0.arriving) == nil }
        while let place = records.replacements.firstIndex(where: { work in
            layout.shard(work.shard).map { $0.seat(of: work.leaving) == nil && $0.seat(of: work.arriving) != nil }
                == true
        }) {
            let done = records.replacements.remove(at: place)
            // One that was to take its place now replaces its new member.
            for (other, work) in records.replacements.enumerated()
            where (work.shard, work.leaving) == (done.shard, done.leaving) {
                records.replacements[other].leaving = done.arriving
            }
        }
        records.moves.removeAll { $0.ranges.isEmpty || layout.shard($0.target) == nil }
        records.removals = records.removals.filter { layout.shard($0.key) != nil }
        for (shard, founders) in records.founders {
            let left = founders.filter { layout.shard(shard)?.seat(of: $0.host) != nil }
            records.founders[shard] = left.isEmpty ? nil : left
        }
        records.keepers = choice.keepers(of: self)
        if let next = choice.nextRegisterKeepers(of: self) { records.registers?.beginSweep(to: next) }
        // A host that leaves is not needed to find out what its last version was, and has handed its registers over ◆.
        let keepers = Set((former + records.keepers).map(\.host))
        for host in layout.members
        where records.hosts[host.id]?.stage == .leaving && !keepers.contains(host.id) && shards(of: host.id).isEmpty
            && !records.replacements.contains(where: { $0.arriving == host.id })
            && records.registers?.needs(host: host.id) != true
        {
            self.layout.members.removeAll { $0.id == host.id }
            (records.hosts[host.id], records.departed[host.id]) = (nil, host.address)
        }
    }
}

extension Directory: WireRepresentable {
    package struct Representation {
        /// As a cluster file, which keeps its meaning while `Configuration` changes.
        let layout: String
        let records: Records
    }

    /// Releases before 0.4.0 refuse the setting `clientAddresses`, and skip a comment.
    private static let clientsMark: String = "\n// clientAddresses "
    /// The way back to an earlier release is the point of a hold, so that release has to read it. These comments come first, since it takes
    /// all that follows the others for addresses.
    private static let holdMark: String = "\n// heldVersion "

    package var representation: Representation {
        var plain: Configuration = layout
        var comments: String = heldVersions.sorted { $0.key < $1.key }.map { "\(Self.holdMark)\($0) \($1)" }.joined()
        // Only that host's own file needs these, and earlier releases refuse them.
        plain.feeds = Configuration.Feeds()
        for place in plain.members.indices { plain.members[place].bindAddress = nil }
        for (place, host) in layout.members.enumerated() where !host.clientAddresses.isEmpty {
            plain.members[place].clientAddresses = []
            comments += "\(Self.clientsMark)\(host.id) \(host.clientAddresses.joined(separator: " "))"
        }
        return Representation(layout: ClusterFileText.json(plain).line + comments, records: records)
    }
    package init?(representation: Representation) {
        guard var layout = try? ClusterFile.parse(representation.layout.utf8) else { return nil }
        for comment in representation.layout.split(separator: Self.clientsMark).dropFirst() {
            let words = comment.split(separator: " ").map(String.init)
            guard let place = layout.members.firstIndex(where: { "\($0.id)" == words.first }) else { return nil }
            layout.members[place].clientAddresses = Array(words.dropFirst())
        }
        (self.layout, records) = (layout, representation.records)
        for comment in representation.layout.split(separator: Self.holdMark).dropFirst() {
            let numbers: [UInt16] = comment.prefix { $0 != "\n" }.split(separator: " ").compactMap { UInt16($0) }
            guard numbers.count == 2 else { return nil }
            heldVersions[Int(numbers[0])] = numbers[1]
        }
    }
}
