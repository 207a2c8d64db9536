// The notes that one start of a typed replica orders: its offer, and the adoption of what all members have (PROTOCOL §21). Pure.
import TriremeCore
import TriremeRuntime
import TriremeSchema

struct SchemaProposer {
    let initialDigest: UInt64
    /// One bit for each member that keeps this program's types from coming into force.
    private(set) var awaitedMembers: UInt64 = 0
    /// While set, it offers nothing, so no edition can follow the present one.
    var holds: Bool = false { didSet { (settled, sentBytes) = (nil, 0) } }
    private let own: ServiceSchema
    private let cluster: UInt64
    private let tell: (LogLine) -> Void
    private let offer: [UInt8]
    private var sentBytes: Int = 0
    /// Nothing was to do with these starts and the present table.
    private var settled: MemberStarts?
    private var told: String?

    init(_ own: ServiceSchema, initialDigest: UInt64, cluster: UInt64, tell: @escaping (LogLine) -> Void) {
        (self.own, self.initialDigest, self.cluster, self.tell) = (own, initialDigest, cluster, tell)
        offer = SchemaTable.offers.encode(
            SchemaOffer(schema: own.stored, initialDigest: initialDigest, cluster: cluster))
    }

    mutating func noteChange() { settled = nil }

    mutating func next(_ table: SchemaTable, _ starts: MemberStarts, bytesMaximum: Int) -> SchemaNote? {
        guard starts != settled, offer.count <= SchemaTable.offerBytesMaximum else { return nil }
        func offered(by member: ReplicaID) -> ServiceSchema.Stored? {
            table.offer(of: member, start: starts[member]).flatMap { $0.cluster == cluster ? $0.schema : nil }
        }
        if holds, table.edition != nil {
            awaitedMembers = 0
            return offered(by: starts.me) == nil ? nil : .withdrawal
        }
        guard offered(by: starts.me) != nil else {
            // A part may have been lost with its batch.
            let start = sentBytes == offer.count ? 0 : sentBytes
            sentBytes = min(offer.count, start + bytesMaximum - SchemaNote.partHeaderBytes)
            return .part(offset: UInt32(start), total: UInt32(offer.count), bytes: Array(offer[start..<sentBytes]))
        }
        var members = starts.members.members.map { ReplicaID($0) }
        // As in any new cluster, a founder that is late has no say.
        let (isInherited, heard) = (table.isInherited(by: cluster), members.filter { starts[$0] != nil })
        if isInherited, 2 * heard.count > members.count { members = heard }
        let offers = members.map { member in offered(by: member).flatMap { $0 == own.stored ? own : ServiceSchema($0) }
        }
        let inForce = table.edition.flatMap { edition in
            (edition.stored == own.stored ? own : edition.schema).map { (schema: $0, version: edition.version) }
        }
        guard !offers.contains(where: { $0 == nil }),
            let source = SchemaChoice.next(
                among: offers.compactMap(\.self),
                learners: members.indices.filter { starts.learners.contains(members[$0]) }, inForce: inForce,
                isInherited: isInherited)
        else {
            settled = starts
            explain(Array(zip(members, offers)), inForce: inForce?.schema)
            return nil
        }
        return .adopt(
            edition: (table.edition?.number ?? 0) + 1, source: UInt8(members[source].index),
            starts: Dictionary(uniqueKeysWithValues: members.map { (UInt8($0.index), starts[$0]?.rawValue ?? 0) }))
    }

    private mutating func explain(_ offers: [(member: ReplicaID, schema: ServiceSchema?)], inForce: ServiceSchema?) {
        awaitedMembers = 0
        guard own.stored != inForce?.stored else { return }
        for case (let member, let other?) in offers
        where !own.agrees(with: other, throughVersion: min(own.stored.version, other.stored.version)) {
            awaitedMembers = 1 << UInt64(member.index)
            return say(
                .warning(
                    "schema: replica \(member) has the same version with other migrations, transactions or moves: give all members the same program"
                ))
        }
        let additions = inForce.map(own.additions)
        guard additions?.isEmpty != true else { return }
        let awaited = offers.filter { $0.schema?.knows(allOf: own) != true }
        awaitedMembers = awaited.reduce(0) { $0 | 1 << UInt64($1.member.index) }
        for (member, schema) in awaited {
            guard let conflict = schema.flatMap(own.conflict(with:)) else { continue }
            return say(
                .warning(
                    "schema: these types cannot come into force beside those of replica \(member), since \(conflict)"))
        }
        guard let additions else { return }
        let named = additions.prefix(4).joined(separator: ", ") + (additions.count > 4 ? " and more" : "")
        say(.info("schema: every member needs this program's additions before they come into force: \(named)"))
    }
    private mutating func say(_ line: LogLine) { if exchange(&told, with: line.text) != line.text { tell(line) } }
}
