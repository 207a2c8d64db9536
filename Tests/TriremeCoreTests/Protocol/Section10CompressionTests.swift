// PROTOCOL §10, compression: a capability beside the level.
import Testing
import TriremeCore

@testable import CoreCluster

@Suite struct Section10Compression {
    private static let able: Versions = Versions(level: Versions.baseLevel, machine: 1, compresses: true)

    // ◆
    @Test(arguments: [false, true]) func itIsSwitchedOnOnlyWhenEveryMemberOffersIt(lastOffers: Bool) {
        let sequencer = Section10().sequencer(offers: Self.able)
        sequencer.status(from: 1) { $0.knows = Self.able }
        sequencer.status(from: 2) { $0.knows = lastOffers ? Self.able : .base }
        #expect(sequencer.turn().proposals.map(\.entry) == (lastOffers ? [Entry(Self.able)] : []))
    }

    // ◆
    @Test func aNewClusterWaitsForAMemberThatItHasNeverHeard() {
        let sequencer = Section10().sequencer(offers: Self.able, isNew: true)
        sequencer.status(from: 1) { $0.knows = Self.able }
        #expect(sequencer.turn().proposals.map(\.entry).isEmpty)
    }

    // ◆ An older release refuses  a level that is higher than its own.
    @Test func anOlderReleaseNeverPassesOverIt() {
        #expect(Packet.bytes { $0.put(Self.able) } == [148, 1, 0])
        #expect(Entry(Self.able).hash62 != Entry(.base).hash62)
    }
}
