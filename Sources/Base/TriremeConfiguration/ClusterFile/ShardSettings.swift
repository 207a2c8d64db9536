// The list `shards` of a cluster file. Ranges, quorums and the short form of members are no flat settings, so they are read here.

struct ShardSettings {
    private struct Nested {
        var ranges: [ClosedRange<Int>]
        var memberCount: Int
        var quorums: SettingsTree?
        var foundingQuorums: SettingsTree?
    }
    private var nested: [Nested] = []

    /// Takes out of the file what ClusterSchema cannot check, and writes each shard's members in the long form.
    init(takingFrom top: inout [String: SettingsTree]) throws(TriremeError) {
        if case .some(.none) = top["shards"] { top["shards"] = nil }
        guard let tree = top["shards"] else { return }
        guard case .array(var shards) = tree, (1...Configuration.Shard.ids.count).contains(shards.count) else {
            throw Self.invalid(
                "shards must be a list of 1 to \(Configuration.Shard.ids.count) objects such as \(Self.example): correct it, or take it out"
            )
        }
        for place in shards.indices {
            guard case .object(var shard) = shards[place] else {
                throw Self.invalid(
                    "shards.\(place) is \(shards[place].kind); it must be an object such as \(Self.example)")
            }
            let members = try Self.longForm(shard["members"], "shards.\(place).members")
            shard["members"] = members.isEmpty ? nil : .array(members)
            let ranges = try Self.ranges(shard.removeValue(forKey: "ranges"), "shards.\(place).ranges")
            let (quorums, foundingQuorums) = ClusterFile.takeNestedQuorums(from: &shard)
            nested.append(
                Nested(ranges: ranges, memberCount: members.count, quorums: quorums, foundingQuorums: foundingQuorums))
            shards[place] = .object(shard)
        }
        top["shards"] = .array(shards)
    }

    /// - Parameter file: the flat settings, which ClusterSchema has checked.
    func shards(_ file: ClusterSettings) throws(TriremeError) -> [Configuration.Shard] {
        try nested.indices.map { (place) throws(TriremeError) in
            try shard(file.scoped(to: "shards.\(place)"), nested[place], name: "shards.\(place)")
        }
    }

    private func shard(_ file: ClusterSettings, _ nested: Nested, name: String) throws(TriremeError)
        -> Configuration.Shard
    {
        guard let id = file.int("id") else { throw Self.invalid("\(name).id is missing; it must be a whole number") }
        guard nested.memberCount > 0 else {
            throw Self.invalid(
                "\(name).members is missing or empty; the ids of its hosts are needed, such as [0, 1, 2]")
        }
        var shard = Configuration.Shard(id: id, hosts: [], ranges: nested.ranges)
        for place in 0..<nested.memberCount {
            let member = file.scoped(to: "members.\(place)")
            guard let host = member.int("host") else {
                throw Self.invalid("\(name).members.\(place).host is missing; it must be the id of one of the members")
            }
            var seat = Configuration.Shard.Seat(host: host, id: member.int("id") ?? place)
            seat.role = try member.choice("role", default: MemberRole.voter)
            (seat.address, seat.logDevice) = (member.string("address"), member.string("logDevice"))
            shard.members.append(seat)
        }
        (shard.disk, shard.interface, shard.epoch) = (
            file.int("disk"), file.string("interface"), file.int("epoch") ?? 1
        )
        shard.portOffset = file.int("portOffset")
        shard.sequencer = file.string("sequencer").map(Configuration.Sequencer.init(word:))
        if file.string("ordering") != nil {
            shard.rounds = try file.choice("ordering", default: Configuration.Rounds.classic)
        }
        do throws(TriremeError) {
            (shard.quorums, shard.founded) = try ClusterFile.quorumsAndFounding(
                file, nested: (nested.quorums, nested.foundingQuorums),
                acceptors: shard.members.filter { $0.role != .learner }.map(\.id))
        } catch {
            throw error.about("shard \(id)")
        }
        return shard
    }

    private static func longForm(_ tree: SettingsTree?, _ name: String) throws(TriremeError) -> [SettingsTree] {
        guard let tree else { return [] }
        let needed = "the ids of its hosts are needed, such as [0, 1, 2]"
        guard case .array(let items) = tree else { throw invalid("\(name) is \(tree.kind); \(needed)") }
        return try items.map { (item) throws(TriremeError) in
            switch item {
            case .int: .object(["host": item])
            case .object: item
            default: throw invalid("\(name) has \(item.kind); \(needed)")
            }
        }
    }

    private static func ranges(_ tree: SettingsTree?, _ name: String) throws(TriremeError) -> [ClosedRange<Int>] {
        guard let tree else { return [] }
        let refusal = invalid(
            "\(name) must be [first, last] in rising order, such as [0, 8191], or a list of such pairs")
        guard case .array(let items) = tree else { throw refusal }
        return try (tree.isFlatSetting && !items.isEmpty ? [tree] : items).map { (pair) throws(TriremeError) in
            guard case .array(let ends) = pair, ends.count == 2, case .int(let first) = ends[0],
                case .int(let last) = ends[1], first <= last
            else { throw refusal }
            return first...last
        }
    }

    private static var example: String { "{\"id\": 0, \"members\": [0, 1, 2], \"ranges\": [0, 16383]}" }
    private static func invalid(_ message: String) -> TriremeError { TriremeError(.invalidConfiguration, message) }
}
