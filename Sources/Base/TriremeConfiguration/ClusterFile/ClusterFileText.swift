// A configuration as the cluster file that `--config` reads.

package enum ClusterFileText {
    /// The file that an operator has written, for a command that prints it with a change. It has every setting.
    package static func whole(_ configuration: Configuration) -> JSON {
        var all: [JSON.Member] = lasting(configuration)
        if case .pinned(let reactor, let execution) = configuration.placement {
            all.append(.init(name: "pinnedCPUs", value: .array(([reactor] + execution).map(JSON.integer))))
        }
        if configuration.acceptsLossyRestore { all.append(.init(name: "acceptsLossyRestore", value: .bool(true))) }
        if let slot = configuration.acceptsReplayThroughSlot {
            all.append(.init(name: "acceptsReplayThroughSlot", value: .integer(slot)))
        }
        if configuration.skipsLostCommands { all.append(.init(name: "skipsLostCommands", value: .bool(true))) }
        return .object(all)
    }

    /// Leaves out a member's CPUs and its consent to a loss. Those must not pass to other members, or to a later start.
    package static func json(_ configuration: Configuration) -> JSON { .object(lasting(configuration)) }

    /// The file that a replica sends to another process. It leaves out an embedded service's `feeds`, which that service sets in code.
    /// A program of 0.8.0 would refuse a file with that setting.
    package static func sent(_ configuration: Configuration, isEmbedded: Bool) -> JSON {
        .object(lasting(configuration).filter { $0.name != "feeds" || !isEmbedded })
    }

    private static func lasting(_ configuration: Configuration) -> [JSON.Member] {
        var members: [JSON] = []
        for member in configuration.members {
            var parts = [
                JSON.Member(name: "id", value: .integer(member.id)),
                JSON.Member(name: "address", value: .string(member.address)),
            ]
            if member.role != .voter { parts.append(JSON.Member(name: "role", value: .string(member.role.rawValue))) }
            if let port = member.respPort { parts.append(JSON.Member(name: "respPort", value: .integer(Int(port)))) }
            if let former = member.formerAddress {
                parts.append(JSON.Member(name: "formerAddress", value: .string(former)))
            }
            for (name, address) in [
                ("adminAddress", member.adminAddress), ("benchAddress", member.benchAddress), ("site", member.site),
                ("logDevice", member.logDevice), ("publicKey", member.publicKey), ("bindAddress", member.bindAddress),
            ] {
                if let address { parts.append(JSON.Member(name: name, value: .string(address))) }
            }
            if member.pollsLogDevice { parts.append(JSON.Member(name: "pollLogDevice", value: .bool(true))) }
            if let port = member.clientPort {
                parts.append(JSON.Member(name: "clientPort", value: .integer(Int(port))))
            }
            for (name, list) in [("disks", member.disks), ("clientAddresses", member.clientAddresses)]
            where !list.isEmpty {
                parts.append(JSON.Member(name: name, value: .array(list.map(JSON.string))))
            }
            members.append(.object(parts))
        }
        var all: [JSON.Member] = [
            .init(name: "clusterID", value: .string("\(configuration.clusterID)")),
            .init(name: "members", value: .array(members)),
            .init(name: "interface", value: .string(configuration.interface)),
            .init(name: "group", value: json(configuration.group)),
            .init(name: "durability", value: .string(configuration.durability.rawValue)),
            .init(
                name: "log",
                value: .members([
                    "segmentMebibytes": .integer(configuration.segmentMebibytes),
                    "segments": .integer(configuration.segments),
                ])),
            .init(name: "batchBytes", value: .integer(configuration.batchBytes)),
            .init(name: "sealAfterMicroseconds", value: .integer(configuration.sealAfterMicroseconds)),
            .init(name: "refuseAfterMilliseconds", value: .integer(configuration.refuseAfterMilliseconds)),
            .init(name: "catchUpPercent", value: .integer(configuration.catchUpPercent)),
        ]
        if configuration.interface.isEmpty { all.removeAll { $0.name == "interface" } }
        if configuration.way != .multicast {
            all.append(.init(name: "dissemination", value: .string(configuration.way.rawValue)))
        }
        if configuration.compression != .off {
            all.append(.init(name: "compression", value: .string(configuration.compression.rawValue)))
        }
        if configuration.maximumCommandBytes != Configuration.defaultMaximumCommandBytes {
            all.append(.init(name: "maximumCommandBytes", value: .integer(configuration.maximumCommandBytes)))
        }
        all += memoryLimits(configuration)
        if configuration.dscp != 0 { all.append(.init(name: "dscp", value: .integer(configuration.dscp))) }
        if let mtu = configuration.mtu { all.append(.init(name: "mtu", value: .integer(mtu))) }
        if configuration.io != .automatic {
            all.append(.init(name: "io", value: .string(configuration.io.rawValue)))
        }
        if configuration.rounds != .classic {
            all.append(.init(name: "ordering", value: .string(configuration.rounds.rawValue)))
        }
        if configuration.sequencer != .anywhere {
            all.append(.init(name: "sequencer", value: .string(configuration.sequencer.word)))
        }
        if configuration.timeouts != Configuration.Timeouts() {
            all.append(.init(name: "timeouts", value: json(configuration.timeouts)))
        }
        if configuration.waitsForSlowMembers { all.append(.init(name: "waitForSlowMembers", value: .bool(true))) }
        if configuration.partitions != 1 {
            all.append(.init(name: "partitions", value: .integer(configuration.partitions)))
        }
        if configuration.execution != .automatic {
            all.append(.init(name: "execution", value: .string(configuration.execution.rawValue)))
        }
        if let gathers = configuration.gathersVotes {
            all.append(.init(name: "gatherVotes", value: .bool(gathers)))
        }
        if configuration.announcedMembers != 0 {
            all.append(.init(name: "announcedMembers", value: .integer(configuration.announcedMembers)))
        }
        if let window = configuration.windowBatches {
            all.append(.init(name: "windowBatches", value: .integer(window)))
        }
        if let seconds = configuration.rangesFollowSeconds {
            all.append(.init(name: "rangesFollowSeconds", value: .integer(seconds)))
        }
        if let poll = configuration.pollMicroseconds {
            all.append(.init(name: "pollMicroseconds", value: .integer(poll)))
        }
        if let poll = configuration.busyPollMicroseconds {
            all.append(.init(name: "busyPollMicroseconds", value: .integer(poll)))
        }
        if let level = configuration.level { all.append(.init(name: "level", value: .integer(level))) }
        if configuration.readmission != .automatic {
            all.append(.init(name: "readmit", value: .string(configuration.readmission.rawValue)))
        }
        if configuration.onDivergence != .refuse {
            all.append(.init(name: "onDivergence", value: .string(configuration.onDivergence.rawValue)))
        }
        if configuration.allowSingleCopy { all.append(.init(name: "allowSingleCopy", value: .bool(true))) }
        if configuration.allowMemoryFileSystem {
            all.append(.init(name: "allowMemoryFileSystem", value: .bool(true)))
        }
        if !configuration.strictReplies { all.append(.init(name: "strictReplies", value: .bool(false))) }
        if configuration.placement == .unpinned { all.append(.init(name: "pinThreads", value: .bool(false))) }
        if configuration.isOperable { all.append(.init(name: "operable", value: .bool(true))) }
        if let keyFile = configuration.keyFile { all.append(.init(name: "keyFile", value: .string(keyFile))) }
        if let encryption = configuration.encryption {
            all.append(.init(name: "encryption", value: .string(encryption.rawValue)))
        }
        if let usersFile = configuration.usersFile { all.append(.init(name: "usersFile", value: .string(usersFile))) }
        if let paths = configuration.tls?.paths {
            all.append(.init(name: "tls", value: .object(paths.map { .init(name: $0.name, value: .string($0.path)) })))
        }
        if configuration.access != .protected {
            all.append(.init(name: "access", value: .string(configuration.access.rawValue)))
        }
        if let group = configuration.controlGroup { all.append(.init(name: "controlGroup", value: .string(group))) }
        all += json(configuration.quorums, configuration.founded, epoch: configuration.epoch)
        if !configuration.shards.isEmpty {
            all.append(.init(name: "shards", value: .array(configuration.shards.map(json))))
        }
        if !configuration.removedShards.isEmpty {
            all.append(
                .init(name: "removedShards", value: .array(configuration.removedShards.map { .string("\($0)") })))
        }
        return all
    }

    private static func json(_ quorums: Configuration.QuorumSystem?, _ founded: Configuration.Founding?, epoch: Int)
        -> [JSON.Member]
    {
        var all = quorums.map { [JSON.Member(name: "quorums", value: $0.json)] } ?? []
        if let founded {
            let founders = JSON.Member(name: "members", value: .integer(founded.members))
            all.append(.init(name: "epoch", value: .integer(epoch)))
            all.append(.init(name: "founded", value: .object([founders] + json(founded.quorums, nil, epoch: 1))))
        }
        return all
    }

    private static func memoryLimits(_ configuration: Configuration) -> [JSON.Member] {
        let (usual, sessions) = (
            Configuration(clusterID: configuration.clusterID, members: [], interface: ""), configuration.sessions
        )
        var all = configuration.storeMebibytes.map { [JSON.Member(name: "storeMebibytes", value: .integer($0))] } ?? []
        if configuration.replyBudgetMebibytes != usual.replyBudgetMebibytes {
            all.append(.init(name: "replyBudgetMebibytes", value: .integer(configuration.replyBudgetMebibytes)))
        }
        if configuration.maximumReplyBytes != usual.maximumReplyBytes {
            all.append(.init(name: "maximumReplyBytes", value: .integer(configuration.maximumReplyBytes)))
        }
        if case let feeds = configuration.feeds, feeds != usual.feeds {
            let kept: JSON = .members([
                "eventBytes": .integer(feeds.eventBytes), "commandBytes": .integer(feeds.commandBytes),
                "holdBytes": .integer(feeds.holdBytes),
            ])
            all.append(.init(name: "feeds", value: kept))
        }
        guard sessions != usual.sessions else { return all }
        let limits: JSON = .members([
            "maximum": .integer(sessions.maximum), "replyBytes": .integer(sessions.replyBytes),
            "keptMebibytes": .integer(sessions.keptMebibytes),
        ])
        return all + [.init(name: "sessions", value: limits)]
    }

    private static func json(_ shard: Configuration.Shard) -> JSON {
        func present(_ settings: [(String, JSON?)]) -> [JSON.Member] {
            settings.compactMap { name, value in value.map { .init(name: name, value: $0) } }
        }
        let members: [JSON] = shard.members.enumerated().map { place, seat in
            guard seat != .init(host: seat.host, id: place) else { return .integer(seat.host) }
            return .object(
                present([
                    ("host", .integer(seat.host)), ("id", .integer(seat.id)),
                    ("role", seat.role == .voter ? nil : .string(seat.role.rawValue)),
                    ("address", seat.address.map(JSON.string)), ("logDevice", seat.logDevice.map(JSON.string)),
                ]))
        }
        let ranges: [JSON] = shard.ranges.map { .array([.integer($0.lowerBound), .integer($0.upperBound)]) }
        let settings = present([
            ("id", .integer(shard.id)), ("members", .array(members)),
            ("ranges", ranges.count == 1 ? ranges[0] : .array(ranges)), ("disk", shard.disk.map(JSON.integer)),
            ("portOffset", shard.portOffset.map(JSON.integer)),
            ("ordering", shard.rounds.map { .string($0.rawValue) }),
            ("sequencer", shard.sequencer.map { .string($0.word) }), ("interface", shard.interface.map(JSON.string)),
        ])
        return .object(settings + json(shard.quorums, shard.founded, epoch: shard.epoch))
    }

    private static func json(_ group: Configuration.Group) -> JSON {
        let first: [JSON.Member] = [
            .init(name: "address", value: .string(group.address)),
            .init(name: "port", value: .integer(Int(group.port))),
        ]
        return .object(first + (group.ttl == 1 ? [] : [.init(name: "ttl", value: .integer(group.ttl))]))
    }

    private static func json(_ timeouts: Configuration.Timeouts) -> JSON {
        let bounds = [
            ("suspicionMinMilliseconds", timeouts.suspicionMinMilliseconds),
            ("suspicionMaxMilliseconds", timeouts.suspicionMaxMilliseconds),
            ("electionMaxMilliseconds", timeouts.electionMaxMilliseconds),
        ]
        return .object(bounds.compactMap { name, value in value.map { .init(name: name, value: .integer($0)) } })
    }
}
