// The socket in a running replica's directory: `trireme member` and `trireme backup` ask through it. It opens no network port.
import Glibc
import Trireme
import TriremeBench
import TriremeCore
import TriremeRuntime

struct ReplicaControl {
    /// `nil` where there can be none: the replica runs without it.
    private let socket: ControlSocket?
    private let host: ReplicaHost
    private let configuration: Configuration

    init(_ host: ReplicaHost, _ configuration: Configuration, directory: String) {
        self.host = host
        self.configuration = configuration
        do {
            socket = try ControlSocket(in: directory)
        } catch {
            Terminal.complain("trireme serve: trireme member and trireme backup cannot reach this replica: \(error)")
            socket = nil
        }
    }

    /// Answers what has come.
    func serve() {
        socket?.serve(milliseconds: 0) { try answer($0.split(separator: " ").map(String.init)) }
    }

    private func answer(_ words: [String]) throws -> String {
        let report = host.board.report
        switch words.first {
        case "survival":
            let quorums = try configuration.validatedQuorums()
            var heard = MemberSet(report.members.indices.filter { report.members[$0].isHeard })
            if report.role == .observer { heard.remove(ReplicaID(report.me)) }
            return Survival.sentence(quorums, heard: heard, announced: configuration.announcedMembers)
        case "snapshot":
            guard configuration.durability == .disk else {
                throw BenchError("this replica keeps its state in memory, and writes no snapshots")
            }
            try host.checkBackupSource()
            return "\(host.askForSnapshot())"
        case "snapshot-taken":
            guard !report.isSnapshotRefused else {
                throw BenchError("the replica's disk has no room for a snapshot; free some, and try again")
            }
            return words.count > 1 && report.snapshotRequest >= UInt64(words[1]) ?? .max ? "yes" : "no"
        case "readmit":
            guard report.role == .observer else { return "this replica's votes count, so nothing was changed" }
            host.allowReadmission()
            return "this replica's votes count again once every other member is up and has told it what binds it"
        case "resync":
            let before = try host.beginResync(from: words.count > 1 ? Int(words[1]) ?? -1 : nil)
            return "\(before.done) \(before.givenUp)"
        case "resynced" where words.count == 3:
            var before = Resync.Counts()
            (before.done, before.givenUp) = (UInt64(words[1]) ?? 0, UInt64(words[2]) ?? 0)
            return try host.hasResynced(since: before) ? "yes" : "no"
        case "seat":
            let member = words.count > 1 ? Int(words[1]) ?? -1 : -1
            return report.members.indices.contains(member) ? "\(report.members[member].seat)" : "none"
        case "replace", "move":
            _ = try host.change(
                words.count > 1 ? Int(words[1]) ?? -1 : -1, address: words.count > 2 ? words[2] : nil,
                keepsData: words[0] == "move")
            return "asked"
        case "changes":
            return report.members.indices.compactMap { member in
                report.members[member].seat.addressText.map {
                    "Member \(member) is reached at \($0), whatever the cluster's file says."
                }
            }.joined(separator: "\n")
        case "hand-over": return "\(try handOver(to: words.count > 1 ? Int(words[1]) : nil, report))"
        default: throw BenchError("\"\(words.joined(separator: " "))\" is not understood by this program")
        }
    }

    /// Returns who was asked to take the order over.
    private func handOver(to wanted: Int?, _ report: ReplicaReport) throws -> Int {
        guard report.role == .sequencer else {
            throw BenchError(
                "this replica does not order"
                    + (report.sequencer.map { ": replica \($0) does, so ask there" } ?? ", and nobody does at present"))
        }
        let others = report.members.indices.filter { $0 != report.me && report.members[$0].isHeard }
        if let wanted, !others.contains(wanted) {
            throw BenchError(
                report.members.indices.contains(wanted) && wanted != report.me
                    ? "replica \(wanted) is not heard, so it cannot order"
                    : "\(wanted) is no other member; there are \(others.map(String.init).joined(separator: ", "))")
        }
        func rank(_ id: Int) -> (Int, UInt64) {
            (report.members[id].isSlow || report.members[id].isDeaf ? 1 : 0, report.members[id].slotsBehind)
        }
        guard let chosen = wanted ?? others.min(by: { rank($0) < rank($1) })
        else { throw BenchError("no other replica is heard, so nobody can take over") }
        host.handOver(to: chosen)
        return chosen
    }
}
