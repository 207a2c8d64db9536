// The requests of one key follow it through shards that are removed meanwhile.
import Testing
import TriremeClient

@Suite struct MovedQueueTests {
    @Test func aRequestPassesARemovedShardBehindThoseThatItHandsBack() {
        var queue = MovedQueue<String>()
        let heir: (Int) -> Int? = { $0 == 1 ? 2 : nil }
        queue.append("second", .to(1))
        #expect(queue.step(heir: heir, hasRequests: { _ in true }) == .wait)
        queue.append("first", .backFrom(1))
        #expect(queue.step(heir: heir, hasRequests: { _ in false }) == .passed)
        for wanted in ["first", "second"] {
            #expect(queue.step(heir: heir, hasRequests: { _ in false }) == .send(to: 2))
            #expect(queue.popFirst()?.request == wanted)
        }
    }

    /// The key has moved from each shard to the next, and the last one has it.
    @Test func theyArriveInOrderWheneverShardsAreRemoved() {
        for seed in 0..<500 as Range<UInt64> {
            var (dice, queue, removed) = (Dice(state: seed), MovedQueue<Int>(), Set<Int>())
            var held = [Array(0..<8), [], [], [], []]
            for _ in 0..<2_000 {
                let shard = dice.below(4)
                switch dice.below(30) {
                case 0: removed.insert(shard)
                case 1..<18 where !held[shard].isEmpty:
                    queue.append(held[shard].removeFirst(), removed.contains(shard) ? .backFrom(shard) : .to(shard + 1))
                case 18... where queue.count > 0:
                    let step = queue.step(
                        heir: { removed.contains($0) ? $0 + 1 : nil }, hasRequests: { !held[$0].isEmpty })
                    if case .send(let target) = step, let (request, _) = queue.popFirst() {
                        held[target].append(request)
                    }
                default: break
                }
            }
            #expect(held[4] == Array(0..<8), "seed \(seed)")
        }
    }
}
