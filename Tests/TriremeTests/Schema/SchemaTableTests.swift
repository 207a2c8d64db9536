// What the notes of the members' starts do to the replicated table.
import Testing
import Trireme
import TriremeCore
import TriremeExecution

@Suite struct SchemaTableTests {
    private var table = SchemaTable()

    private mutating func take(_ note: SchemaNote, from member: Int = 0, start: UInt64 = 1) {
        table.take(note, from: ReplicaID(member), start: Generation(rawValue: start), version: 1)
        // A snapshot may come after any note.
        table = SchemaTable(table.bytes)!
    }
    private func parts(of service: (some ReplicatedService).Type) throws -> [SchemaNote] {
        let bytes = SchemaTable.offers.encode(
            SchemaOffer(schema: try ServiceSchema(service).stored, initialDigest: 0, cluster: 0))
        return [0..<100, 100..<bytes.count].map {
            .part(offset: UInt32($0.lowerBound), total: UInt32(bytes.count), bytes: Array(bytes[$0]))
        }
    }

    @Test mutating func anAdoptionDoesNothingOnceAMemberHasStartedAgain() throws {
        for member in 0..<2 { for part in try parts(of: Tills.Grown.self) { take(part, from: member) } }
        for part in try parts(of: Tills.First.self) { take(part, from: 1, start: 2) }
        take(.adopt(edition: 1, source: 0, starts: [0: 1, 1: 1]))
        #expect(table.edition == nil)
        take(.adopt(edition: 1, source: 1, starts: [0: 1, 1: 2]))
        #expect(table.edition?.stored == (try ServiceSchema(Tills.First.self)).stored)
        take(.adopt(edition: 1, source: 0, starts: [0: 1, 1: 2]))
        #expect(table.edition?.stored == (try ServiceSchema(Tills.First.self)).stored)
    }

    @Test mutating func anOfferCountsOnlyWithAllItsParts() throws {
        let parts = try parts(of: Tills.First.self)
        for (note, start) in [(parts[1], 1), (parts[0], 1), (parts[1], 2)] {
            take(note, start: UInt64(start))
            take(.adopt(edition: 1, source: 0, starts: [0: UInt64(start)]))
            #expect(table.edition == nil)
        }
        take(parts[1])
        take(.adopt(edition: 1, source: 0, starts: [0: 1]))
        #expect(table.edition?.number == 1)
    }
}
