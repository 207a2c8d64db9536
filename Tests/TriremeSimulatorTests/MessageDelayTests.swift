// The delays of a command, counted in virtual time, against what PROTOCOL §4 and §7 say.
import Testing
import TriremeCore
import TriremeSimulator

@Suite struct MessageDelayTests {
    private func row(_ name: String, _ ordering: Ordering) throws -> DelayRow {
        let system = try #require(MessageDelays.systems.first { $0.name.hasPrefix(name) })
        return MessageDelays.measure(system.name, system.quorums, ordering)
    }
    private func isAbout(_ value: Double, _ delays: Double) -> Bool { value >= delays && value < delays + 0.1 }

    // Batch and cut → votes: three delays from others, two from the sequencer. In a fast round two from everywhere, and the margin of the due time.
    @Test func aMajorityOfFive() throws {
        let classic = try row("n = 5 (3, 3, 4)", .classic)
        #expect(isAbout(classic.fromSequencer, 2) && isAbout(classic.everywhere, 3), "\(classic)")
        #expect(isAbout(classic.fromOthers.lowerBound, 3) && isAbout(classic.fromOthers.upperBound, 3), "\(classic)")
        let fast = try row("n = 5 (3, 3, 4)", .fast)
        #expect(
            [fast.fromSequencer, fast.fromOthers.upperBound, fast.atOnce].allSatisfy { $0 >= 2 && $0 < 2.2 }, "\(fast)")
    }
    // Where origin and sequencer are a Q2 two delays are enough in a classic round: one of each of two groups.
    @Test func oneOfEachOfTwoGroups() throws {
        let classic = try row("groups 2 × 3", .classic)
        #expect(isAbout(classic.fromOthers.lowerBound, 2) && isAbout(classic.fromOthers.upperBound, 3), "\(classic)")
    }
    // Votes that go to the sequencer first reach the others by its status, or with the next heartbeat: after 5 ms, a quarter of a delay here.
    @Test func gatheredVotesComeAtTheNextHeartbeatAtTheLatest() throws {
        let row = MessageDelays.measure("n = 5", try .standard(members: 5), .classic, gathers: true)
        #expect(isAbout(row.fromSequencer, 2), "\(row)")
        #expect(row.fromOthers.lowerBound >= 3 && (3.05..<3.4).contains(row.fromOthers.upperBound), "\(row)")
    }
    @Test func everyFormIsMeasured() {
        let names = MessageDelays.systems.map(\.name)
        #expect(names.count == 15, "\(names)")
        for form in ["n = 3", "grid", "groups", "weights", "nested"] {
            #expect(names.contains { $0.hasPrefix(form) })
        }
    }
}
