// The head of `trireme status`: whether a replica serves, who orders, and how the members look from there.
import TriremeConfiguration
import TriremeCore
import TriremeReports
import TriremeRuntime
import TriremeText

package enum ReportText {
    /// - Parameter name: how the sentence begins, such as "replica 0".
    package static func lines(_ name: String, _ report: ReplicaReport) -> [String] {
        var lines = [headline(name, report)]
        guard isCurrent(report) else { return lines }
        lines += table(report)
        lines.append("  " + report.waySentence)
        if report.ordering != .unknown, report.sequencer != nil {
            lines.append("  the ordering is \(report.ordering) at present")
        }
        lines += (KeyAdvice.lines(report) + troubles(report) + timeouts(report)).map { "  " + $0 }
        lines.append("  " + versions(report))
        lines += links(report).map { "  " + $0 }
        lines += schema(report).map { "  " + $0 }
        if let obstacle = compressionObstacle(report) { lines.append("  compression is not in force: " + obstacle) }
        return lines
    }

    /// For a terminal: the verdict, and what a person has to act upon or wait for.
    package static func briefLines(_ name: String, _ report: ReplicaReport, hasTable: Bool) -> [String] {
        guard isCurrent(report) else { return [headline(name, report)] }
        var notes =
            report.ids.filter { !report.members[$0].isHeard }.map { "replica \($0) is not heard" } + troubles(report)
        if hasTable {
            let ordering =
                report.ordering != .unknown && report.sequencer != nil
                ? ["the ordering is \(report.ordering) at present"] : []
            notes =
                [report.waySentence] + ordering + KeyAdvice.lines(report) + [versions(report)] + schema(report) + notes
            if let obstacle = compressionObstacle(report) { notes.append("compression is not in force: " + obstacle) }
        }
        return [headline(name, report)] + (hasTable ? table(report, without: ["reached by", "clock", "level"]) : [])
            + notes.map { "  " + $0 }
    }

    /// Whether the report says how the members look now.
    package static func isCurrent(_ report: ReplicaReport) -> Bool {
        report.readiness != .ended && report.readiness != .starting && !report.isUnresponsive
    }
    private static func table(_ report: ReplicaReport, without omitted: Set<String> = []) -> [String] {
        let head = [
            "replica", "heard", "behind", "reached by", "round trip", "disk", "clock", "state", "level", "role",
        ]
        let rows = [head] + report.ids.map { row($0, report.members[$0], isMe: $0 == report.me) }
        return Format.table(rows.map { zip(head, $0).filter { !omitted.contains($0.0) }.map(\.1) }).map { "  " + $0 }
    }

    package static func headline(_ name: String, _ report: ReplicaReport, wording: Wording = .command) -> String {
        let reason: String = report.reason.worded(wording).text
        switch report.readiness {
        case .ended: return "\(name) has ended"
        case .starting:
            let reached = StartProgress(
                readBytes: report.progressBytes, snapshotBytes: report.progressTotalBytes)
            return "\(name) is not ready: it is starting; \(reached.sentence)"
        case .hung, .stuck: return "\(name) is not ready: \(reason)"
        case .ready: return "\(name) is ready: \(role(report))"
        case .needsSnapshot, .behind:
            return "\(name) is not ready: \(reason) (\(Chronicle.progress(report))); \(role(report))"
        default: return "\(name) is not ready: \(reason); \(role(report))"
        }
    }

    static func alarms(_ report: ReplicaReport, wording: Wording = .command) -> [String] {
        Alarm.all(members: report.members.count).filter { $0.isRaised(in: report) }.map {
            $0.sentence(report).worded(wording).text
        }
    }

    private static func troubles(_ report: ReplicaReport) -> [String] {
        alarms(report)
            + report.members.enumerated().flatMap { id, member in
                (member.isDeaf ? ["replica \(id) does not hear this replica: check the link from here to it"] : [])
                    + slowness(of: member, id)
                    + (member.isAcceptor && member.isHeard && !member.isDeaf && !member.isVoting && id != report.me
                        ? ["the votes of replica \(id) do not count at present"] : [])
            }
    }

    private static func slowness(of member: ReplicaReport.Member, _ id: Int) -> [String] {
        if member.isLinkSlow {
            return ["replica \(id) is behind, since its link is too slow for the load: check its port and cable"]
        }
        return member.isSlow
            ? ["replica \(id) is slow: check its CPUs and its disk, and the network between the two"] : []
    }

    /// One line for each member that has confirmed packets of this replica.
    private static func links(_ report: ReplicaReport) -> [String] {
        report.ids.filter { report.members[$0].link.windowBytes > 0 }.map { id in
            let link = report.members[id].link
            return "packets to replica \(id): \(Format.fixed(Double(link.lossPerMillion) / 1e4, 1)) % lost, round trip "
                + "\(duration(link.roundTripNanoseconds)) with queues, window \(Format.grouped(link.windowBytes)) bytes"
        }
    }

    /// Empty where an earlier release wrote the page.
    private static func timeouts(_ report: ReplicaReport) -> [String] {
        guard report.suspicionNanoseconds > 0 else { return [] }
        return [
            "the suspicion timeout is \(duration(report.suspicionNanoseconds)), the election timeout \(duration(report.electionNanoseconds))"
        ]
    }
    /// Empty for 0, which stands for "not measured".
    private static func duration(_ nanoseconds: UInt64) -> String {
        nanoseconds == 0 ? "" : Format.duration(microseconds: Double(nanoseconds) / 1e3)
    }

    /// What is in force, and who holds a higher one back.
    private static func versions(_ report: ReplicaReport) -> String {
        var text = "the cluster has \(report.versions)"
        let newest = report.members.map(\.knows.level).max() ?? 1
        guard newest > report.versions.level else { return text }
        let behind = report.ids.filter { report.members[$0].knows.level <= report.versions.level }
        // A quorum raises the cluster to the base level.
        let silent = report.ids.filter { newest > Versions.baseLevel && !report.members[$0].isHeard }
        func list(_ ids: [Int]) -> String { "replica " + ids.map(String.init).joined(separator: ", ") }
        if !behind.isEmpty {
            text += "; level \(newest) follows when \(list(behind)) offers it, too"
        } else if !silent.isEmpty {
            text += "; level \(newest) follows when \(list(silent)) is heard"
        }
        return text
    }

    private static func schema(_ report: ReplicaReport) -> [String] {
        let schema = report.schema
        let awaited = report.ids.filter { schema.awaitedMembers & 1 << $0 != 0 }.map(String.init).joined(
            separator: ", ")
        return [
            schema.edition == 0 ? nil : "edition \(schema.edition) of the service's schema is in force",
            awaited.isEmpty
                ? nil
                : "this program's types come into force when replica \(awaited) runs with them, too, and holds no upgrades",
            schema.holdsUpgrades
                ? "this replica holds upgrades of the service back, until trireme upgrade release" : nil,
            schema.edition == 0 || schema.oldestNeededVersion == 0
                || schema.oldestNeededVersion >= report.versions.machine
                ? nil
                : "a restart needs the code of version \(schema.oldestNeededVersion), until this replica's next snapshot",
            schema.uncheckedClients == 0 ? nil : "remote clients without a schema: \(schema.uncheckedClients)",
        ].compactMap(\.self)
    }

    /// Why compression is not in force, where a member wants it.
    private static func compressionObstacle(_ report: ReplicaReport) -> String? {
        guard !report.versions.compresses, report.members.contains(where: \.knows.compresses) else { return nil }
        let obstacles = report.ids.map { ($0, report.members[$0]) }.compactMap { id, member in
            !member.isHeard
                ? "replica \(id) is not heard"
                : member.knows.compresses ? nil : "replica \(id) does not offer it (set compression there)"
        }
        return obstacles.isEmpty ? "the members are about to agree on it" : obstacles.joined(separator: "; ")
    }

    private static func role(_ report: ReplicaReport) -> String {
        // During an election, the report of a former sequencer still names itself.
        let sequencer =
            report.sequencer.flatMap { $0 == report.me ? nil : "replica \($0), the sequencer" } ?? "no sequencer"
        let own = report.members.indices.contains(report.me) ? report.members[report.me] : ReplicaReport.Member()
        let witness = own.role == .witness ? ", as a witness" : ""
        switch report.role {
        case .sequencer: return "it is the sequencer, in round \(report.round)\(witness)"
        case .follower: return "it follows \(sequencer)\(witness)"
        case .observer where own.role == .learner:
            return "it follows \(sequencer), as a learner" + (own.nextRole == .learner ? "" : " (\(own.roleText))")
        case .observer: return "it follows \(sequencer), and its votes do not count"
        }
    }

    private static func row(_ id: Int, _ member: ReplicaReport.Member, isMe: Bool) -> [String] {
        let heard =
            isMe
            ? "itself"
            : member.isHeard
                ? "yes"
                : member.silentNanoseconds == .max
                    ? "never" : "\(Format.duration(microseconds: member.silentMicroseconds)) ago"
        // A witness accepts every version of the state machine.
        let hasVersion = member.knows.machine > 1 && member.role != .witness && member.nextRole != .witness
        return [
            "\(id)", heard, member.silentNanoseconds == .max ? "" : Format.grouped(member.slotsBehind),
            isMe ? "" : member.isByUnicast ? "unicast" : "multicast",
            duration(member.roundTripNanoseconds), duration(member.diskNanoseconds),
            member.clockOffsetNanoseconds.map { ($0 < 0 ? "-" : "+") + Alarm.span($0.magnitude) } ?? "",
            member.isOutvoted
                ? "differs, outvoted"
                : member.state.differs ? "differs" : member.state.lastEqualSlot > 0 ? "equal" : "",
            member.silentNanoseconds == .max
                ? "" : "\(member.knows.level)" + (hasVersion ? ", version \(member.knows.machine)" : ""),
            member.roleText,
        ]
    }

    /// What `--json` adds to the counters.
    package static func json(_ report: ReplicaReport, wording: Wording = .command) -> [JSON.Member] {
        let members = report.ids.map { (id: Int) -> JSON in
            let member = report.members[id]
            // Inside the literal, these conversions take the type checker 20 s.
            let clockOffset: JSON = member.clockOffsetNanoseconds.map { .integer(Int($0)) } ?? .null
            func integer(_ value: some BinaryInteger) -> JSON { .integer(Int(value)) }
            return JSON.members([
                "id": .integer(id), "role": .string("\(member.role)"), "isJoining": .bool(member.isJoining),
                "isHeard": .bool(member.isHeard), "slotsBehind": .unsigned(member.slotsBehind),
                "isByUnicast": .bool(member.isByUnicast), "diskNanoseconds": .unsigned(member.diskNanoseconds),
                "level": integer(member.knows.level), "stateMachineVersion": integer(member.knows.machine),
                "offersCompression": .bool(member.knows.compresses),
                "roundTripNanoseconds": .unsigned(member.roundTripNanoseconds), "isSlow": .bool(member.isSlow),
                "isDeaf": .bool(member.isDeaf), "isVoting": .bool(member.isVoting),
                "isHealthy": .bool(member.isHealthy), "isOutvoted": .bool(member.isOutvoted),
                "clockOffsetNanoseconds": clockOffset,
                "lossPerMillion": .unsigned(member.link.lossPerMillion),
                "windowBytes": .unsigned(member.link.windowBytes),
                "packetRoundTripNanoseconds": .unsigned(member.link.roundTripNanoseconds),
                "isMulticastLossy": .bool(member.link.isMulticastLossy), "isLinkSlow": .bool(member.isLinkSlow),
                "lastEqualSlot": .unsigned(member.state.lastEqualSlot),
                "firstUnequalSlot": .unsigned(member.state.firstUnequalSlot),
                "secret": integer(member.keys.inUse), "oldestSecret": integer(member.keys.oldest),
                "newestSecret": integer(member.keys.newest), "requiresEncryption": .bool(member.keys.isRequired),
            ])
        }
        return [
            .init(name: "isReady", value: .bool(report.readiness == .ready)),
            .init(
                name: "reason", value: report.readiness == .ready ? .null : .string(report.reason.worded(wording).text)),
            .init(name: "role", value: .string("\(report.role)")),
            .init(name: "sequencer", value: report.sequencer.map(JSON.integer) ?? .null),
            .init(name: "ordering", value: .string("\(report.ordering)")),
            .init(name: "dissemination", value: .string(report.waySentence)),
            .init(name: "suspicionTimeoutNanoseconds", value: .unsigned(report.suspicionNanoseconds)),
            .init(name: "electionTimeoutNanoseconds", value: .unsigned(report.electionNanoseconds)),
            .init(name: "timeLeadNanoseconds", value: .unsigned(report.timeLeadNanoseconds)),
            .init(name: "areClocksInDoubt", value: .bool(report.areClocksInDoubt)),
            .init(
                name: "hasDiverged",
                value: .bool(report.members.indices.contains(report.me) && report.members[report.me].state.differs)),
            .init(name: "isOverloaded", value: .bool(report.isOverloaded)),
            .init(name: "slowModes", value: .unsigned(report.slowModes)),
            .init(name: "awaitedMembers", value: .unsigned(UInt64(report.awaitedMembers.bits))),
            .init(name: "faultyLinks", value: .unsigned(UInt64(report.faultyLinks.bits))),
            .init(name: "alarms", value: .array(alarms(report, wording: wording).map(JSON.string))),
            .init(name: "members", value: .array(members)),
        ]
    }
}

extension ReplicaReport.Member {
    fileprivate var silentMicroseconds: Double { Double(silentNanoseconds) / 1e3 }
}
