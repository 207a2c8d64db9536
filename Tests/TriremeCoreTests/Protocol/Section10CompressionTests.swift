// PROTOCOL §10, compression: a capability beside the level.
import Testing
import TriremeCore

@testable import CoreCluster

@Suite struct Section10Compression {
    private static let plain: Versions = Versions(level: Versions.compressionLevel, machine: 1)
    private static let able: Versions = Versions(level: Versions.compressionLevel, machine: 1, compresses: true)

    // ◆
    @Test(arguments: [false, true]) func itIsSwitchedOnOnlyWhenEveryMemberOffersIt(lastOffers: Bool) {
        let sequencer = Section10().sequencer(offers: Self.able)
        sequencer.status(from: 1, level: Versions.compressionLevel) { $0.knows = Self.able }
        sequencer.status(from: 2, level: Versions.compressionLevel) { $0.knows = lastOffers ? Self.able : Self.plain }
        #expect(sequencer.turn().proposals.map(\.entry) == [Entry(lastOffers ? Self.able : Self.plain)])
    }

    // ◆
    @Test func aNewClusterWaitsForAMemberThatItHasNeverHeard() {
        let sequencer = Section10().sequencer(offers: Self.able, isNew: true)
        sequencer.status(from: 1, level: Versions.compressionLevel) { $0.knows = Self.able }
        #expect(sequencer.turn().proposals.map(\.entry) == [Entry(Self.plain)])
    }

    // ◆ An older release refuses a status with more bytes than it knows, and a level that is higher than its own.
    @Test func anOlderReleaseNeverPassesOverIt() {
        func status(_ knows: Versions, level: UInt8) -> [UInt8] {
            var status = StatusMessage()
            status.knows = knows
            return Packet.bytes(level: level) { status.encode(into: &$0, members: 3) }
        }
        #expect(status(Self.able, level: 10) == status(Self.plain, level: 10))
        #expect(Packet.bytes(level: 1) { $0.put(Self.able) } == [139, 1, 0])
        #expect(Entry(Self.able).hash62 != Entry(Self.plain).hash62)
    }
}
