// The cluster's one JSON file. The same file lies at every replica.
import TriremeBasics

extension Configuration {
    /// Reads the JSON file that `trireme serve --config` takes, and checks it.
    ///
    /// - Throws: `invalidConfiguration`, with one sentence that begins with the file's path.
    public init(file path: String) throws(TriremeError) { self = try ClusterFile.load(path) }
}

/// Loads cluster files.
package enum ClusterFile {
    /// Reads and checks a file.
    /// - Throws: ``TriremeError`` with one sentence that begins with the file's path.
    package static func load(_ path: String) throws(TriremeError) -> Configuration {
        do throws(TriremeError) {
            let bytes = try contents(of: path)
            do throws(TriremeError) {
                return try read(bytes, folder: path.lastIndex(of: "/").map { String(path[...$0]) } ?? "")
            } catch {
                throw error.about(path)
            }
        } catch {
            throw TriremeError(error.code, error.sentence.worded(.command, rewrite: \.printable), cause: error.cause)
        }
    }

    private static func contents(of path: String) throws(TriremeError) -> [UInt8] {
        let (limit, remedy) = (1 << 20, "give the cluster's JSON file, and read access to it")
        guard let bytes = try SmallFile(path: path).read(limit: limit, code: .invalidConfiguration, remedy: remedy)
        else {
            throw invalid("\(path) cannot be read (No such file or directory): \(remedy)")
        }
        guard bytes.count <= limit else {
            throw invalid(
                "\(path) has more than \(limit >> 20) MiB, so it is not a cluster file: give the cluster's JSON file")
        }
        return bytes
    }

    /// As ``load(_:)``, for commands that found a cluster, and so index its members by id.
    package static func loadFounding(_ path: String) throws(TriremeError) -> Configuration {
        let configuration = try load(path)
        do { try configuration.checkFounds() } catch { throw error.about(path.printable) }
        return configuration
    }

    /// Reads and checks a file's contents.
    package static func parse(_ data: some Sequence<UInt8>) throws(TriremeError) -> Configuration {
        try read(Array(data), folder: "")
    }

    /// Reads what a file has as `quorums`, for the voters and witnesses with these ids.
    package static func quorums(_ text: String, among ids: [Int]) throws(TriremeError) -> Configuration.QuorumSystem {
        try QuorumSettings.parse(SettingsParser.parse(Array(text.utf8)), members: ids)
    }

    private static func read(_ bytes: [UInt8], folder: String) throws(TriremeError) -> Configuration {
        let tree = try SettingsParser.parse(SettingsEncoding.utf8(bytes))
        guard case .object(var top) = tree else {
            throw invalid("the file holds no JSON object; one with the cluster's settings is needed")
        }
        let nestedQuorums = takeNestedQuorums(from: &top)
        let shards = try ShardSettings(takingFrom: &top)
        let settings = SettingsTree.object(top).flattened()
        if let refusal = ClusterSchema.refusal(settings) { throw invalid(refusal) }
        let names = settings.map { $0.path.joined(separator: ".") }.sorted()
        if let twice = zip(names, names.dropFirst()).first(where: { $0 == $1 })?.0 {
            throw invalid("\(twice) is set twice, by this name and within an object: take one of them out")
        }
        let members = Set(settings.filter { $0.path.first == "members" }.map { $0.path[1] }).count
        let file = ClusterSettings(settings)
        var configuration = try read(file, members: members, folder: folder)
        configuration.shards = try shards.shards(file)
        for (place, text) in file.strings("removedShards").enumerated() {
            guard let removed = RemovedShard(text) else {
                throw invalid("removedShards.\(place) is damaged: copy it from trireme member file, or from the backup")
            }
            configuration.removedShards.append(removed)
        }
        (configuration.quorums, configuration.founded) = try quorumsAndFounding(
            file, nested: nestedQuorums, acceptors: configuration.acceptors)
        try configuration.validate()
        return configuration
    }

    /// Three sizes are a setting like any other. Whatever else stands in `quorums` or `founded.quorums` has a form of its own.
    static func takeNestedQuorums(from object: inout [String: SettingsTree]) -> (SettingsTree?, SettingsTree?) {
        func take(from object: inout [String: SettingsTree]) -> SettingsTree? {
            object["quorums"]?.isFlatSetting == false ? object.removeValue(forKey: "quorums") : nil
        }
        guard case .object(var founded) = object["founded"] else { return (take(from: &object), nil) }
        defer { object["founded"] = .object(founded) }
        return (take(from: &object), take(from: &founded))
    }

    static func quorumsAndFounding(
        _ file: ClusterSettings, nested: (SettingsTree?, SettingsTree?), acceptors: [Int]
    ) throws(TriremeError) -> (Configuration.QuorumSystem?, Configuration.Founding?) {
        let quorums = try (nested.0 ?? sizes(file, "quorums")).map { (tree) throws(TriremeError) in
            try QuorumSettings.parse(tree, members: acceptors)
        }
        return (
            quorums,
            try founding(members: file.int("founded.members"), quorums: nested.1 ?? sizes(file, "founded.quorums"))
        )
    }

    private static func sizes(_ file: ClusterSettings, _ name: String) -> SettingsTree? {
        file.integers(name).map { .array($0.map(SettingsTree.int)) }
    }

    private static func founding(members: Int?, quorums: SettingsTree?) throws(TriremeError) -> Configuration.Founding?
    {
        guard let quorums else { return members.map { Configuration.Founding(members: $0) } }
        guard let members else { throw invalid("founded.members is missing; it must be a whole number") }
        do {
            // A wrong number is refused later.
            let ids = Array(0..<min(max(members, 0), Limits.members))
            return Configuration.Founding(members: members, quorums: try QuorumSettings.parse(quorums, members: ids))
        } catch {
            throw invalid("founded: \(error.message)")
        }
    }

    private static func read(_ file: ClusterSettings, members: Int, folder: String) throws(TriremeError)
        -> Configuration
    {
        let identity = file.string("clusterID") ?? ""
        guard let clusterID = ClusterID(identity) else {
            throw invalid("clusterID is \"\(identity)\"; 32 hexadecimal digits are needed: uuidgen makes some")
        }
        var list: [Configuration.Member] = []
        for place in 0..<members {
            let member = file.scoped(to: "members.\(place)")
            list.append(
                Configuration.Member(
                    id: member.int("id") ?? 0, address: member.string("address") ?? "",
                    respPort: try member.port("respPort"), formerAddress: member.string("formerAddress"),
                    adminAddress: member.string("adminAddress"), benchAddress: member.string("benchAddress"),
                    site: member.string("site")))
            list[place].role = try member.choice("role", default: MemberRole.voter)
            list[place].bindAddress = member.string("bindAddress")
            list[place].publicKey = member.string("publicKey")
            list[place].logDevice = member.string("logDevice")
            list[place].clientPort = try member.port("clientPort")
            list[place].disks = member.strings("disks")
            list[place].clientAddresses = member.strings("clientAddresses")
            list[place].pollsLogDevice = member.bool("pollLogDevice") ?? false
        }
        var read = Configuration(clusterID: clusterID, members: list, interface: file.string("interface") ?? "")
        read.group.address = file.string("group.address") ?? read.group.address
        read.group.port = try file.port("group.port") ?? read.group.port
        read.group.ttl = file.int("group.ttl") ?? read.group.ttl
        read.dscp = file.int("dscp") ?? read.dscp
        read.epoch = file.int("epoch") ?? read.epoch
        read.durability = try file.choice("durability", default: read.durability)
        read.way = try file.choice("dissemination", default: read.way)
        read.compression = try file.choice("compression", default: read.compression)
        read.mtu = file.int("mtu")
        read.io = try file.choice("io", default: read.io)
        read.rounds = try file.choice("ordering", default: read.rounds)
        read.sequencer = file.string("sequencer").map(Configuration.Sequencer.init(word:)) ?? read.sequencer
        read.timeouts.suspicionMinMilliseconds =
            file.int("timeouts.suspicionMinMilliseconds") ?? read.timeouts.suspicionMinMilliseconds
        read.timeouts.suspicionMaxMilliseconds = file.int("timeouts.suspicionMaxMilliseconds")
        read.timeouts.electionMaxMilliseconds =
            file.int("timeouts.electionMaxMilliseconds") ?? read.timeouts.electionMaxMilliseconds
        read.waitsForSlowMembers = file.bool("waitForSlowMembers") ?? read.waitsForSlowMembers
        read.partitions = file.int("partitions") ?? read.partitions
        read.execution = try file.choice("execution", default: read.execution)
        read.announcedMembers = file.int("announcedMembers") ?? read.announcedMembers
        read.gathersVotes = file.bool("gatherVotes")
        read.allowSingleCopy = file.bool("allowSingleCopy") ?? read.allowSingleCopy
        read.isOperable = file.bool("operable") ?? read.isOperable
        read.allowMemoryFileSystem = file.bool("allowMemoryFileSystem") ?? read.allowMemoryFileSystem
        read.segmentMebibytes = file.int("log.segmentMebibytes") ?? read.segmentMebibytes
        read.segments = file.int("log.segments") ?? read.segments
        read.batchBytes = file.int("batchBytes") ?? read.batchBytes
        read.maximumCommandBytes = file.int("maximumCommandBytes") ?? read.maximumCommandBytes
        read.storeMebibytes = file.int("storeMebibytes")
        read.replyBudgetMebibytes = file.int("replyBudgetMebibytes") ?? read.replyBudgetMebibytes
        read.sessions.maximum = file.int("sessions.maximum") ?? read.sessions.maximum
        read.sessions.replyBytes = file.int("sessions.replyBytes") ?? read.sessions.replyBytes
        read.sessions.keptMebibytes = file.int("sessions.keptMebibytes") ?? read.sessions.keptMebibytes
        read.feeds.eventBytes = file.int("feeds.eventBytes") ?? read.feeds.eventBytes
        read.feeds.commandBytes = file.int("feeds.commandBytes") ?? read.feeds.commandBytes
        read.feeds.holdBytes = file.int("feeds.holdBytes") ?? read.feeds.holdBytes
        read.windowBatches = file.int("windowBatches")
        read.sealAfterMicroseconds = file.int("sealAfterMicroseconds") ?? read.sealAfterMicroseconds
        read.pollMicroseconds = file.int("pollMicroseconds")
        read.busyPollMicroseconds = file.int("busyPollMicroseconds")
        read.rangesFollowSeconds = file.int("rangesFollowSeconds")
        read.refuseAfterMilliseconds = file.int("refuseAfterMilliseconds") ?? read.refuseAfterMilliseconds
        read.catchUpPercent = file.int("catchUpPercent") ?? read.catchUpPercent
        read.level = file.int("level")
        read.onDivergence = try file.choice("onDivergence", default: read.onDivergence)
        read.readmission = try file.choice("readmit", default: read.readmission)
        read.acceptsLossyRestore = file.bool("acceptsLossyRestore") ?? read.acceptsLossyRestore
        read.acceptsReplayThroughSlot = file.int("acceptsReplayThroughSlot")
        read.skipsLostCommands = file.bool("skipsLostCommands") ?? read.skipsLostCommands
        read.strictReplies = file.bool("strictReplies") ?? read.strictReplies
        read.maximumReplyBytes = file.int("maximumReplyBytes") ?? read.maximumReplyBytes
        read.placement = try placement(file)
        read.keyFile = file.path("keyFile", in: folder)
        if file.string("encryption") != nil {
            read.encryption = try file.choice("encryption", default: Configuration.Encryption.off)
        }
        read.usersFile = file.path("usersFile", in: folder)
        read.tls = tls(file.scoped(to: "tls"), folder: folder)
        read.access = try file.choice("access", default: read.access)
        read.controlGroup = file.string("controlGroup")
        return read
    }

    private static func placement(_ file: ClusterSettings) throws(TriremeError) -> ThreadPlacement {
        let pins = file.bool("pinThreads") ?? true
        guard let cpus = file.integers("pinnedCPUs") else { return pins ? .automatic : .unpinned }
        guard pins else { throw invalid("pinnedCPUs names CPUs, and pinThreads is false: take one of the two out") }
        guard let reactor = cpus.first, cpus.allSatisfy({ $0 >= 0 }) else {
            throw invalid(
                "pinnedCPUs is \(cpus); the reactor's CPU is needed, and then one for each thread that executes, such as [3, 4]"
            )
        }
        return .pinned(reactor: reactor, execution: Array(cpus.dropFirst()))
    }

    private static func tls(_ file: ClusterSettings, folder: String) -> Configuration.TLS? {
        let paths = ["certificate", "privateKey", "authority", "clientAuthority"].map { file.path($0, in: folder) }
        guard paths.contains(where: { $0 != nil }) else { return nil }
        return Configuration.TLS(
            certificate: paths[0] ?? "", privateKey: paths[1] ?? "", authority: paths[2], clientAuthority: paths[3])
    }

    private static func invalid(_ message: String) -> TriremeError { TriremeError(.invalidConfiguration, message) }
}
