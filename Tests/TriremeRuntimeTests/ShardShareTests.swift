// What the shards of one host divide, and the memory that a shard at rest gives back.
import CTrireme
import Testing
import TriremeRuntime

@Suite struct ShardShareTests {
    private let second: UInt64 = 1_000_000_000

    @Test func onlyShardsThatCatchUpOverTheSameDeviceDivideItsShare() {
        let shards = (0..<20).map { Sharers(of: #function, shard: $0) }
        #expect(shards[0].divisor(ofPercent: 10, now: second) == 1)
        #expect(shards[1].divisor(ofPercent: 10, now: second) == 2)
        #expect(Sharers(of: #function + " other", shard: 2).divisor(ofPercent: 10, now: second) == 1)
        #expect(shards.map { $0.divisor(ofPercent: 10, now: second) }.last == 10, "each keeps 1 %")
        #expect(shards[0].divisor(ofPercent: 10, now: 3 * second) == 1)
    }

    @Test func allShardsOfAHostHaveToFitIntoItsContainer() {
        let limits = ContainerLimits(memoryBytes: 256 << 20)
        #expect(limits.refusal(bufferBytes: 30 << 20, shards: 4) == nil)
        #expect(limits.refusal(bufferBytes: 30 << 20, shards: 5)?.contains("5 busy shards take 278 MiB") == true)
    }

    @Test func aShardAtRestGivesBackOnlyBuffersThatNobodyNeeds() throws {
        let bytes = BufferPool.regionBytes(batchBytes: 16_384, own: 3, receive: 2, reserve: 0)
        var region = trm_region()
        try #require(trm_region_reserve(bytes, -1, &region) == 0)
        defer { trm_region_unmap(&region) }
        let memory = UnsafeMutableRawBufferPointer(start: region.base, count: bytes)
        memory.initializeMemory(as: UInt8.self, repeating: 1)
        let pool = BufferPool(batchBytes: 16_384, own: 3, receive: 2, reserve: 0, region: memory)
        pool.hold(1, .repair)
        pool.holdForSend(2)
        var trim = BufferTrim()
        func turn(isResting: Bool = true, at seconds: UInt64) -> UInt64 {
            // Buffer 4 has a batch that came early.
            trim.turn(isResting: isResting, trafficBytes: 1 << 20, pool: pool, now: seconds * second) { $0 == 3 }
        }
        #expect(turn(at: 1) + turn(isResting: false, at: 2) + turn(at: 3) + turn(at: 4) == 0)
        #expect(turn(at: 5) == 2 && turn(at: 6) == 0)
        func contents(at offset: Int) -> [UInt8] {
            (0..<5).map { pool.frame($0).load(fromByteOffset: offset, as: UInt8.self) }
        }
        #expect(contents(at: 4_095) == [1, 1, 1, 1, 1])
        #expect(contents(at: 4_096) == [0, 1, 1, 0, 1] && contents(at: 16_383) == [0, 1, 1, 0, 1])
    }
}
