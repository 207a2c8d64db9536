// The replica behind a listener. The listener's thread.
import Trireme
import TriremeClientProtocol

final class ServedReplica {
    var bulletin: Bulletin
    /// A shard makes them for its first client, since many shards of a host may never get one.
    private(set) var requests: Requests?
    private let replica: Replica
    private let mailbox: Mailbox

    init(_ replica: Replica, address: String, _ mailbox: Mailbox) throws(TriremeError) {
        (self.replica, self.mailbox, bulletin) = (replica, mailbox, Bulletin(replica.host, address: address))
        if shard == nil { try prepare() }
    }

    var cluster: ClusterID { replica.host.cluster }
    /// `nil` in a cluster without shards.
    var shard: Int? { replica.configuration.share?.shard }
    var hasEnded: Bool { requests?.hasReplicaEnded ?? replica.hasEnded }

    func prepare() throws(TriremeError) { if requests == nil { requests = try Requests(replica, mailbox) } }
}
