// What an operator reads of datagrams that name a member and do not come from its address.
import TriremeCore
import TriremeTransport

public enum StrangerAdvice {
    /// For the log of a replica that has dropped such datagrams. `nil` if it has learnt since that the sender is that member.
    static func sentence(_ stranger: Stranger, at network: UDPNetworkOptions) -> Sentence? {
        let member = network.members.first { $0.id == stranger.member }
        guard member?.address != stranger.address else { return nil }
        let isMe = stranger.member == network.origin.me
        let source = stranger.address.description
        let home = member.map { $0.address.description } ?? "another address"
        let found: Sentence =
            "\(source) sends datagrams as replica \(stranger.member), which is "
            + (isMe ? "this one, at \(home)" : "at \(home)") + "; they are dropped. "
        if isMe, member?.formerAddress == stranger.address {
            return found + "This replica has moved, and still runs at its former address: stop it there"
        }
        return found + meaning(of: stranger.member.index)
    }

    /// What may be behind it, and what mends each case.
    public static func meaning(of member: Int) -> Sentence {
        "If replica \(member) was just added or removed, one side does not know that yet, and this ends by itself. "
            + "If not, either another cluster has the same clusterID: give each its own. Or replica \(member)'s data directory was copied, and two "
            + "machines run it: stop the copy. Or replica \(member) has moved: tell the others its new address with \(.memberMove) "
            + "\(member), or as formerAddress and address in every replica's \(.clusterFile)"
    }
}
