// The schema in force, and what each member offers (PROTOCOL §21). Replicated state, which notes change. Pure.
import TriremeCore
import TriremeSchema
import TriremeTransactions
import TriremeWire

/// A schema that has come into force.
package struct SchemaEdition: Equatable, Sendable {
    /// From 1 on.
    package let number: Int
    package let stored: ServiceSchema.Stored
    /// The service's version never exceeds this one, so a version and its types begin at the same command ◆.
    package let version: Int
    /// `nil` where the members have begun with different states, as they may after a restore.
    package let initialDigest: UInt64?

    package var schema: ServiceSchema? { ServiceSchema(stored) }
}

package struct SchemaOffer: Equatable {
    let schema: ServiceSchema.Stored
    let initialDigest: UInt64
    /// A backup brings the offers of another cluster, whose starts had the same generations.
    let cluster: UInt64

    package init(schema: ServiceSchema.Stored, initialDigest: UInt64, cluster: UInt64) {
        (self.schema, self.initialDigest, self.cluster) = (schema, initialDigest, cluster)
    }
}

/// Logs keep notes, so this type follows the rules for commands in docs/coding/changes.md.
package enum SchemaNote {
    /// Some bytes of the sender's encoded ``SchemaOffer``.
    case part(offset: UInt32, total: UInt32, bytes: [UInt8])
    /// Brings the offer of `source` into force, unless one of these starts has been replaced.
    case adopt(edition: Int, source: UInt8, starts: [UInt8: UInt64])

    /// The start of an offer that never ends takes the sender's last one back.
    static var withdrawal: SchemaNote { .part(offset: 0, total: 1, bytes: []) }
    /// What a part takes beside its bytes.
    static var partHeaderBytes: Int { 16 }
    static let wire: Wire<SchemaNote> = TransactionCoding.wire()
}

package struct SchemaTable {
    private struct Seat {
        var generation: UInt64
        var offer: SchemaOffer?
        var parts: [UInt8] = []
    }
    private struct Stored: Evolving {
        var edition: SchemaEdition?
        var seats: [UInt8: Seat] = [:]
        var owner: (cluster: UInt64, hasInherited: Bool)?
        var versionBeforeMigration: Int?
        var replies: ReplyOrigin?

        static var edits: [TypeEdit] { [.added("owner"), .added("versionBeforeMigration"), .added("replies")] }
    }
    static var offerBytesMaximum: Int { 4 << 20 }
    package static let offers: Wire<SchemaOffer> = TransactionCoding.wire()
    private static let wire: Wire<Stored> = TransactionCoding.wire()

    private var stored: Stored = Stored()

    package init() {}
    /// Returns `nil` for bytes that no table has given.
    package init?(_ bytes: [UInt8]) {
        guard let stored = bytes.isEmpty ? Stored() : try? Self.wire.decode(bytes) else { return nil }
        self.stored = stored
    }
    /// None until the first note.
    package var bytes: [UInt8] {
        stored.seats.isEmpty && edition == nil && versionBeforeMigration == nil ? [] : Self.wire.encode(stored)
    }

    package var edition: SchemaEdition? { stored.edition }

    var offeredSchemas: [ServiceSchema.Stored] { stored.seats.values.compactMap(\.offer?.schema) }

    /// The version that is still executed, while the migration to a later one waits for open votes.
    var versionBeforeMigration: Int? {
        get { stored.versionBeforeMigration }
        set { stored.versionBeforeMigration = newValue }
    }
    /// Set in a snapshot only. It differs between members, and nothing that they compare depends on it.
    var replies: ReplyOrigin? {
        get { stored.replies }
        set { stored.replies = newValue }
    }

    /// Whether the edition is that of a backup, and this cluster has not used it yet.
    func isInherited(by cluster: UInt64) -> Bool {
        guard stored.edition != nil else { return false }
        if let owner = stored.owner { return owner.cluster != cluster || owner.hasInherited }
        let origins = stored.seats.values.compactMap(\.offer?.cluster)
        return !origins.isEmpty && !origins.contains(cluster)
    }
    /// From here on that no longer depends on the offers, which come and go.
    mutating func claim(for cluster: UInt64, hasInherited: Bool) {
        if hasInherited, stored.owner?.cluster != cluster { stored.seats = [:] }
        stored.owner = (cluster, hasInherited)
    }

    func offer(of member: ReplicaID, start: Generation?) -> SchemaOffer? {
        stored.seats[UInt8(member.index)].flatMap { $0.generation == start?.rawValue ? $0.offer : nil }
    }

    /// It compares no types, so that releases with other rules agree: the note names the result ◆.
    ///
    /// - Parameter version: of the service, in force at the note.
    package mutating func take(_ note: SchemaNote, from member: ReplicaID, start: Generation, version: Int) {
        switch note {
        case .part(let offset, let total, let bytes):
            var seat = Seat(generation: start.rawValue)
            if offset > 0, let known = stored.seats[UInt8(member.index)], known.generation == start.rawValue {
                seat = known
            }
            guard offset == seat.parts.count, total <= Self.offerBytesMaximum, Int(offset) + bytes.count <= total else {
                return
            }
            seat.parts += bytes
            if seat.parts.count == total { (seat.offer, seat.parts) = (try? Self.offers.decode(seat.parts), []) }
            stored.seats[UInt8(member.index)] = seat
            // The backup's own program runs here, so any later change is an upgrade like any other.
            if let offer = seat.offer, offer.schema == edition?.stored, offer.schema.version == edition?.version {
                stored.owner?.hasInherited = false
            }
        case .adopt(let number, let source, let starts):
            let seats = stored.seats.filter { starts[$0.key] == $0.value.generation }
            let offers = seats.values.compactMap(\.offer)
            guard number == (stored.edition?.number ?? 0) + 1, offers.count == starts.count,
                let chosen = seats[source]?.offer
            else { return }
            stored.edition = SchemaEdition(
                number: number, stored: chosen.schema, version: max(version, offers.map(\.schema.version).min() ?? 1),
                initialDigest: stored.edition.map(\.initialDigest)
                    ?? (offers.allSatisfy { $0.initialDigest == chosen.initialDigest } ? chosen.initialDigest : nil))
            stored.seats = seats
            stored.owner?.hasInherited = false
        }
    }
}
