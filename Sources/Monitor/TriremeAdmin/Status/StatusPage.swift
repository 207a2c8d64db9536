// A replica's counters page at one moment, as `trireme status` and the admin server show it.
import CTrireme
import TriremeConfiguration
import TriremeCore
import TriremeReports
import TriremeRuntime
import TriremeText

package struct StatusPage: Sendable {
    /// The replica's directory within a cluster's; `nil` when it was named itself.
    package let name: String?
    package let processID: Int32
    /// When the process started, and when the page was read: nanoseconds since 1970, by the replica's clock.
    package let startNanoseconds: UInt64
    package let readNanoseconds: UInt64
    package let entries: [(name: String, value: UInt64)]
    package let isLive: Bool
    let isHung: Bool
    let stuck: StuckCall?
    var access: AccessNote?
    var store: StoreNote?
    var notes: [String] = []
}

extension StatusPage {
    package init(name: String?, path: String) throws(CountersPageError) {
        self.name = name
        let reader = try CountersReader(path: path + "/counters")
        // Before the values are read, or those of an ended process could pass for its successor's.
        isLive = reader.isLive
        isHung = reader.isHung()
        stuck = CallNotes.stuckCall(in: path)
        entries = reader.entries
        notes = isLive ? reader.notes : []
        processID = reader.processID
        startNanoseconds = reader.startNanoseconds
        readNanoseconds = trm_realtime_nanoseconds()
        access = isLive ? AccessNote(in: path, of: processID) : nil
        store = isLive ? StoreNote(in: path, of: processID) : nil
    }

    /// In a sentence.
    package var subject: String { name.map { "replica \($0)" } ?? "this replica" }
    package subscript(counter: String) -> UInt64 { entries.first { $0.name == counter }?.value ?? 0 }

    /// `nil` where the program that wrote the page did not know of reports yet.
    package var report: ReplicaReport? {
        var report = ReplicaReport(entries, isLive: isLive, isHung: isHung)
        if isLive, report?.isUnresponsive == true || report?.readiness == .starting { report?.note(stuck: stuck) }
        return report
    }

    /// What an operator has to act upon, one sentence each.
    package var warnings: [String] { warnings(.command) }
    func warnings(_ wording: Wording) -> [String] {
        let stranger = StrangerWarning.line(subject, { self[$0] }, now: readNanoseconds)
        let sessions: String? = EnvelopeCounts.warning(sessions: self["sessions"], of: self["sessionsMaximum"])
        return (damageWarnings + (stranger.map { [$0] } ?? [])).map { $0.worded(wording).text }
            + (sessions.map { [$0] } ?? [])
    }

    package var machineLines: [String] { notes.map(\.printable) }
    package var storeWarnings: [String] { (store?.warnings ?? []).map(\.printable) }
    package var storeLines: [String] { (store.map { [$0.summary] } ?? []) + storeWarnings }
    package var accessWarnings: [String] { (access?.warnings ?? []).map { "access: \($0.printable)" } }
    package var accessLines: [String] { (access.map { [$0.summary.printable] } ?? []) + accessWarnings }

    /// A counter's value as people write it.
    package static func text(_ name: String, _ value: UInt64) -> String {
        switch name {
        case "stateHash": value.hex()
        case "strangerAddress": StrangerWarning.text(value)
        default: Format.grouped(value)
        }
    }

    package var json: [JSON.Member] {
        var members: [JSON.Member] = []
        if let name { members.append(.init(name: "replica", value: .integer(Int(name) ?? 0))) }
        members.append(.init(name: "processID", value: .integer(Int(processID))))
        members.append(.init(name: "isLive", value: .bool(isLive)))
        members.append(.init(name: "startNanoseconds", value: .unsigned(startNanoseconds)))
        if let access {
            members.append(.init(name: "access", value: .string(access.summary)))
            members.append(.init(name: "accessWarnings", value: .array(access.warnings.map(JSON.string))))
        }
        members += store?.json ?? []
        if let placement = notes.first {
            members.append(.init(name: "placement", value: .string(String(placement.trimmingPrefix("placement: ")))))
            members.append(.init(name: "machineWarnings", value: .array(notes.dropFirst().map(JSON.string))))
        }
        if let report { members += ReportText.json(report) }
        for (name, value) in entries where !ReplicaReport.holds(name) {
            let isNumber = name != "stateHash" && name != "strangerAddress"
            members.append(.init(name: name, value: isNumber ? .unsigned(value) : .string(Self.text(name, value))))
        }
        return members
    }
}
