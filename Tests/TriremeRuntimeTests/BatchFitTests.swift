// How full a client's batches get where one send, or a slow link, takes less than a whole buffer.
import Testing
import TriremeRuntime

@Suite struct BatchFitTests {
    /// The payload of the first batch, from a client that submits as much as it can.
    private func payloadBytes(commandBytes: Int, sendBytes: Int, linkBytesPerSecond: UInt64) throws -> Int {
        let pool = BufferPool(batchBytes: 61_440, own: 16, receive: 1, reserve: 1)
        let gateway = ClientGateway(pool: pool, windowBatches: 4, wake: {})
        pool.fitBatches(sendBytes: sendBytes, linkBytesPerSecond: linkBytesPerSecond)
        var client = PortClient(port: try #require(gateway.makePort(capacity: 4_096)), capacity: 4_096)
        gateway.turnEnded()
        for tag in 0..<100 as Range<UInt64> {
            _ = [UInt8](repeating: 7, count: commandBytes).withUnsafeBytes { client.submit($0, tag: tag) }
        }
        return try #require(gateway.poll(now: 1, mustSeal: true, pool: pool)).payloadBytes
    }

    @Test(
        arguments: [
            (1_024, 61_952, 0, 59 * 1_024), (1_024, 59_136, 0, 55 * 1_024), (1_024, 1_408, 0, 59 * 1_024),
            (60_000, 59_136, 0, 60_000),
            (1_024, 61_952, 170_000, 15 * 1_024), (1_024, 61_952, 1, 7 * 1_024), (20_000, 61_952, 1, 20_000),
        ] as [(Int, Int, UInt64, Int)])
    func aBatchEndsEarlyButTakesAnyCommand(commandBytes: Int, sendBytes: Int, linkBytesPerSecond: UInt64, wanted: Int)
        throws
    {
        let found = try payloadBytes(
            commandBytes: commandBytes, sendBytes: sendBytes, linkBytesPerSecond: linkBytesPerSecond)
        #expect((wanted..<wanted + 256).contains(found))
    }
}
