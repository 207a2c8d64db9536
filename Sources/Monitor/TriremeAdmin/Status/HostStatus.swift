// How the shards of one host fare, one line for each: the head of `trireme status` and of the host's page.
import FoundationEssentials
import Trireme
import TriremeCore
import TriremeRuntime
import TriremeText

/// Other releases read it: add only optional fields.
package struct HostStatus: Decodable, Sendable {
    package let host: Int
    package let clusterID: String
    package let shards: [ShardStatus]
    /// Sentences about the directory, the other hosts and the running changes; `nil` where the host does not run, or has no directory.
    package var directory: [String]?
    /// `nil` where ``directory`` is, and from a host of an earlier release.
    package var keepers: KeeperReport?

    package init(host: Int, cluster: ClusterID, shards: [ShardStatus]) {
        self.host = host
        clusterID = "\(cluster)"
        self.shards = shards
    }
    /// `nil` unless the bytes are what a host sends.
    package init?(received bytes: some Sequence<UInt8>) {
        guard let status = try? JSONDecoder().decode(Self.self, from: Data(bytes)) else { return nil }
        self = status
    }

    /// Takes what an embedded host answers.
    package mutating func take(keepers bytes: some Sequence<UInt8>) {
        keepers = try? JSONDecoder().decode(KeeperReport.self, from: Data(bytes))
    }

    /// The shards of this host.
    package var own: [ShardStatus] { shards.filter { $0.state != .elsewhere } }
    package var isReady: Bool {
        let needed = own.filter { !$0.isEmptyAndCutOff }
        return (own.isEmpty ? directory != nil : !needed.isEmpty) && needed.allSatisfy { $0.state == .ready }
            && keepers?.obstacle == nil
    }

    package var lines: [String] {
        let warnings = shards.flatMap { shard in shard.warnings.map { "shard \(shard.shard): \($0)" } }
        let ready = "host \(host): \(own.count { $0.state == .ready }) of its \(own.count) shards are ready"
        let ofKeepers: [String] = keepers.map { [$0.obstacle].compactMap(\.self) + $0.warnings } ?? []
        return (shards.map(\.line) + [ready] + (directory ?? []) + ofKeepers + warnings).map(\.printable)
    }

    package var json: [JSON.Member] {
        [
            .init(name: "shards", value: .array(shards.map(\.json))), .init(name: "host", value: .integer(host)),
            .init(name: "clusterID", value: .string(clusterID)), .init(name: "isReady", value: .bool(isReady)),
            .init(name: "directory", value: directory.map { .array($0.map(JSON.string)) } ?? .null),
            .init(name: "keepers", value: keepers?.json ?? .null),
        ]
    }
}

package struct ShardStatus: Decodable, Sendable {
    package enum State: String, Decodable, Sendable {
        case ready, notReady, starting, ended
        /// Only other hosts run it.
        case elsewhere
    }

    package let shard: Int
    package let ranges: String
    package var state: State
    /// Continues a sentence that begins with the shard.
    package var summary: String
    /// This host's number among the shard's members.
    package var replica: Int?
    package var role: String?
    package var members: Int?
    package var membersHeard: Int?
    package var executedSlot: UInt64?
    package var executedCommands: UInt64?
    package var executedCommandsPerSecond: Double?
    /// The shard's locks, waiters and moving ranges in words; `nil` while it has none.
    package var locks: String?
    package var warnings: [String] = []
    /// Where the shard's live page is.
    package var page: String?

    package init(shard: Int, ranges: String, state: State, summary: String) {
        (self.shard, self.ranges, self.state, self.summary) = (shard, ranges, state, summary)
    }

    package init(shard: Int, ranges: String, _ report: ReplicaReport, page: StatusPage?, wording: Wording = .command) {
        let state: State =
            switch report.readiness {
            case .ready: .ready
            case .starting: .starting
            case .ended: .ended
            default: .notReady
            }
        self.init(
            shard: shard, ranges: ranges, state: state,
            summary: String(ReportText.headline("", report, wording: wording).dropFirst()))
        guard state != .starting, state != .ended else { return }
        replica = report.me
        role = report.role == .observer ? "non-voting" : "\(report.role)"
        members = report.ids.count
        membersHeard = report.ids.count { $0 == report.me || report.members[$0].isHeard }
        executedSlot = report.executedSlot
        executedCommands = page?["executedCommands"]
        warnings =
            ReportText.alarms(report, wording: wording)
            + (page.map { $0.warnings(wording) + $0.accessWarnings + $0.storeWarnings } ?? [])
        if let page { take(locksOf: page) }
    }

    private mutating func take(locksOf page: StatusPage) {
        let age = page["oldestLockNanoseconds"] / 1_000_000
        let parts = [
            ("locked keys", page["lockedKeys"]), ("oldest lock in ms", age), ("waiting", page["lockWaiters"]),
            ("moving ranges", page["movingRanges"]),
        ].filter { $0.1 > 0 }.map { "\($0): \(Format.grouped($1))" }
        locks = parts.isEmpty ? nil : parts.joined(separator: ", ")
        guard age >= 3_000 else { return }
        warnings.append(
            "keys have been locked for \(age / 1_000) s, and stay so until all shards of their transaction or move answer: check the other shards"
        )
    }

    package static func ended(_ shard: Int, ranges: String, because failure: String) -> ShardStatus {
        ShardStatus(shard: shard, ranges: ranges, state: .ended, summary: "does not run: \(failure)")
    }

    /// No client needs such a shard, and this host cannot repair it.
    fileprivate var isEmptyAndCutOff: Bool {
        ranges == "none" && state == .notReady && 2 * (membersHeard ?? 1) <= members ?? 0
    }

    package var line: String {
        var line = "shard \(shard) \(summary)"
        if let replica, let members, let membersHeard, let executedSlot {
            line +=
                "; replica \(replica) here, \(membersHeard) of \(members) heard, slot \(Format.grouped(executedSlot))"
        }
        return line + " (ranges \(ranges))" + (locks.map { "; " + $0 } ?? "")
    }

    var json: JSON {
        .members([
            "shard": .integer(shard), "ranges": .string(ranges), "state": .string(state.rawValue),
            "summary": .string(summary), "replica": replica.map(JSON.integer) ?? .null,
            "role": role.map(JSON.string) ?? .null, "members": members.map(JSON.integer) ?? .null,
            "membersHeard": membersHeard.map(JSON.integer) ?? .null,
            "executedSlot": executedSlot.map(JSON.unsigned) ?? .null,
            "executedCommands": executedCommands.map(JSON.unsigned) ?? .null,
            "executedCommandsPerSecond": executedCommandsPerSecond.map { .number($0.rounded()) } ?? .null,
            "locks": locks.map(JSON.string) ?? .null, "warnings": .array(warnings.map(JSON.string)),
            "page": page.map(JSON.string) ?? .null,
        ])
    }
}
