// The rules of PROTOCOL §17, one at a time.
import Synchronization
import Testing
import Trireme
import TriremeCore
import TriremeExecution
import TriremeRuntime

@Suite struct FeedRuleTests {
    private static let shapes: [HandReplica.Shape] = [(3, 0), (3, 1), (3, 2), (3, 3)]

    @Test func eventsAreOrderedByCauseAndThenByPartition() throws {
        let cluster = HandCluster(Self.shapes, feeds: FeedSettings())
        let session = try cluster.open()
        for key: UInt8 in [2, 0] { cluster[0].client.send(Scribe.command(key, reply: 0, timer: 5)) }
        cluster.run()
        cluster.time = 2_000
        cluster[0].client.send(Scribe.command(2, reply: 2), Envelope(session, 1))
        cluster[0].client.send(Scribe.command(200, reply: 1))
        cluster[0].client.send(Scribe.command(0, reply: 1))
        cluster[0].client.send(SessionControl.close.bytes, Envelope(session, isControl: true))
        let batches = cluster[0].sealAll()
        #expect(batches.count == 1)
        cluster.order(batches)
        cluster.settle()
        let expected = [
            Kept(place: .init(3, 0, 0), value: [2, 0]), Kept(place: .init(3, 0, 1), value: [2, 2]),
            Kept(place: .init(3, 0, 2), value: [1, 2, 2, 0], session: session),
            Kept(place: .init(3, 0, 3), value: [1, 2, 2, 1], session: session),
            Kept(place: .init(3, 1), value: [1, 200, 1, 0]), Kept(place: .init(3, 2), value: [1, 0, 2, 0]),
            Kept(place: .init(3, 3, 0), value: [3, 0]), Kept(place: .init(3, 3, 1), value: [3, 1]),
            Kept(place: .init(3, 3, 2), value: [3, 2]),
        ].map { Kept(place: $0.place, value: $0.value, session: $0.session, timestamp: 2_000) }
        for replica in cluster.replicas { #expect(replica.read().entries == expected) }
        #expect(cluster[1].read(after: .init(3, 0, .max)).entries == Array(expected[4...]))
    }

    @Test func aCommandOfSeveralPartitionsMayBeTheOnlyOneThatEmits() {
        let cluster = HandCluster(Self.shapes, feeds: FeedSettings())
        cluster.ask(Scribe.command(200, reply: 1))
        for replica in cluster.replicas { #expect(replica.read().entries.map(\.value) == [[1, 200, 1, 0]]) }
    }

    @Test(arguments: [false, true]) func anEmptyBatchTakesAnIndexFromTheClusterVersionOfFeedsOn(isOlder: Bool) {
        let cluster = HandCluster(feeds: FeedSettings())
        for replica in cluster.replicas where isOlder { replica.host.use(level: Versions.feedLevel - 1) }
        cluster.ask(Scribe.command(1, reply: 0, timer: 5))
        cluster.time = 2_000
        cluster[0].client.send(Scribe.command(1, reply: 1))
        cluster.order([HandBatch([], count: 0, form: .plain)] + cluster[0].sealAll())
        cluster.settle()
        for replica in cluster.replicas {
            #expect(replica.read().entries.map(\.place) == [.init(2, 0), isOlder ? .init(2, 0, 1) : .init(2, 1)])
        }
    }

    @Test func theCommandsAreThoseThatWereExecuted() throws {
        let cluster = HandCluster(feeds: FeedSettings(commands: 1 << 20))
        let session = try cluster.open()
        let (first, second, large) = (Scribe.command(1), Scribe.command(2, bytes: 5), Scribe.command(3, bytes: 20_000))
        cluster.ask(first, Envelope(session, 1))
        cluster[0].client.send(first, Envelope(session, 1))
        cluster[0].client.send(Scribe.command(9), Envelope(deadline: 1))
        cluster[0].client.send(second, Envelope(session, 2))
        cluster.run()
        cluster.ask(large, Envelope())
        let lastPiece = UInt32(cluster.log.count { $0.slot == 4 } - 1)
        for replica in cluster.replicas {
            #expect(
                replica.read(.commands).entries == [
                    Kept(place: .init(2, 0), value: first, session: session),
                    Kept(place: .init(3, 2), value: second, session: session),
                    Kept(place: .init(4, lastPiece), value: large),
                ])
        }
    }

    @Test func aJournalKeepsItsBytesAndNamesWhatIsGone() throws {
        let cluster = HandCluster([(0, 0)], feeds: FeedSettings(events: 20_000))
        cluster.fill(slots: 1)
        let stalled = cluster[0].reader()
        #expect(stalled.take(limit: 1).entries.count == 1)
        cluster.fill(slots: 30)
        let oldest = try #require(cluster[0].oldest())
        #expect(cluster[0].read() == ([], .trimmed(oldest)))
        let kept = cluster[0].read(after: oldest).entries
        #expect((20_000..<20_000 + 2 * 4_096).contains(48 * kept.count))
        #expect(Int(31 - oldest.slot) * 100 + 99 - Int(oldest.number) == kept.count)
        #expect(cluster[0].host.feedBoard.bounds(of: .events)?.newest == FeedPlace(31, 0, 99))
        // It still has its one chunk, unchanged.
        let (rest, end) = stalled.take()
        #expect(rest.map(\.value) == (1..<4_096 / 48).map { [1, 1, 1, UInt8($0)] } && end == .trimmed(oldest))
    }

    @Test func aPlaceAheadOfTheReplicaWaits() {
        let cluster = HandCluster([(0, 0)], feeds: FeedSettings())
        let reader = cluster[0].reader(after: .init(3, 0, 98))
        cluster.fill(slots: 2)
        #expect(reader.take() == ([], .atEnd) && !reader.hasNews)
        cluster.fill(slots: 1)
        #expect(reader.hasNews && reader.take().entries.map(\.place) == [.init(3, 0, 99)])
    }

    @Test func consumersAreWokenOnceAndOnlyIfTheyWaitForThatKind() {
        let wakeUps = Mutex(0)
        var feeds = FeedSettings(commands: 1 << 20)
        feeds.wake = { wakeUps.withLock { $0 += 1 } }
        let cluster = HandCluster([(0, 0)], feeds: feeds)
        func turn(events: UInt8) -> Int {
            for _ in 0..<2 { cluster.ask(Scribe.command(1, reply: events)) }
            cluster[0].host.executionTurnEnded()
            return wakeUps.withLock { $0 }
        }
        #expect(turn(events: 1) == 0)
        cluster[0].host.feedBoard.requestWakeUp(for: .events)
        #expect([turn(events: 0), turn(events: 1), turn(events: 1)] == [0, 1, 1])
    }

    @Test func aLostBatchIsAGapThroughItsSlot() throws {
        let cluster = HandCluster([(3, 2)], feeds: FeedSettings(commands: 1 << 20))
        cluster.ask(Scribe.command(1, reply: 1))
        cluster[0].host.skipLost(in: 2, lane: ReplicaID(0))
        for _ in 2...3 { cluster.ask(Scribe.command(1, reply: 1)) }
        for _ in 0..<2 {
            for kind in FeedKind.allCases {
                let (before, end) = cluster[0].read(kind)
                #expect(before.map(\.place) == [.init(1, 0)] && end == .trimmed(.end(of: 2)))
                #expect(cluster[0].read(kind, after: .end(of: 2)).entries.map(\.place) == [.init(3, 0)])
            }
            try cluster.restartAll()
        }
    }

    // MARK: Snapshots

    @Test func aSnapshotHasTheEntriesOfItsSlotAndNoLaterOnes() throws {
        let cluster = HandCluster([(3, 2)], feeds: FeedSettings(events: 10_000))
        cluster.fill(slots: 1)
        cluster[0].client.send(Scribe.command(1, reply: 100))
        cluster.order(cluster[0].sealAll())
        try cluster[0].host.beginSnapshot()
        cluster.fill(slots: 20)
        let bytes = try cluster[0].finishSnapshot()
        cluster[0].restart()
        try cluster[0].restore(bytes, slot: 2)
        let expected = (0..<200 as Range<UInt8>).map { (number) -> [UInt8] in [1, 1, 1 + number / 100, number % 100] }
        #expect(cluster[0].read().entries.map(\.value) == expected)
    }

    @Test func aSnapshotWithoutTheSectionEndsTheJournalsAtItsSlot() throws {
        let cluster = HandCluster([(0, 0)], feeds: FeedSettings(commands: 1 << 20))
        cluster[0].host.use(level: Versions.feedLevel - 1)
        cluster.fill(slots: 2)
        #expect(cluster[0].read().entries.count == 200 && cluster[0].host.snapshotEntryBytes == (0, 0))
        let bytes = try cluster[0].snapshot()
        #expect(bytes.count < 400)
        try cluster[0].restore(bytes, slot: 2)
        cluster.fill(slots: 1)
        for kind in FeedKind.allCases { #expect(cluster[0].read(kind) == ([], .trimmed(.end(of: 2)))) }
        #expect(cluster[0].read(after: .end(of: 2)).entries.count == 100)
    }

    @Test func aSnapshotOfAReplicaThatKeepsNoCommandsSaysWhichAreGone() throws {
        let cluster = HandCluster([(0, 0)], feeds: FeedSettings())
        for _ in 0..<2 { cluster[0].client.send(Scribe.command(1)) }
        cluster.run()
        #expect(cluster[0].read(.commands).end == .keepsNothing)
        cluster[0].feeds = FeedSettings(commands: 1 << 20)
        try cluster.restartAll()
        #expect(cluster[0].read(.commands).end == .trimmed(.init(1, 1)))
    }

    @Test func theHostTellsTheBytesOfTheEntriesInTheNextSnapshotAndInTheLast() throws {
        let cluster = HandCluster([(0, 0)], feeds: FeedSettings())
        let empty = try cluster[0].snapshot().count
        cluster.fill(slots: 2)
        let bytes = try cluster[0].snapshot()
        #expect(bytes.count == empty + 9_600 && cluster[0].host.snapshotEntryBytes == (9_600, 0))
        cluster[0].host.snapshotBecameDurable()
        #expect(cluster[0].host.snapshotEntryBytes == (9_600, 9_600))
        cluster[0].feeds = FeedSettings(events: 0)
        cluster[0].restart()
        try cluster[0].restore(bytes, slot: 2)
        #expect(cluster[0].host.snapshotEntryBytes == (0, 9_600))
    }

    @Test func aSnapshotWithoutItsEntriesSaysThatTheyAreGone() throws {
        let cluster = HandCluster(feeds: FeedSettings())
        cluster.fill(slots: 2)
        for replica in cluster.replicas {
            replica.host.omitEntriesFromSnapshot()
            let (short, whole) = (try replica.snapshot(), try replica.snapshot())
            #expect(whole.count == short.count + 9_600 && replica.read().entries.count == 200)
            try replica.restore(short, slot: 2)
            #expect(replica.read() == ([], .trimmed(.init(2, 0, 99))))
        }
    }

    @Test func aRecoveredEraEndsBeforeTheSlotsThatWereOnlyVoted() throws {
        let cluster = HandCluster([(0, 0)], feeds: FeedSettings(cluster: 1))
        cluster.fill(slots: 3)
        cluster[0].host.endEra(after: 2)
        cluster[0].feeds = FeedSettings(cluster: 2)
        for _ in 0..<2 {
            try cluster.restartAll()
            let facts = cluster[0].host.feedBoard.facts
            #expect((1...3).map { facts.cluster(of: .end(of: $0)).low } == [1, 1, 2])
            #expect((2...3).map { facts.continues(ClusterID(high: 0, low: 1), at: .end(of: $0)) } == [true, false])
        }
    }

    @Test func divergedEntriesAreRefusedUntilARestoreHasReplacedThem() throws {
        let cluster = HandCluster([(0, 0)], feeds: FeedSettings())
        let (bytes, host) = (try cluster[0].snapshot(), cluster[0].host!)
        let (board, before) = (host.feedBoard, host.feedBoard.endedRefusals)
        #expect(!board.hasRefused(since: before))
        host.tell(.outvoted)
        try host.beginRestore(slot: 0)
        host.tell(.sound)
        #expect(board.hasRefused(since: board.endedRefusals))
        try cluster[0].restore(bytes)
        #expect(board.hasRefused(since: before) && !board.hasRefused(since: board.endedRefusals))
    }

    @Test func aSnapshotThatIsCutShortOrOutOfOrderIsRefused() throws {
        let cluster = HandCluster([(0, 0)], feeds: FeedSettings())
        cluster.ask(Scribe.command(1, reply: 2))
        let bytes = try cluster[0].snapshot()
        let entries = 8 + 80
        for count in 9..<entries + 96 {
            #expect(throws: SnapshotError.self) { try cluster[0].restore(Array(bytes[..<count])) }
        }
        // The number of the second entry, and the length of the first.
        for (offset, byte) in [(entries + 48 + 12, UInt8(0)), (entries + 33, 1)] {
            var changed = bytes
            changed[offset] = byte
            #expect(throws: SnapshotError.self) { try cluster[0].restore(changed) }
        }
    }

    @Test func eachBackupAddsAnEra() throws {
        let cluster = HandCluster([(0, 0)], feeds: FeedSettings(cluster: 1))
        for next: UInt64 in [2, 3, 3] {
            cluster.fill(slots: 2)
            cluster[0].feeds = FeedSettings(cluster: next)
            try cluster.restartAll()
        }
        let facts = cluster[0].host.feedBoard.facts
        #expect((1...6).map { facts.cluster(of: .end(of: $0)).low } == [1, 1, 2, 2, 3, 3])
        let known = [(1, 2), (1, 3), (2, 4), (2, 5), (3, 99), (4, 1)].map {
            facts.continues(ClusterID(high: 0, low: $0), at: .end(of: $1))
        }
        #expect(known == [true, false, true, false, true, false] && cluster[0].read().entries.count == 600)
    }

    // MARK: Holds

    @Test func aHoldKeepsWhatFollowsItAtEveryReplicaAndInSnapshots() throws {
        let cluster = HandCluster(feeds: FeedSettings(events: 1))
        cluster.hold(.make)
        cluster.fill(slots: 20)
        try cluster.restartAll()
        for replica in cluster.replicas { #expect(replica.read().entries.count == 2_000) }
        cluster.hold(.advance, at: .end(of: 11))
        for replica in cluster.replicas {
            #expect(replica.read(after: .end(of: 11)).entries.count == 1_000 && replica.oldest()! > .end(of: 10))
        }
        cluster.hold(.release)
        #expect(cluster[1].host.execution.feeds.eventBytes <= 2 * 4_096)
    }

    @Test func aHoldOnlyMovesForward() {
        let cluster = HandCluster(feeds: FeedSettings())
        let steps: [(HoldControl.Operation, UInt64)] = [
            (.make, 5), (.make, 3), (.advance, 4), (.advance, 6), (.make, 7),
        ]
        #expect(steps.map { cluster.hold($0, at: .init($1, 0))?.place.slot } == [5, 5, 5, 6, 7])
        #expect(cluster.hold(.make, "a", .commands)?.outcome == .otherKind)
        #expect([.release, .release, .advance].map { cluster.hold($0)?.outcome } == [.done, .done, .unknown])
        for number in 0..<64 { #expect(cluster.hold(.make, "\(number)")?.outcome == .done) }
        #expect(cluster.hold(.make)?.outcome == .tooMany && cluster.hold(.make, "0")?.outcome == .done)
        #expect(cluster[0].host.feedBoard.facts == cluster[1].host.feedBoard.facts)
    }

    @Test func aHoldEndsAtItsBoundAndTheLogWarnsOnce() throws {
        let warnings = Mutex(0)
        var feeds = FeedSettings(events: 1)
        feeds.tell = { _ in warnings.withLock { $0 += 1 } }
        let cluster = HandCluster([(0, 0)], feeds: feeds)
        cluster.hold(.make, bound: 48_000)
        cluster.fill(slots: 10)
        #expect(cluster[0].read().entries.count == 1_000 && warnings.withLock { $0 } == 0)
        cluster.fill(slots: 10)
        #expect(cluster[0].read().end == .trimmed(try #require(cluster[0].oldest())) && warnings.withLock { $0 } == 1)
        #expect(cluster[0].host.execution.feeds.eventBytes < 48_000 + 2 * 4_096)
        cluster.hold(.advance, at: .end(of: cluster.slot))
        cluster.fill(slots: 20)
        #expect(warnings.withLock { $0 } == 2)
    }

    @Test func aHoldKeepsCommandsWhereTheSettingKeepsNone() {
        let cluster = HandCluster(feeds: FeedSettings())
        cluster.fill(slots: 1)
        cluster.hold(.make, "audit", .commands)
        cluster.fill(slots: 2)
        #expect(cluster[1].read(.commands).end == .trimmed(.init(1, 0)))
        let reader = cluster[1].reader(of: .commands, after: .init(1, 0))
        #expect(reader.take().entries.map(\.place) == [.init(3, 0), .init(4, 0)])
        cluster.hold(.release, "audit", .commands)
        #expect(reader.take().end == .keepsNothing)
    }

    @Test func aHoldBelowItsClusterVersionIsMalformed() {
        let cluster = HandCluster(feeds: FeedSettings())
        for replica in cluster.replicas { replica.host.use(level: Versions.feedLevel - 1) }
        let control = HoldControl(.make, Hold(name: [1], kind: .events, place: .start, boundBytes: 1))
        #expect(cluster.ask(control.bytes, Envelope(isControl: true)) == .ruledOut(.malformed))
        #expect(cluster[1].host.feedBoard.facts.holds.isEmpty)
    }
}
