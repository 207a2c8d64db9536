// The replica behind a listener. The listener's thread.
import CTrireme
import Trireme
import TriremeClientProtocol
import TriremeCore

final class ServedReplica {
    var bulletin: Bulletin
    /// A shard makes them for its first client, since many shards of a host may never get one.
    private(set) var requests: Requests?
    let replica: Replica
    private let mailbox: Mailbox
    private var logged: FatalRead?

    init(_ replica: Replica, address: String, _ mailbox: Mailbox) throws(TriremeError) {
        (self.replica, self.mailbox, bulletin) = (replica, mailbox, Bulletin(replica.host, address: address))
        if shard == nil { try prepare() }
    }

    var cluster: ClusterID { replica.host.cluster }
    /// `nil` in a cluster without shards.
    var shard: Int? { replica.configuration.share?.shard }
    var hasEnded: Bool { requests?.hasReplicaEnded ?? replica.hasEnded }

    /// The read that is crashing this process, if one is. It may be another shard's.
    func fatalRead() -> FatalRead? {
        let found = trm_reads_fatal()
        guard found.bytes != nil else { return nil }
        let query = UnsafeRawBufferPointer(start: found.bytes, count: found.count)
        let read = FatalRead(query)
        if exchange(&logged, with: read) != read {
            let hex = query.prefix(32).map { $0.hex() }.joined()
            replica.host.warn(
                "state machine: this process crashes in a remote client's read of \(query.count) bytes, which begins with 0x\(hex)"
            )
        }
        return read
    }

    func prepare() throws(TriremeError) { if requests == nil { requests = try Requests(replica, mailbox) } }
}
