// Seeded runs: replicas with any threads and settings, which restore each other's snapshots, against one that keeps everything.
import Foundation
import Synchronization
import Testing
import Trireme
import TriremeCore
import TriremeExecution
import TriremeRuntime

@Suite struct FeedModelTests {
    /// Moves between replicas with its place.
    private struct Consumer {
        let kind: FeedKind
        var reader: JournalReader
        var seen: [(after: FeedPlace, entries: [Kept])] = []

        mutating func read(limit: Int, or other: HandReplica) {
            let after = reader.place
            let (entries, end) = reader.take(limit: limit)
            seen.append((after, entries))
            guard case .trimmed(let oldest) = end else { return }
            #expect(oldest > reader.place)
            reader = other.reader(of: kind, after: oldest)
        }
    }

    @Test(arguments: 1...12 as ClosedRange<UInt64>) func noConsumerSeesAGapOrADuplicate(seed: UInt64) throws {
        var random = CoreRandom(seed: seed)
        func draw(_ bound: Int) -> Int { Int(random.below(UInt64(bound))) }
        func settings() -> FeedSettings {
            FeedSettings(events: [0, 1, 9_000, 1 << 20][draw(4)], commands: [0, 1, 9_000, 1 << 20][draw(4)])
        }
        let partitions = draw(5)
        let shapes = [(partitions, 0)] + (0..<2).map { _ in (partitions, draw(max(1, partitions) + 1)) }
        let cluster = HandCluster(shapes, feeds: FeedSettings(events: 1 << 30, commands: 1 << 30))
        for replica in cluster.replicas[1...] {
            replica.feeds = settings()
            replica.restart()
        }
        var consumers = (0..<6).map {
            Consumer(kind: FeedKind.allCases[$0 % 2], reader: cluster[1].reader(of: FeedKind.allCases[$0 % 2]))
        }
        var (session, number) = (try cluster.open(idle: 300), UInt64(0))
        for _ in 0..<120 {
            cluster.time += UInt64(draw(40))
            for _ in 0..<draw(8) {
                let command = Scribe.command(
                    UInt8(draw(10) == 0 ? 128 + draw(4) : draw(8)), reply: UInt8(draw(4) == 0 ? draw(60) : draw(2)),
                    timer: UInt8(draw(3) * 30), bytes: draw(40) == 0 ? 9_000 : 3 + draw(200))
                number += UInt64(draw(2))
                cluster[0].client.send(command, draw(2) == 0 ? Envelope(session, number) : Envelope())
            }
            cluster.order([HandBatch([], count: 0, form: .plain)] + cluster[0].sealAll())
            _ = cluster[0].client.outcomes()
            cluster[1 + draw(2)].step(draw(4))
            switch draw(16) {
            case 0:
                cluster.ask(.close, session)
                (session, number) = (try cluster.open(idle: 300), 0)
            case 1:
                let kind = FeedKind.allCases[draw(2)]
                cluster.hold(
                    [.make, .advance, .release][draw(3)], "\(kind)", kind, at: .end(of: cluster.slot / 2),
                    bound: 1 + draw(30_000))
            case 2, 3:
                let (bytes, target) = (try cluster[draw(3)].snapshot(), cluster[1 + draw(2)])
                target.settle()
                if draw(2) == 0 {
                    target.feeds = settings()
                    target.restart()
                }
                try target.restore(bytes, pieceBytes: 1 + draw(3_000), slot: cluster.slot)
            default: break
            }
            let (one, other) = (draw(consumers.count), cluster[1 + draw(2)])
            if draw(3) == 0 {
                consumers[one].reader = other.reader(of: consumers[one].kind, after: consumers[one].reader.place)
            }
            for _ in 0..<3 { consumers[draw(consumers.count)].read(limit: draw(300), or: other) }
        }
        cluster.settle()

        let all = Dictionary(uniqueKeysWithValues: FeedKind.allCases.map { ($0, cluster[0].read($0).entries) })
        let executed = cluster[0].notes.flatMap(\.events).compactMap { note -> (OrderPosition, UInt8, UInt64)? in
            guard case .command(_, let sum, let position, let session) = note else { return nil }
            return (position, sum, session ?? 0)
        }.sorted { $0.0 < $1.0 }
        #expect(
            all[.commands]!.elementsEqual(executed) {
                $0.place == FeedPlace($1.0.slot, $1.0.index) && Scribe.sum($0.value) == $1.1 && $0.session == $1.2
            })
        #expect(all[.events]!.count { $0.value[0] == 1 } == all[.commands]!.reduce(0) { $0 + Int($1.value[1]) })
        func expect(_ entries: [Kept], of kind: FeedKind, after place: FeedPlace, areAll: Bool) {
            let rest = all[kind]!.drop { $0.place <= place }
            let isRight = areAll ? rest.elementsEqual(entries) : rest.starts(with: entries)
            #expect(isRight, "\(kind) after \(place)")
        }
        for consumer in consumers {
            for (after, entries) in consumer.seen { expect(entries, of: consumer.kind, after: after, areAll: false) }
        }
        for replica in cluster.replicas[1...] {
            #expect(replica.host.feedBoard.facts == cluster[0].host.feedBoard.facts)
            for kind in FeedKind.allCases {
                guard let oldest = replica.oldest(kind) else { continue }
                expect(replica.read(kind, after: oldest).entries, of: kind, after: oldest, areAll: true)
            }
        }
    }

    /// Readers on other threads, while the journal reuses its few chunks as fast as it can.
    @Test func aReaderBesideTheWriterSeesWholeEntriesInOrder() throws {
        let cluster = HandCluster([(0, 0)], feeds: FeedSettings(events: 10_000))
        let board = cluster[0].host.feedBoard
        let isOver = Atomic(false)
        let wrong = Atomic(0)
        let ended = DispatchSemaphore(value: 0)
        for _ in 0..<2 {
            Thread.detachNewThread {
                var reader = board.reader(of: .events, after: .end(of: 0))
                while !isOver.load(ordering: .relaxed) {
                    let before = reader.place
                    switch reader.next() {
                    case .entry(let entry, let value):
                        let place =
                            before.number >= 99
                            ? FeedPlace(before.slot + 1, 0) : FeedPlace(before.slot, 0, before.number + 1)
                        let isRight = entry.place == place && value[2] == place.slot % 256 && value[3] == place.number
                        if !isRight { wrong.add(1, ordering: .relaxed) }
                    case .trimmed(let oldest): reader = board.reader(of: .events, after: oldest)
                    case .atEnd, .keepsNothing, .loading, .withheld, .unreadable: sched_yield()
                    }
                }
                ended.signal()
            }
        }
        for _ in 0..<20 {
            cluster.fill(slots: 100)
            try cluster[0].restore(try cluster[0].snapshot(), slot: cluster.slot)
        }
        isOver.store(true, ordering: .relaxed)
        for _ in 0..<2 { ended.wait() }
        let count = wrong.load(ordering: .relaxed)
        #expect(count == 0)
    }
}
