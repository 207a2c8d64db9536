// An outcome finds its command by number, so it may come before those of earlier commands.
import Testing
import TriremeCore
import TriremeRuntime

@Suite struct OvertakingTests {
    /// Runs of commands are answered in any order, through a ring that is often full, to a client that takes some at a time.
    @Test(arguments: 1...16 as ClosedRange<UInt64>) func everyTagGetsItsOwnOutcome(seed: UInt64) throws {
        var random = CoreRandom(seed: seed)
        let reactor = HandReactor()
        let port = try #require(reactor.gateway.makePort(capacity: 12, replyBytes: 128))
        var client = PortClient(port: port, capacity: 12)
        defer { client.leave() }
        reactor.turn()
        // By command number. Most tags count up, so that they form runs which an outcome has to split.
        var tags: [UInt64] = []
        var unanswered: [UInt64] = []
        // A reply is its command's tag; nil stands for an unknown outcome.
        var expected: [[UInt64?]] = []
        var collected: [[UInt64?]] = []
        func collect(limit: Int) -> Int {
            defer { reactor.gateway.turnEnded() }
            return client.collect(limit: limit) { collected.append([$0, $1.reply?.loadUnaligned(as: UInt64.self)]) }
        }
        while tags.count < 300 || !unanswered.isEmpty {
            for _ in 0..<random.below(6) where tags.count < 300 {
                let tag = (tags.last ?? 0) + (random.below(4) == 0 ? 100 : 1)
                guard withUnsafeBytes(of: tag, { client.submit($0, tag: tag) }) == nil else { break }
                unanswered.append(UInt64(tags.count))
                tags.append(tag)
            }
            if !unanswered.isEmpty {
                let first = unanswered[Int(random.below(UInt64(unanswered.count)))]
                var end = first + 1
                while unanswered.contains(end), random.below(2) == 0 { end += 1 }
                unanswered.removeAll { (first..<end).contains($0) }
                let answered = tags[Int(first)..<Int(end)]
                let isKnown = random.below(4) > 0
                let replies: [UInt32] = answered.flatMap { [8, UInt32($0), 0] }
                replies.withUnsafeBytes { reactor.gateway.answer(port, first..<end, replies: isKnown ? $0 : nil) }
                for tag in answered { expected.append([tag, isKnown ? tag : nil]) }
            }
            _ = collect(limit: Int(random.below(4)))
        }
        for _ in 0..<100 { _ = collect(limit: 3) }
        #expect(collected == expected && client.outstanding == 0)
    }
}
