// Empty replies travel as their number, and a batch's others in one piece.
import Testing
import Trireme
import TriremeCore
import TriremeRuntime

@Suite struct ReplyRunsTests {
    /// Batches whose replies end with empty ones, in a ring that is often full, to a client that takes some at a time.
    @Test(arguments: 1...16 as ClosedRange<UInt64>) func everyCommandGetsItsReply(seed: UInt64) throws {
        var random = CoreRandom(seed: seed)
        let reactor = HandReactor()
        let port = try #require(reactor.gateway.makePort(capacity: 4_096, replyBytes: 128))
        reactor.turn()
        var expected: [[UInt8]] = []
        var taken: [[UInt8]] = []
        func drain(_ limit: Int) -> Int {
            let count = port.drain(limit: limit) { taken.append($0.reply.map { Array($0) } ?? [255]) }
            #expect(count <= limit)
            reactor.gateway.turnEnded()
            return count
        }
        for number in 0..<200 as Range<UInt64> {
            let count = Int(random.below(12)) + 1
            for _ in 0..<count {
                while !append(number, to: port) { _ = drain(.max) }
            }
            while let batch = reactor.take() {
                let filled = Int(random.below(UInt64(batch.count) + 1))
                let replies = (0..<filled).map { _ in
                    [UInt8](repeating: UInt8(number & 127), count: Int(random.below(9)))
                }
                let bytes = replies.flatMap { (reply: [UInt8]) -> [UInt8] in
                    let length: [UInt8] = withUnsafeBytes(of: UInt32(reply.count).littleEndian) { Array($0) }
                    return length + reply + [UInt8](repeating: 0, count: -reply.count & 3)
                }
                bytes.withUnsafeBytes { reactor.gateway.executed(count: batch.count, replies: $0, at: .none) }
                expected += replies + [[UInt8]](repeating: [], count: batch.count - filled)
                reactor.free(batch)
            }
            reactor.gateway.turnEnded()
            _ = drain(Int(random.below(7)))
        }
        while drain(3) > 0 {}
        #expect(taken == expected)
    }
}
