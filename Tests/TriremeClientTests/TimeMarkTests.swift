// What a client does for a merge, and what it takes for a shard map.
import Testing
import TriremeClient
import TriremeClientProtocol

private let cluster = ClusterID(high: 1, low: 2)

@Suite struct TimeMarkTests {
    private let conversation: Conversation = Conversation(RemoteSettings(addresses: []))

    /// The times that the next write asks for.
    private func asked() throws -> [UInt64] {
        let output = StreamBuffer()
        _ = conversation.write(to: output, now: 0, clock: ReplicaClock())
        var times: [UInt64] = []
        while let frame = Frame(output.bytes), let body = frame.body {
            if case .awaitTime(0, let time) = try ClientMessage(kind: frame.kind, body: body) { times.append(time) }
            output.removeFirst(frame.totalBytes)
        }
        return times
    }
    /// Returns the times of the entries that the caller gets.
    @discardableResult private func take(_ message: ReplicaMessage) throws -> [UInt64] {
        var times: [UInt64] = []
        _ = try conversation.take(message, of: cluster, entries: { times.append($1.timestamp) }, { _, _, _ in })
        return times
    }
    private func entry(at time: UInt64) -> ReplicaMessage {
        let (position, nothing) = (
            FeedPosition(cluster: cluster, slot: time, index: 0, number: 0),
            UnsafeRawBufferPointer(start: nil, count: 0)
        )
        return .entry(id: 0, FeedEntry(position: position, timestamp: time, session: nil, version: 1, value: nothing))
    }

    @Test func eachConnectionIsAskedOnceUntilTheTimeIsPassed() throws {
        try conversation.subscribe(to: .events, from: .first, tag: 9)
        #expect(try asked() == [])
        for _ in 0..<2 { conversation.ask(tag: 9, beyond: 50) }
        #expect(try asked() == [50] && asked() == [])
        try take(.passed(id: 0, time: 50))
        conversation.disconnect(at: 0)
        #expect(try asked() == [50])
        try take(.passed(id: 0, time: 51))
        conversation.disconnect(at: 0)
        conversation.ask(tag: 9, beyond: 50)
        #expect(try asked() == [] && conversation.progress(of: 9)?.passed == 51)
    }

    @Test func aReplicaThatKeepsMoreSendsNothingBeforeAMark() throws {
        try conversation.subscribe(to: .events, from: .oldestKept, tag: 9)
        try take(.passed(id: 0, time: 50))
        conversation.disconnect(at: 0)
        #expect(try [48, 49, 50, 51].flatMap { try take(entry(at: $0)) } == [50, 51])
    }
}

@Suite struct ShardMapMessageTests {
    private static let shard: ShardMap.Entry = ShardMap.Entry(
        id: 3, cluster: ClusterID(high: 5, low: 6), ranges: [0...16_383], addresses: ["b:4", "a:4", "no address"])

    /// - Parameter change: a `u32` and its offset in the body.
    private func decoded(changing change: (offset: Int, word: UInt32)? = nil) throws -> ShardMap? {
        let buffer = StreamBuffer()
        ReplicaMessage.map(try ShardMap(cluster: cluster, shards: [Self.shard])).write(to: buffer)
        if let change { buffer.replace(at: ClientProtocol.headerBytes + change.offset, with: change.word) }
        defer { withExtendedLifetime(buffer) {} }
        let frame = try #require(Frame(buffer.bytes))
        guard case .map(let map) = try ReplicaMessage(kind: frame.kind, body: frame.body!) else { return nil }
        return map
    }

    @Test func aMapArrivesAsItWasSent() throws { #expect(try decoded()?.shards == [Self.shard]) }

    @Test(arguments: [
        (16, UInt32(1_025), "1025 shards"), (20, 1_024, "id 1024"), (44, 1, "no shard has the range 0"),
        (44, 20_000, "20000 to 16383"), (48, 16_384, "0 to 16384"), (52, 257, "257 addresses"),
    ])
    func aWrongMapIsRefused(offset: Int, word: UInt32, words: String) {
        let error = #expect(throws: Malformed.self) { try decoded(changing: (offset, word)) }
        #expect(error?.reason.contains(words) == true, "\(String(describing: error))")
    }

    @Test func aShardsSettingsPinItAndBeginAtTheNamedHost() {
        let settings = RemoteSettings(addresses: ["a:1"]).ofShard(Self.shard)
        #expect(settings.cluster == Self.shard.cluster && settings.addresses == ["a:4", "b:4"])
    }
}
