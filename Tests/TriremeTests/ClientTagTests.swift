// Each reply comes with its command's tag, whether tags count up or not.
import Testing
import Trireme
import TriremeCore

@Suite struct ClientTagTests {
    /// Tags repeat, continue each other and pass `UInt64.max`. The client is often full, and polls a few at a time.
    @Test(arguments: 1...8 as ClosedRange<UInt64>) func tagsComeBackInOrder(seed: UInt64) throws {
        var random = CoreRandom(seed: seed)
        let reactor = HandReactor()
        let capacity = Int(seed)
        let port = try #require(reactor.gateway.makePort(capacity: capacity))
        var client = Client(port: port, capacity: capacity, largestCommandBytes: 64)
        reactor.turn()
        var (submitted, answered): ([UInt64], [UInt64]) = ([], [])
        for _ in 0..<300 {
            for _ in 0..<random.below(4) where client.outstanding < capacity {
                let tag = random.below(4) &- 2
                let commands = [UInt64](repeating: 0, count: 1 + Int(random.below(3)))
                let taken = try commands.withUnsafeBytes { try client.submit($0, each: 8, tag: tag) }
                submitted += (0..<UInt64(taken)).map { tag &+ $0 }
            }
            while let batch = reactor.take() {
                reactor.gateway.executed(
                    count: batch.count, replies: UnsafeRawBufferPointer(start: nil, count: 0), at: .none)
                reactor.free(batch)
            }
            client.poll(limit: Int(random.below(6))) { tag, _ in answered.append(tag) }
        }
        client.poll { tag, _ in answered.append(tag) }
        #expect(answered == submitted && answered.count > 100)
    }
}
