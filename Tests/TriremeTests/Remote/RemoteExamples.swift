// The examples of docs/coding/remote-clients.md, which has them word for word (DocumentedCodeTests).
import Testing
import Trireme
import TriremeClient
import TriremeServer

@Suite(.serialized, .timeLimit(.minutes(5))) struct RemoteExamples {
    private typealias Ledger = EmbeddingExamples.Ledger
    private let cluster = TestCluster(members: 1, durability: .memory)

    @Test func aTypedServiceIsReachedFromAnotherHost() async throws {
        let (replica, address) = (try await cluster.start(0, format: true, service: Ledger()), "127.0.0.1:0")
        let listener = try replica.listen(on: address)
        let addresses = [listener.address]
        let ledger = try await RemoteService<Ledger>(RemoteSettings(addresses: addresses))
        let (balance, position) = try await ledger.submitWithPosition(.book(account: 7, amount: -5))
        let sameBalance = try await ledger.query(7, .atLeast(position))
        for try await event in ledger.events(after: nil) {
            if case .overdrawn(account: 7) = event.value { break }
        }
        await ledger.close()
        #expect(balance == -5 && sameBalance == -5)
    }

    struct Votes: ShardedService {
        typealias Event = String
        var counts: [String: Int] = [:]

        static func key(of name: String) -> ShardKey { ShardKey(text: name) }
        static func key(ofQuery name: String) -> ShardKey { ShardKey(text: name) }
        mutating func execute(_ name: String, in context: inout Context) -> Int {
            counts[name, default: 0] += 1
            context.emit(name)
            return answer(name)
        }
        func answer(_ name: String) -> Int { counts[name] ?? 0 }
    }

    @Test func aShardedServiceIsReachedByKey() async throws {
        let shards = try await ListeningShards([[0], [0]]).start {
            try await $0.start($1, format: true, service: Votes())
        }
        let addresses = [shards.address()]
        let votes = try await RemoteShardedService<Votes>(RemoteSettings(addresses: addresses))
        try await votes.submit("ada")
        let count = try await votes.query("ada")
        var feed = votes.events(after: nil).makeAsyncIterator()
        let first = try await feed.next()
        let stored = feed.cursor.description
        await votes.close()
        let shard = try shards.file.shardMap.shard(of: "ada")
        #expect(count == 1 && first?.value == "ada" && ShardCursor(stored)?.positions == [shard: first!.position])
    }

    @Test func theFastClientSubmitsAndCollects() async throws {
        try await cluster.start(0, format: true, Turnstile())
        let settings = RemoteSettings(addresses: [try cluster.replicas[0]!.listen(on: "127.0.0.1:0").address])
        #expect(try await onThread { try Self.send([1], settings) } == 100_000)
    }

    private static func send(_ order: [UInt8], _ settings: RemoteSettings) throws -> Int {
        var replies = 0
        let client = try RemoteClient(settings)
        var next: UInt64 = 0
        while next < 100_000 || client.outstanding > 0 {
            while next < 100_000, client.outstanding < settings.outstanding {
                try client.submit(order.span.bytes, tag: next)
                next += 1
            }
            client.collect(waitingAtMost: .seconds(1)) { tag, outcome, _ in
                switch outcome {
                case .reply: replies += 1
                case .refused(let error): print(tag, "was not executed: \(error)")
                case .unknown(let error): print(tag, "may have been executed: \(error)")
                }
            }
        }
        client.close()
        return replies
    }
}
