// What an operator reads where the cluster's file and what the members have agreed on differ.
import TriremeCore
import TriremeRuntime
import TriremeTransport

enum MembersAdvice {
    /// One line for each member whose address in the file does not count any more.
    static func lines(_ members: Membership, _ network: UDPNetworkOptions) -> [LogLine] {
        network.members.compactMap { member in
            let seat = members.seats[member.id.index]
            guard members.shape?.members.contains(member.id) ?? true else { return nil }
            guard let agreed = seat.addressText, seat.address != member.address else { return nil }
            let found: Sentence = "members[\(member.id)].address is \(member.address) in the \(.clusterFile)"
            guard member.id == network.origin.me else {
                return .info(
                    "\(found); the members have agreed on \(agreed), which is used. Correct the file when you like")
            }
            return .warning(
                "\(found), and the members have agreed on \(agreed). If they do not find this replica by its name, ask another member: "
                    + "\(.memberMove) \(member.id) \(.toAddress) \(member.address). Without a quorum, correct their \(.clusterFile)s and restart them"
            )
        }
    }
}
