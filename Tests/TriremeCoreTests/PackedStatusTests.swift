// The short form of a status says the same as the long one.
import Testing
import TriremeCore

@testable import CoreCluster

@Suite struct PackedStatusTests {
    /// - Parameter bits: the most that a number has.
    private func status(width: Int, bits: UInt64, _ random: inout CoreRandom) -> StatusMessage {
        func number() -> UInt64 { random.next() >> (64 - bits + random.below(bits)) }
        func generation() -> Generation {
            Generation(epoch: UInt32(truncatingIfNeeded: number()), counter: UInt32(truncatingIfNeeded: number()))
        }
        func position() -> Position {
            random.below(4) == 0 ? .empty : Position(generation(), number() | 1, digest: random.next())
        }
        func ballot() -> Ballot { random.below(3) == 0 ? .none : b(UInt32(1 + random.below(2)), 1) }
        var status = StatusMessage()
        (status.number, status.width, status.hasSnapshot) = (StatusNumber(generation(), number() >> 1), width, true)
        (status.promise, status.suspected, status.sequencing) = (ballot(), ballot(), ballot())
        status.votes = VoteRun(ballot: ballot(), first: number(), last: number())
        (status.highestVoted, status.commitIndex, status.executedSlot, status.oldestEntry) = (
            number(), number(), number(), number()
        )
        (status.sentSequence, status.firstProposed, status.lastProposed, status.anyFrom) = (
            number(), number(), number(), number()
        )
        status.waitedForData = UInt32(truncatingIfNeeded: number())
        status.decideMicroseconds = UInt32(truncatingIfNeeded: number())
        status.decideSamples = UInt32(truncatingIfNeeded: number())
        for lane in 0..<width {
            let received = position()
            (status.received[lane], status.durable[lane]) = (received, random.below(2) == 0 ? received : position())
            status.released[lane] = random.below(2) == 0 ? received.sequence : number()
            status.echoes[lane] = StatusNumber(random.below(2) == 0 ? received.generation : generation(), number())
        }
        return status
    }
    private func bytes(_ status: StatusMessage, founders: Int) -> [UInt8] {
        Packet.bytes { status.encode(into: &$0, members: founders) }
    }

    private func fields(_ status: StatusMessage) -> [String] {
        let lanes = (0..<status.width).map {
            "\(status.received[$0]) \(status.received[$0].digest) \(status.durable[$0]) \(status.durable[$0].digest) \(status.released[$0]) \(status.echoes[$0])"
        }
        let arrays = ["received", "durable", "released", "echoes", "marks"]
        return lanes + Mirror(reflecting: status).children.filter { !arrays.contains($0.label!) }.map { "\($0)" }
    }

    @Test(arguments: [8, 24, 64] as [UInt64]) func everyFieldComesBack(bits: UInt64) throws {
        var random = CoreRandom(seed: bits)
        for _ in 0..<300 {
            let width = 5 + Int(random.below(11))
            let (founders, sent) = (1 + Int(random.below(UInt64(width))), status(width: width, bits: bits, &random))
            let short = bytes(sent, founders: founders)
            let back = try #require(short.withUnsafeBytes { StatusMessage.decode($0, members: founders) })
            #expect(fields(back) == fields(sent))
            #expect(short.count < StatusMessage.byteCount(members: width) || bits == 64)
        }
    }

    @Test func theLargestNumbersStillFit() {
        var status = StatusMessage()
        status.width = Limits.members
        for lane in 0..<Limits.members {
            status.received[lane] = Position(Generation(rawValue: .max), .max, digest: 1)
            status.durable[lane] = Position(Generation(rawValue: .max), .max - 1, digest: 1)
            (status.released[lane], status.echoes[lane]) = (
                .max - 1, StatusNumber(Generation(rawValue: .max - 1), .max)
            )
        }
        let sent = bytes(status, founders: Limits.members)
        #expect(sent.count <= Limits.controlBodyBytes)
        #expect(
            sent.withUnsafeBytes { StatusMessage.decode($0, members: Limits.members) }.map(fields) == fields(status))
    }

    @Test func garbageNeverTraps() {
        var random = CoreRandom(seed: 1)
        let whole = bytes(status(width: 15, bits: 16, &random), founders: 15)
        // The fields behind the marks are optional.
        for count in 0..<whole.count - 17 {
            #expect(whole[..<count].withUnsafeBytes { StatusMessage.decode($0, members: 15) } == nil)
        }
        for _ in 0..<5_000 {
            var changed = whole
            let place = Int(random.below(UInt64(whole.count)))
            for index in changed.indices[place...].prefix(1 + Int(random.below(12))) {
                changed[index] |= UInt8(random.below(256))
            }
            let read = changed.withUnsafeBytes { StatusMessage.decode($0, members: 15) }
            #expect(read?.width ?? 15 == 15)
        }
    }
}
