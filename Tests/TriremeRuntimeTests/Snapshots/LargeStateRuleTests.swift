// When a replica with a large state takes its snapshots (PROTOCOL §8).
import Testing
import TriremeCore
import TriremeRuntime
import TriremeStorage

@Suite struct LargeStateRuleTests {
    private func large(me: Int = 0, of members: Int = 3) throws -> LargeState {
        let core = CoreConfiguration(quorums: try .standard(members: members), me: ReplicaID(me))
        return LargeState(EngineSettings(core: core, batchBytes: 4_096, windowBatches: 4))
    }

    @Test func theIndexesGrowWithTheStateOnceNoEarlierReleaseCanReturn() throws {
        let large = try large()
        #expect([64, 65, 183, 100_000].map { large.indexGrowth(stateBytes: $0 << 20) } == [1, 2, 4, 32])
    }

    @Test func aMemberWaitsOnlyWhereThatLeavesAQuorum() throws {
        func begins(of members: Int, heard: [Int], writing: [Int]) throws -> Bool {
            var large = try large(of: members)
            return large.isOwnTurn(
                now: 1, quorums: try .standard(members: members), heard: MemberSet(heard), writing: MemberSet(writing),
                roundTrip: 0)
        }
        #expect(try begins(of: 3, heard: [1, 2], writing: []) && !begins(of: 3, heard: [1, 2], writing: [2]))
        #expect(try begins(of: 3, heard: [2], writing: [2]))
        #expect(
            try begins(of: 5, heard: [1, 2, 3, 4], writing: [1])
                && !begins(of: 5, heard: [1, 2, 3, 4], writing: [1, 2]))
    }

    @Test func aLogThatIsSmallForTheStateIsToldOnceWithItsSize() throws {
        var settings = try EngineAloneTests().settings()
        settings.snapshotBytes = 400 << 20
        var advice = LogSizeAdvice(settings)
        let log = LogGeometry(segmentBytes: 64 << 20, segments: 19)
        let lines = [300, 640, 700].map { advice.noteSnapshot(stateBytes: $0 << 20, loggedBytes: 400 << 20, in: log) }
        #expect(lines.map { $0?.text.contains("set log.segments to 30 or more") } == [nil, true, nil])
        let later = [700, 1_280].map { advice.noteSlowedWrites(stateBytes: $0 << 20, wantedBytes: 0, in: log) }
        #expect(later.map { $0?.text.contains("set log.segments to 60 or more") } == [nil, true])
    }
}
