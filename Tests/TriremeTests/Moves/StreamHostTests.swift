// Streams between the shards of real hosts, and what a mover and a host work out by themselves.
import Synchronization
import Testing
import TriremeShards

/// Makes pieces small, and holds each back until the next one has overtaken one. From then on it loses a few replies.
private final class ShakyLink: ShardLink {
    private let isHolding: Atomic<Bool> = Atomic(false)
    private let overtaken: Atomic<Bool> = Atomic(false)
    private let laterFragments: Atomic<Int> = Atomic(0)
    private let link: any ShardLink
    var isConnected: Bool { link.isConnected }
    var wasOvertaken: Bool { overtaken.load(ordering: .relaxed) }

    init(_ link: any ShardLink) { self.link = link }

    func submit(_ command: [UInt8], deadline: Deadline?, timeout: Duration?) async throws(TriremeError) -> Reply {
        guard case .stream(.fragment) = command.withUnsafeBytes(TransactionCoding.step) else {
            return try await link.submit(command, deadline: deadline, timeout: timeout)
        }
        if !isHolding.exchange(true, ordering: .relaxed) {
            for _ in 0..<30 where !wasOvertaken { try? await Task.sleep(for: .milliseconds(10)) }
            isHolding.store(false, ordering: .relaxed)
        }
        let answer = try await link.submit(command, deadline: deadline, timeout: timeout)
        if (try? TransactionCoding.standings.decode(answer.reply)) == .refused(.abandoned) {
            overtaken.store(true, ordering: .relaxed)
        } else if wasOvertaken, [0, 3, 4, 8].contains(laterFragments.add(1, ordering: .relaxed).oldValue) {
            throw TriremeError(.outcomeUnknown, "lost")
        }
        return answer
    }
    func read(_ query: [UInt8], _ strength: ReadStrength, timeout: Duration?) async throws(TriremeError) -> Reply {
        var query = query
        if case .nextPiece(let stream, let cursor, _) = query.withUnsafeBytes(TransactionCoding.inquiry) {
            query = TransactionCoding.Encoder().encode(ShardInquiry.nextPiece(stream, from: cursor, bytes: 2_000))
        }
        return try await link.read(query, strength, timeout: timeout)
    }
    func follow(_ kind: FeedKind, from start: FeedStart) throws(TriremeError) -> any ShardSource {
        try link.follow(kind, from: start)
    }
    func close(timeout: Duration) {}
}

extension ShardHostTests {
    @Suite struct Streams {
        private let range = ShardKey("bar").range

        private func start(_ cluster: Hosts, orders: UInt64) async throws -> [ServiceHost<Exchange>] {
            var hosts: [ServiceHost<Exchange>] = []
            for id in 0..<2 { hosts.append(try await cluster.start(id, format: true, service: Exchange())) }
            for (shard, host) in hosts.enumerated() {
                let rounds = TransactionRounds(host.raw.router, .init())
                try await eventually { (try? await rounds.streams(of: shard, .linearizable))?.canStream == true }
            }
            try await withThrowingDiscardingTaskGroup { [host = hosts[0]] group in
                for lane in 0..<100 as Range<UInt64> {
                    group.addTask {
                        for id in stride(from: lane, to: orders, by: 100) {
                            try await host.submit(.init(id: id, symbol: "bar", quantity: 1), timeout: .seconds(60))
                        }
                    }
                }
            }
            return hosts
        }
        private func isClean(_ shard: Int, of host: ServiceHost<Exchange>) async throws -> Bool {
            let report = try await TransactionRounds(host.raw.router, .init()).streams(of: shard, .linearizable)
            return report?.traces.isEmpty == true && report?.clearing == nil
        }

        @Test func aRangeGoesThereAndBackUnderWrites() async throws {
            let cluster = try Hosts(2, shards: [[0], [1]])
            let hosts = try await start(cluster, orders: 10_000)
            let writer = Task {
                var writes = 0
                while !Task.isCancelled {
                    let order = Exchange.Order(
                        id: UInt64(writes * 7_919 % 10_000), symbol: "bar", quantity: 2 + writes / 10_000)
                    try await Task { _ = try await hosts[1].submit(order, timeout: .seconds(60)) }.value
                    writes += 1
                }
                return writes
            }
            for target in [1, 0, 1] {
                #expect(try await hosts[0].move(ranges: [range], to: target).movedBytes > 300_000)
            }
            writer.cancel()
            let writes = try await writer.value
            #expect(try await hosts[0].query("bar", timeout: .seconds(60)) == 10_000 + writes)
            try await eventually { try await isClean(0, of: hosts[0]) }
            var told: [Bool] = []
            for try await event in hosts[1].events(of: [1], after: nil).prefix(3) {
                if case .moved(let change) = event.value, change.ranges.all == [range] {
                    told.append(change.hasArrived)
                }
            }
            #expect(told == [true, false, true])
        }

        @Test func aPieceThatOvertakesTheLastOneIsSentAgain() async throws {
            let cluster = try Hosts(2, shards: [[0], [1]])
            let hosts = try await start(cluster, orders: 3_000)
            let links = try (0..<2).map { ShakyLink(try hosts[0].raw.router.link(to: $0)) }
            let router = ShardRouter(ShardAtlas(try cluster.configuration.shardMap)) { links[$0.id] }
            _ = try await Mover(Coordinator(router, .init()), to: 1).move(KeyRanges([range]), progress: nil)
            #expect(links[1].wasOvertaken)
            #expect(try await hosts[1].query("bar", timeout: .seconds(60)) == 3_000)
        }

        @Test func theHostsCleanUpAfterADeadMover() async throws {
            let cluster = try Hosts(2, shards: [[0], [1]])
            let hosts = try await start(cluster, orders: 1_000)
            let rounds = TransactionRounds(hosts[0].raw.router, .init())
            let request = RangeMove.Request(id: .init(1), source: 0, target: 1, ranges: KeyRanges([range]))
            guard case .streaming(let stream) = try await rounds.send(.begin(request), to: 0) else {
                throw TransactionRefusal.malformed
            }
            #expect(try await rounds.send(.expect(stream), to: 1) == .done)
            #expect(try await hosts[1].move(ranges: [range], to: 1).movedRanges == 1)
            for shard in 0..<2 { try await eventually { try await isClean(shard, of: hosts[0]) } }
        }

        @Test func piecesGrowOnALongWayAndBehindWrites() {
            var (near, far) = (StreamPace(), StreamPace())
            #expect(
                near.note(took: .microseconds(500), isBehind: false) > .zero
                    && near.pieceBytes == StreamPace.bytesMinimum)
            _ = far.note(took: .milliseconds(100), isBehind: false)
            #expect(far.pieceBytes == StreamPace.bytesMaximum)
            #expect(
                near.note(took: .microseconds(500), isBehind: true) == .zero
                    && near.pieceBytes == 2 * StreamPace.bytesMinimum)
        }

        @Test func aChosenPaceSetsThePauses() {
            var pace = StreamPace()
            #expect(
                pace.note(bytes: 1 << 19, took: .milliseconds(100), bytesPerSecond: Double(1 << 20))
                    == .milliseconds(400))
            #expect(
                pace.note(bytes: 1 << 19, took: .zero, bytesPerSecond: .infinity) == .zero
                    && pace.pieceBytes == StreamPace.bytesMaximum)
        }

        @Test func aNumberIsTheSameKeyAsItsDigits() {
            for number in (0..<64).flatMap({ [Int64.max >> $0, Int64.min >> $0] }) {
                #expect(ShardKey(number) == ShardKey(utf8: "\(number)"))
            }
        }

        @Test func aCopyThatCannotCatchUpEnds() {
            var (progress, cursor, now) = (StreamProgress(rangeBytes: 1 << 20), StreamCursor(), ContinuousClock.now)
            func goesOn(walk: UInt64?, backlog: Int, mebibytes: Int, seconds: Int) -> Bool {
                (cursor.walk, now) = (walk, now + .seconds(seconds))
                return progress.goesOn(at: cursor, backlog: backlog, copiedBytes: mebibytes << 20, now: now)
            }
            #expect(
                goesOn(walk: 1, backlog: 9, mebibytes: 0, seconds: 0)
                    && goesOn(walk: 2, backlog: 9, mebibytes: 900, seconds: 60))
            #expect(!goesOn(walk: 2, backlog: 0, mebibytes: 1_200, seconds: 1))
            #expect(
                goesOn(walk: nil, backlog: 9, mebibytes: 1_200, seconds: 1)
                    && goesOn(walk: nil, backlog: 8, mebibytes: 1_200, seconds: 9))
            #expect(!goesOn(walk: nil, backlog: 8, mebibytes: 1_200, seconds: 9))
        }

        @Test func freeMemoryIsTheLessOfMachineAndGroup() {
            let (machine, process) = (
                "MemFree: 1 kB\nMemAvailable:    4096 kB\n", "RssAnon:\t  1024 kB\nRssFile:\t 999 kB\n"
            )
            #expect(
                [nil, 2 << 20, 1].map { FreeMemory.bytes(machine: machine, process: process, limit: $0) } == [
                    4 << 20, 1 << 20, 0,
                ])
            #expect(FreeMemory.bytes(machine: nil, process: nil, limit: nil) == nil)
        }
    }
}
