// What an origin remembers of its lone batches.
import Testing
import TriremeCore
import TriremeRuntime

@Suite struct LoneBatchesTests {
    /// Its cut and its votes have no receipts, so the tail probes have to go on.
    @Test func aSetbackResendsTheBatchesAndRemembersTheLast() throws {
        let core = CoreConfiguration(quorums: try .standard(members: 3), me: ReplicaID(0))
        var lone = LoneBatches(EngineSettings(core: core))
        for sequence: UInt64 in [5, 6] { lone.noteSent(sequence, to: ReplicaID(1), index: 0, roundTrip: 100, now: 0) }
        #expect(lone.noteSetback(executed: 5) == 6..<7 && lone.sequences == nil && lone.lastSent == 6)
    }
}
