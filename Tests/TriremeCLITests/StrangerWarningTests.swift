// What `trireme status` says of datagrams that do not come from a member's address.
import Testing
import TriremeAdmin

@Suite struct StrangerWarningTests {
    static let second: UInt64 = 1_000_000_000
    static let now: UInt64 = 1_800_000_000 * second

    static func warning(_ counters: [String: UInt64]) -> String? {
        StrangerWarning.line("replica 0", { counters[$0] ?? 0 }, now: now)?.text
    }

    @Test func theAddressAndTheMemberAreNamed() throws {
        let counters: [String: UInt64] = [
            "strangerAddress": 10 << 24 | 9, "strangerMember": 2,
            "strangerHeardNanoseconds": Self.now - 3 * Self.second,
            "droppedAddress": 1_234,
        ]
        let line = try #require(Self.warning(counters))
        #expect(line.hasPrefix("replica 0 drops datagrams that 10.0.0.9 sends as replica 2"))
        #expect(line.contains("1,234 so far, the last 3 s ago"))
        #expect(line.contains("clusterID") && line.contains("formerAddress"))
    }

    @Test func nobodyIsWarnedOfWhatHasEnded() {
        #expect(Self.warning([:]) == nil, "also of a page that an older program writes")
        let heard = Self.now - 3_600 * Self.second
        #expect(Self.warning(["strangerAddress": 10 << 24 | 9, "strangerHeardNanoseconds": heard]) == nil)
    }
}
