// Which host the benchmark's verdict names for a slow network.
import Testing
import TriremeBench

@Suite struct SlowLinkTests {
    private func find(among hosts: Int, _ rate: (SlowLink.Pair) -> Double) -> SlowLink? {
        SlowLink(Dictionary(uniqueKeysWithValues: SlowLink.pairs(among: hosts).map { ($0, rate($0)) }))
    }

    @Test(arguments: [3, 4, 15]) func aLinkThatIsSlowInEitherDirectionIsNamed(hosts: Int) {
        for slow in 0..<hosts {
            #expect(find(among: hosts) { $0.to == slow ? 2.5e6 : 1e8 }?.host == slow)
            #expect(find(among: hosts) { $0.from == slow ? 2.5e6 : 1e8 }?.host == slow)
            #expect(find(among: hosts) { [$0.from, $0.to].contains(slow) ? 2.5e6 : 1e8 }?.host == slow)
        }
    }

    @Test func equalLinksAndOneSlowPathNameNoHost() {
        #expect(find(among: 3) { 1e8 - Double($0.to) * 2e7 } == nil)
        #expect(find(among: 3) { $0 == .init(from: 0, to: 1) ? 2.5e6 : 1e8 } == nil)
        #expect(find(among: 5) { [1, 2].contains($0.from) || [1, 2].contains($0.to) ? 2.5e6 : 1e8 } == nil)
        #expect(find(among: 2) { _ in 2.5e6 } == nil)
    }
}
