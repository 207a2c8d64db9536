// Which settings a cluster file may hold, of which kind, and in which tier. Unknown ones are refused with the nearest that is known.

enum SettingKind: String {
    case string = "a string"
    case integer = "a whole number"
    case boolean = "true or false"
    case integers = "a list of whole numbers"

    func accepts(_ setting: Setting) -> Bool {
        switch (self, setting) {
        case (.string, .string), (.integer, .int), (.boolean, .bool), (.integers, .integers): true
        default: false
        }
    }
}

/// Who needs a setting. The reference lists the tiers in this order, so that a new user can stop after the first.
package enum SettingTier: String, CaseIterable {
    /// Most clusters set some of these. There are at most 15.
    case basic = "Basic"
    /// Fits a cluster to its network, machines and load, or switches on a feature.
    case tuning = "Tuning"
    /// Helps through a failure, an upgrade or a faulty state machine.
    case rescue = "Rescue"
    /// Records changes of the members and shards. Users do not edit these.
    case writtenByTrireme = "Written by Trireme"
}

package enum ClusterSchema {
    /// In a path, `*` stands for a place in a list.
    private typealias Row = (path: String, kind: SettingKind, isRequired: Bool)

    private static let settings = SettingTier.allCases.flatMap { rows(in: $0) }

    /// The settings of one tier, spelled as in messages and in the reference: `members[…].site`.
    package static func names(in tier: SettingTier) -> [String] {
        rows(in: tier).map {
            ($0.path.hasSuffix(".*") ? String($0.path.dropLast(2)) : $0.path).replacing(".*", with: "[…]")
        }
    }

    private static func rows(in tier: SettingTier) -> [Row] {
        switch tier {
        case .basic: basic
        case .tuning: tuning
        case .rescue: rescue
        case .writtenByTrireme: writtenByTrireme
        }
    }

    private static let basic: [Row] = [
        ("clusterID", .string, true),
        ("members.*.id", .integer, true),
        ("members.*.address", .string, true),
        ("members.*.respPort", .integer, false),
        ("members.*.adminAddress", .string, false),
        ("durability", .string, false),
        ("allowSingleCopy", .boolean, false),
        ("keyFile", .string, false),
        ("encryption", .string, false),
        ("usersFile", .string, false),
        ("tls.certificate", .string, false),
        ("tls.privateKey", .string, false),
        ("tls.authority", .string, false),
        ("access", .string, false),
    ]

    private static let tuning: [Row] = [
        ("members.*.bindAddress", .string, false),
        ("members.*.benchAddress", .string, false),
        ("members.*.site", .string, false),
        ("members.*.publicKey", .string, false),
        ("members.*.logDevice", .string, false),
        ("members.*.clientPort", .integer, false),
        ("members.*.disks.*", .string, false),
        ("members.*.clientAddresses.*", .string, false),
        ("shards.*.id", .integer, false),
        ("shards.*.ranges", .integers, false),
        ("shards.*.members.*.host", .integer, false),
        ("shards.*.members.*.address", .string, false),
        ("shards.*.members.*.logDevice", .string, false),
        ("shards.*.disk", .integer, false),
        ("shards.*.portOffset", .integer, false),
        ("shards.*.quorums", .integers, false),
        ("shards.*.ordering", .string, false),
        ("shards.*.sequencer", .string, false),
        ("shards.*.interface", .string, false),
        ("interface", .string, false),
        ("group.address", .string, false),
        ("group.port", .integer, false),
        ("group.ttl", .integer, false),
        ("dscp", .integer, false),
        ("quorums", .integers, false),
        ("dissemination", .string, false),
        ("compression", .string, false),
        ("mtu", .integer, false),
        ("io", .string, false),
        ("ordering", .string, false),
        ("sequencer", .string, false),
        ("timeouts.suspicionMinMilliseconds", .integer, false),
        ("timeouts.suspicionMaxMilliseconds", .integer, false),
        ("timeouts.electionMaxMilliseconds", .integer, false),
        ("waitForSlowMembers", .boolean, false),
        ("partitions", .integer, false),
        ("execution", .string, false),
        ("announcedMembers", .integer, false),
        ("gatherVotes", .boolean, false),
        ("allowMemoryFileSystem", .boolean, false),
        ("operable", .boolean, false),
        ("log.segmentMebibytes", .integer, false),
        ("log.segments", .integer, false),
        ("batchBytes", .integer, false),
        ("maximumCommandBytes", .integer, false),
        ("storeMebibytes", .integer, false),
        ("replyBudgetMebibytes", .integer, false),
        ("sessions.maximum", .integer, false),
        ("sessions.replyBytes", .integer, false),
        ("sessions.keptMebibytes", .integer, false),
        ("feeds.eventBytes", .integer, false),
        ("feeds.commandBytes", .integer, false),
        ("feeds.holdBytes", .integer, false),
        ("windowBatches", .integer, false),
        ("sealAfterMicroseconds", .integer, false),
        ("pollMicroseconds", .integer, false),
        ("rangesFollowSeconds", .integer, false),
        ("busyPollMicroseconds", .integer, false),
        ("refuseAfterMilliseconds", .integer, false),
        ("catchUpPercent", .integer, false),
        ("maximumReplyBytes", .integer, false),
        ("pinThreads", .boolean, false),
        ("pinnedCPUs", .integers, false),
        ("tls.clientAuthority", .string, false),
        ("controlGroup", .string, false),
    ]

    private static let rescue: [Row] = [
        ("members.*.formerAddress", .string, false),
        ("members.*.pollLogDevice", .boolean, false),
        ("level", .integer, false),
        ("readmit", .string, false),
        ("onDivergence", .string, false),
        ("acceptsLossyRestore", .boolean, false),
        ("acceptsReplayThroughSlot", .integer, false),
        ("skipsLostCommands", .boolean, false),
        ("strictReplies", .boolean, false),
    ]

    private static let writtenByTrireme: [Row] = [
        ("members.*.role", .string, false),
        ("shards.*.members.*.id", .integer, false),
        ("shards.*.members.*.role", .string, false),
        ("shards.*.epoch", .integer, false),
        ("shards.*.founded.members", .integer, false),
        ("shards.*.founded.quorums", .integers, false),
        ("removedShards.*", .string, false),
        ("epoch", .integer, false),
        ("founded.members", .integer, false),
        ("founded.quorums", .integers, false),
    ]

    /// What is wrong with a file's settings, or `nil`.
    static func refusal(_ found: [(path: [String], value: Setting)]) -> String? {
        for (path, value) in found {
            let name = path.joined(separator: ".")
            if path == ["members"] { return noMembers }
            let general = generalised(path)
            guard let known = settings.first(where: { $0.path == general }) else { return unknown(name, general) }
            guard known.kind.accepts(value) else { return "\(name) is \(value); it must be \(known.kind.rawValue)" }
        }
        let names = Set(found.map { $0.path.joined(separator: ".") })
        let members = Set(found.filter { $0.path.first == "members" && $0.path.count > 1 }.map { $0.path[1] })
        if members.isEmpty { return noMembers }
        for known in settings where known.isRequired {
            let wanted = known.path.contains("*") ? members.sorted().map { replaced(known.path, $0) } : [known.path]
            if let missing = wanted.first(where: { !names.contains($0) }) {
                return "\(missing) is missing; it must be \(known.kind.rawValue)"
            }
        }
        return nil
    }

    private static let noMembers =
        "members is missing; a list of {\"id\": 0, \"address\": \"10.0.0.1\"} and so on is needed"

    private static func generalised(_ path: [String]) -> String {
        path.map { !$0.isEmpty && $0.allSatisfy(\.isNumber) ? "*" : $0 }.joined(separator: ".")
    }
    private static func replaced(_ path: String, _ place: String) -> String {
        path.split(separator: ".").map { $0 == "*" ? place : String($0) }.joined(separator: ".")
    }

    private static func unknown(_ name: String, _ general: String) -> String {
        if let known = settings.first(where: { general.hasPrefix($0.path + ".") }) {
            return
                "\(known.path.replacing(".*", with: "[…]")) is a list or an object; it must be \(known.kind.rawValue)"
        }
        if settings.contains(where: { $0.path == general + ".*" }) {
            return "\(name) must be a list of one string or more: correct it, or take it out"
        }
        if let part = settings.first(where: { $0.path.hasPrefix(general + ".") && !$0.path.contains("*") }) {
            return
                "\(name) is a single value; it must be an object, with settings such as \"\(part.path.dropFirst(general.count + 1))\""
        }
        // A setting in the wrong object is nearer than any other name.
        let misplaced = settings.first { $0.path.hasSuffix("." + general) }?.path
        let nearest = misplaced ?? settings.map(\.path).min { distance($0, general) < distance($1, general) }
        let shown = (nearest ?? "").replacing(".*", with: "[…]")
        return "the setting \"\(name)\" is not known; the nearest is \"\(shown)\": correct it, or take it out"
    }

    /// How many letters to insert or delete. Case counts for nothing, so that `clusterId` is near.
    private static func distance(_ a: String, _ b: String) -> Int {
        // No setting has a longer name, and the work grows with the length.
        Array(a.lowercased().utf8).difference(from: Array(b.prefix(64).lowercased().utf8.prefix(64))).count
    }
}
