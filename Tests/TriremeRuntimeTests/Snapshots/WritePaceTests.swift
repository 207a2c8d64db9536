// How the log is made to last until a snapshot is durable.
import Testing
import TriremeRuntime

@Suite struct WritePaceTests {
    static let second: UInt64 = 1_000_000_000
    static let batchBytes = 61_440

    /// One replica of three writes as much as it may for ten seconds, while a snapshot of 1,000 blocks takes them, and others write `others` bytes
    /// beside each of its batches. Returns what it wrote, and what all wrote.
    private func write(free: UInt64, others: UInt64) -> (own: UInt64, all: UInt64) {
        var pace = WritePace()
        pace.tookBlock(nanoseconds: Self.second / 100)
        var (own, end) = (UInt64(0), UInt64(0))
        for millisecond in 0..<UInt64(10_000) {
            pace.turn(
                now: Self.second + millisecond * 1_000_000, free: free - min(free, end),
                blocksLeft: 1_000 - millisecond / 10,
                end: end, members: 3)
            guard pace.isOpen else { continue }
            pace.took(ownBytes: Self.batchBytes)
            own += UInt64(Self.batchBytes)
            end += UInt64(Self.batchBytes) + others
        }
        return (own, end)
    }

    @Test func theLogLastsUntilTheSnapshotIsDurable() {
        let free: UInt64 = 100 << 20
        let written = write(free: free, others: 0)
        #expect(written.all < free, "it never runs full")
        #expect(written.all > free / 2, "and what is free is used")
    }

    @Test func eachReplicaHasItsShareHoweverMuchOthersWrite() {
        let free: UInt64 = 1_000 << 20
        let written = write(free: free, others: 10 << 20)
        #expect(written.own > 0 && written.all > free / 2)
        var pace = WritePace()
        pace.tookBlock(nanoseconds: Self.second / 100)
        pace.turn(now: Self.second, free: free, blocksLeft: 1_000, end: 0, members: 3)
        // The others alone use up far more than the pace.
        pace.turn(now: Self.second + 1, free: free, blocksLeft: 1_000, end: free, members: 3)
        #expect(pace.isOpen)
        while pace.isOpen { pace.took(ownBytes: Self.batchBytes) }
        let opensAt = pace.opensAt
        #expect(opensAt > Self.second + 1 && opensAt < Self.second + Self.second / 10)
        pace.turn(now: opensAt, free: free, blocksLeft: 1_000, end: free, members: 3)
        #expect(pace.isOpen)
    }

    @Test func aTurnSealsNoMoreThanThePaceHasEarned() {
        var pace = WritePace()
        pace.tookBlock(nanoseconds: Self.second)
        var (end, sealed) = (UInt64(0), [Int]())
        for tenth in 10..<UInt64(60) {
            pace.turn(now: tenth * Self.second / 10, free: 40 << 20, blocksLeft: 100, end: end, members: 3)
            sealed.append(0)
            while pace.isOpen, sealed[sealed.count - 1] < 8 {
                pace.took(ownBytes: Self.batchBytes)
                end += UInt64(Self.batchBytes)
                sealed[sealed.count - 1] += 1
            }
        }
        #expect(sealed.dropFirst().max() == 1 && (24...26).contains(sealed.dropFirst().reduce(0, +)))
    }

    @Test func aSlowRateIsEarnedInTheShortestTurns() {
        var pace = WritePace()
        pace.tookBlock(nanoseconds: Self.second)
        pace.turn(now: Self.second, free: 1 << 20, blocksLeft: 1_000, end: 0, members: 1)
        // What the others append counts for all; then this replica uses up its own share.
        pace.turn(now: Self.second + 1, free: 1 << 20, blocksLeft: 1_000, end: 400_000, members: 1)
        while pace.isOpen { pace.took(ownBytes: 4_096) }
        var now = Self.second
        while !pace.isOpen, now < 20 * Self.second {
            // Less than a byte in each.
            now += 500_000
            pace.turn(now: now, free: 1 << 20, blocksLeft: 1_000, end: 400_000, members: 1)
        }
        #expect(pace.isOpen)
    }

    @Test func othersAreReleasedAtThePace() {
        var pace = WritePace()
        pace.tookBlock(nanoseconds: Self.second / 100)
        var released = 0
        for millisecond in 0..<UInt64(1_000) {
            pace.turn(
                now: Self.second + millisecond * 1_000_000, free: 100 << 20, blocksLeft: 1_000, end: 0, members: 3)
            while pace.mayRelease(bytes: Self.batchBytes) { released += Self.batchBytes }
        }
        #expect(released > 6 << 20 && released < 9 << 20, "\(released) in a second of ten")
    }

    /// The pace allows 7.8 GB/s, and a turn of a millisecond brings 1.2 MB.
    @Test func aLogWithRoomHoldsNobodyBackInLongTurns() {
        var pace = WritePace()
        pace.tookBlock(nanoseconds: Self.second / 100)
        var held = 0
        for turn in 0..<UInt64(100) {
            let end = turn * 20 * UInt64(Self.batchBytes)
            pace.turn(now: Self.second + turn * 1_000_000, free: 1_000 << 20, blocksLeft: 10, end: end, members: 3)
            for _ in 0..<10 {
                if !pace.isOpen || !pace.mayRelease(bytes: Self.batchBytes) { held += 1 }
                pace.took(ownBytes: Self.batchBytes)
            }
        }
        #expect(held == 0)
    }

    /// The snapshot takes ten seconds, so 1,000 places allow 75 batches a second.
    @Test(arguments: [(1_000, 75...85), (1, 0...6)] as [(UInt64, ClosedRange<Int>)]) func theIndexesLastInAnyLog(
        places: UInt64, batches: ClosedRange<Int>
    ) {
        var (pace, sealed) = (WritePace(), 0)
        pace.tookBlock(nanoseconds: Self.second / 100)
        for millisecond in 0..<UInt64(1_000) {
            let now = Self.second + millisecond * 1_000_000
            pace.turn(
                now: now, free: 256 << 30, places: places, blocksLeft: 1_000, end: UInt64(sealed) * 4_096, members: 3)
            guard pace.opensAt <= now + 1 else { continue }
            pace.took(ownBytes: 4_096)
            sealed += 1
        }
        #expect(batches.contains(sealed))
    }

    @Test func aSlowPaceBeginsWithoutTheBurstOfAFastOne() {
        var pace = WritePace()
        pace.tookBlock(nanoseconds: Self.second)
        pace.rest(now: Self.second, end: 0, members: 3)
        pace.turn(now: Self.second + 1, free: 1 << 20, blocksLeft: 1_000, end: 0, members: 3)
        var released = 0
        while pace.mayRelease(bytes: Self.batchBytes) { released += 1 }
        #expect(released == 5)
    }

    @Test func aLogIsWantedThatHoldsThreeSnapshots() {
        var pace = WritePace()
        pace.tookBlock(nanoseconds: Self.second / 100)
        for second in 1...5 {
            pace.rest(now: UInt64(second) * Self.second, end: UInt64(second) * 1_000_000, members: 3)
        }
        #expect(pace.bytesDuring(blocks: 1_000) == 10_000_000)
        #expect(pace.bytesWanted(blocks: 1_000) == 30_000_000)
        #expect(pace.nanosecondsUntilFull(free: 5_000_000) == 5 * Self.second)
        pace.turn(now: 6 * Self.second, free: 0, blocksLeft: 1_000, end: 6_000_000, members: 3)
        pace.rest(now: 7 * Self.second, end: 7_000_000, members: 3)
        #expect(pace.isOpen, "nothing is held back without a snapshot")
    }
}
