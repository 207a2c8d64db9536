// What a listener tells its clients unasked: whether the replica is ready, its clock, the members and the schema. The listener's thread.
import Trireme
import TriremeClientProtocol
import TriremeCore
import TriremeExecution
import TriremeRuntime

struct Bulletin {
    /// What one connection has got.
    struct Told {
        var edition: Int = 0
        var health: ReplicaHealth = .notReady
        var ticksAgo: UInt32 = 0
        var schemaEdition: Int = 0
        var longReads: [FatalRead] = []
    }
    private let host: ReplicaHost
    private let address: String
    private var health: ReplicaHealth = .notReady
    private(set) var members: [MemberAddress] = []
    /// Rises when `members` changes.
    private var edition: Int = 0

    private var schema: SchemaEdition?
    private var readWatch: LongReadWatch
    private var longReads: [FatalRead] = []

    init(_ host: ReplicaHost, address: String) {
        (self.host, self.address) = (host, address)
        readWatch = LongReadWatch(host.calls)
    }

    /// Whether the state machine may be in a read that will turn out to be bad.
    var isInDoubt: Bool { health == .stuck || health == .ready && !longReads.isEmpty }

    func begin() { host.announce(clientAddress: address) }

    /// Any thread.
    static func members(in report: ReplicaReport, of host: ReplicaHost, ownAddress: String) -> [MemberAddress] {
        report.ids.map { id in
            let told = id == report.me ? ownAddress : host.clientAddress(of: id, in: report)
            return MemberAddress(id: UInt32(id), address: told.flatMap { Endpoint($0) }?.description ?? "")
        }
    }

    mutating func refresh() {
        let report = host.board.report
        let present = Self.members(in: report, of: host, ownAddress: address)
        if present != members { (members, edition) = (present, edition + 1) }
        schema = host.schemas?.edition
        health = report.readiness == .ready ? .ready : report.readiness == .stuck ? .stuck : .notReady
    }
    mutating func tick() {
        refresh()
        longReads = readWatch.look().map { FatalRead($0) }
    }

    /// What a goodbye says. It names no request, since the client's earlier copies may have been executed.
    func reason(for error: TriremeError) -> String {
        let report = host.board.report
        return report.readiness == .ready
            ? "it has turned the client away (\(error.code))"
            : "it is not ready: \(report.reason.worded(host.wording).text)"
    }

    mutating func welcome(_ connection: Connection) {
        refresh()
        connection.told = told
        if let board = host.schemas, !connection.wantsSchema { connection.countAsUnchecked(at: board) }
        sendSchemas(to: connection)
        connection.send(.welcome(host.cluster, health, clock: monotonicNanoseconds() / 1_000, members))
    }

    private var told: Told { Told(edition: edition, health: health, schemaEdition: schema?.number ?? 0) }
    private func sendSchemas(to connection: Connection) {
        guard connection.wantsSchema, let own = host.schemas?.types.schema.stored else { return }
        connection.send(.schemas(schema.map { $0.stored == own ? [own] : [$0.stored, own] } ?? [own]))
    }

    /// Call it with every tick. Returns whether it has sent something.
    func update(_ connection: Connection) -> Bool {
        connection.told.ticksAgo += 1
        let told = connection.told
        let hasOtherSchema = told.schemaEdition != schema?.number ?? 0
        guard
            told.edition != edition || told.health != health || hasOtherSchema
                || told.longReads != longReads || told.ticksAgo >= connection.statusTicks
        else {
            return false
        }
        if told.edition != edition { connection.send(.members(members)) }
        if hasOtherSchema { sendSchemas(to: connection) }
        for read in longReads { connection.send(.fatalRead(read)) }
        connection.send(.status(health, clock: monotonicNanoseconds() / 1_000))
        connection.told = self.told
        connection.told.longReads = longReads
        return true
    }
}
