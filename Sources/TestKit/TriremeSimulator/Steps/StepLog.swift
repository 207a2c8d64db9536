// The steps of a run as lines of text, for Tests/Proof/accept.py. Tests/Proof/README.md has the format.
import TriremeCore

/// One cluster's part of the log. It numbers the processes, and defines each entry before the first line that names it.
package final class StepLog {
    private let cluster: Int
    let founding: Quorums
    private let sink: (String) -> Void
    private var entries: [UInt64: Entry] = [:]
    private var processes: Int = 0
    /// The members with an open round of reads. Only the echoes for them are written.
    var readers: MemberSet = MemberSet()

    package init(cluster: Int, founding: Quorums, sink: @escaping (String) -> Void) {
        (self.cluster, self.founding, self.sink) = (cluster, founding, sink)
        write("- cluster \(cluster) \(founding.members) \(Self.text(founding))")
    }

    func write(_ line: String) { sink(line) }

    func nameNextProcess() -> String {
        processes += 1
        return "\(cluster).\(processes)"
    }

    /// Its hash, since marks name it so.
    func name(_ entry: Entry) -> UInt64 {
        let hash = entry.hash62
        if entries.updateValue(entry, forKey: hash) != entry { write("- entry \(cluster) \(hash) \(text(entry))") }
        return hash
    }

    private func text(_ entry: Entry) -> String {
        switch entry.kind {
        case .nothing: return "nothing"
        case .configuration: return "versions"
        case .cut: return "cut" + Self.text(entry.cut)
        case .members:
            let quorums = try? entry.membership(at: 0).shape(founders: founding.members).checkedQuorums(
                founding: founding)
            return "members \(entry.membersEpoch) \(quorums.map(Self.text) ?? "0 0 0")"
        }
    }

    /// Each position follows a blank.
    static func text(_ cut: Cut) -> String {
        (0..<Limits.members).filter { !cut[$0].isEmpty }.map {
            " \($0):\(cut[$0].generation.rawValue):\(cut[$0].sequence)"
        }.joined()
    }

    static func text(_ ballot: Ballot) -> String {
        "\(ballot.epoch):\(ballot.round):\(ballot.owner):\(ballot.kind.rawValue):\(ballot.announced.bits)"
    }

    /// The least sets of Q1, Q2 and QF.
    private static func text(_ quorums: Quorums) -> String {
        [quorums.isPhase1, quorums.isClassic(_:), quorums.isFast].map { isQuorum in
            let least = (0...quorums.seats.bits).filter { bits in
                let set = MemberSet(bits: bits)
                return isQuorum(set) && !set.contains { isQuorum(set.subtracting(MemberSet([$0.index]))) }
            }
            return least.isEmpty ? "none" : least.map(String.init).joined(separator: ",")
        }.joined(separator: " ")
    }
}
