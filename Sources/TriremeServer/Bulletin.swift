// What a listener tells its clients unasked: whether the replica is ready, its clock, and the members. The listener's thread.
import Trireme
import TriremeProtocol
import TriremeRuntime

struct Bulletin {
    private let host: ReplicaHost
    private let address: String
    private var isReady: Bool = false
    private var members: [MemberAddress] = []
    /// Rises when `members` changes.
    private var edition: Int = 0

    init(_ host: ReplicaHost, address: String) { (self.host, self.address) = (host, address) }

    func begin() { host.announce(clientAddress: address) }

    mutating func refresh() {
        let report = host.board.report
        let present = report.ids.map { id in
            let told = id == report.me ? address : host.clientAddress(of: id, in: report)
            return MemberAddress(id: UInt32(id), address: told.flatMap { Endpoint($0) }?.description ?? "")
        }
        if present != members { (members, edition) = (present, edition + 1) }
        isReady = report.readiness == .ready
    }

    mutating func welcome(_ connection: Connection) {
        refresh()
        connection.membersEdition = edition
        connection.send(.welcome(host.cluster, isReady: isReady, clock: monotonicNanoseconds() / 1_000, members))
    }

    func update(_ connection: Connection) {
        if exchange(&connection.membersEdition, with: edition) != edition { connection.send(.members(members)) }
        connection.send(.status(isReady: isReady, clock: monotonicNanoseconds() / 1_000))
    }
}
