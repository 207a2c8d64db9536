// What an operator reads of the members' keys, in the log and in `trireme status`.
import TriremeCore
import TriremeRuntime
import TriremeTransport

public enum KeyAdvice {
    /// One line for each group of members that are alike.
    public static func lines(_ report: ReplicaReport) -> [String] {
        guard report.members[report.me].keys.newest != 0 else { return ["encryption is off at this replica"] }
        var groups: [(state: String, members: [Int])] = []
        for (id, member) in report.members.enumerated() where member.role != .vacant {
            let state = state(of: member)
            if let place = groups.firstIndex(where: { $0.state == state }) {
                groups[place].members.append(id)
            } else {
                groups.append((state, [id]))
            }
        }
        return groups.map { "encryption: \(groups.count == 1 ? "every member" : each(of: $0.members)) \($0.state)" }
    }

    private static func state(of member: ReplicaReport.Member) -> String {
        let keys = member.keys
        guard keys.newest != 0 else {
            return member.isHeard ? "has not confirmed a secret" : "is down, or shares no secret with this replica"
        }
        let held =
            keys.oldest == keys.newest ? "only secret \(keys.newest)" : "secrets \(keys.oldest) to \(keys.newest)"
        return "\(use(keys)), holds \(held), and " + (keys.isRequired ? "refuses plaintext" : "still accepts plaintext")
    }

    private static func each(of members: [Int]) -> String {
        let others = members.dropLast().map(String.init).joined(separator: ", ")
        return others.isEmpty ? "replica \(members[0])" : "each of replicas \(others) and \(members[members.count - 1])"
    }

    static func use(_ keys: MemberKeys) -> String {
        keys.inUse == 0 ? "sends plaintext" : "encrypts with secret \(keys.inUse)"
    }

    /// What is wrong, and what to do.
    static func sentence(_ trouble: KeyTrouble, of member: Int, _ report: ReplicaReport) -> Sentence {
        let remedy: Sentence =
            "Unless you have shut that machine out, compare trireme keygen --list at both hosts, copy the right key file, and \(.reloadKeysThere)"
        switch trouble.kind {
        case .refusedFile:
            return
                "key file: this replica has refused its key file, and keeps its former secrets; its log says why. Do not restart it before it has taken a corrected file"
        case .differs:
            return
                "wrong key: secret \(trouble.secret) of replica \(member) differs from this replica's, so what it encrypts with that is dropped. \(remedy)"
        case .lacking where report.members[report.me].keys.newest == 0:
            return
                "no key: replica \(member) encrypts, and encryption is off at this replica, so its datagrams are dropped. "
                + "Copy the cluster's key file to this host, name it in keyFile, and restart this replica"
        case .lacking:
            return
                "wrong key: replica \(member) encrypts with secret \(trouble.secret), which this replica lacks, so its datagrams are dropped. \(remedy)"
        case .translated:
            return
                "NAT: replica \(member) encrypts its datagrams for another address than they come from, so they are dropped. "
                + "In its \(.clusterFile), set its address to the one that the others use, and bindAddress to that of its interface"
        case .plaintext:
            return
                "no key: replica \(member) sends plaintext, which this replica refuses. Give it the cluster's key file. "
                + "To switch a running cluster over, set encryption to \"accept\" at every member first"
        }
    }
}
