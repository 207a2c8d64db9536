// Replicas without engines that keep their events in files, against one that keeps everything in memory.
import Testing
import Trireme
import TriremeCore
import TriremeExecution
import TriremeRuntime

/// Replica 0 is the reference. The others have disks, and keep only what a hold asks for.
private final class FileCluster {
    let cluster: HandCluster
    let disks: [SimulatedFeedDisk]
    private var now: UInt64 = 1

    init(_ disks: [SimulatedFeedDisk]) {
        self.disks = [SimulatedFeedDisk()] + disks
        cluster = HandCluster(self.disks.map { _ in (0, 0) }, feeds: FeedSettings(events: 1 << 30))
        for replica in cluster.replicas { replica.level = Versions.feedFileLevel }
        for lane in 1..<self.disks.count { restart(lane) }
    }
    convenience init(members: Int = 1) {
        self.init((0..<members).map { _ in SimulatedFeedDisk() })
        cluster.hold(.make, bound: 1 << 30)
    }
    subscript(lane: Int) -> HandReplica { cluster[lane] }

    func restart(_ lane: Int) {
        cluster[lane].feeds = disks[lane].settings()
        cluster[lane].restart()
    }
    func fill(slots: Int, key: UInt8 = 1) {
        for _ in 0..<slots {
            cluster.ask(Scribe.command(key, reply: 100))
            for replica in cluster.replicas { replica.host.executionTurnEnded() }
        }
    }
    /// Compares without printing thousands of entries.
    func hasAll(_ lane: Int, after place: FeedPlace = .start) -> Bool {
        cluster[lane].read(after: place) == cluster[0].read(after: place)
    }

    /// The members exchange messages for so many milliseconds.
    func talk(_ milliseconds: Int, silent: Set<Int> = [], arrives: () -> Bool = { true }) {
        let all = MemberSet.first(disks.count).subtracting(.first(1))
        var heard = all
        for lane in silent { heard.remove(ReplicaID(lane)) }
        for _ in 0..<milliseconds {
            now += 1_000_000
            for me in heard {
                let others = all.subtracting(MemberSet([me.index]))
                let donors = FeedDonors(me: me, all: others, heard: heard.intersection(others))
                cluster[me.index].host.feedKeeper?.turn(now: now, donors: donors) { kind, member, body in
                    guard body.count <= Limits.controlBodyBytes, arrives() else { return }
                    body.withUnsafeBytes { cluster[member.index].host.feedKeeper?.take(kind, $0, from: me, now: now) }
                }
            }
        }
    }
    /// A member loses its directory, and takes another one's snapshot.
    func replace(_ lane: Int, from donor: Int) throws {
        disks[lane].state = .init()
        restart(lane)
        try cluster[lane].restore(try cluster[donor].snapshot(), slot: cluster.slot)
    }
}

extension HandReplica {
    fileprivate var isCopying: Bool { host.feedKeeper?.isCopying == true }
}

@Suite struct FeedFileTests {
    @Test func heldEventsAreStoredOnceAndInNoSnapshot() throws {
        let all = FileCluster()
        all.fill(slots: 100)
        let snapshot = try all[1].snapshot()
        #expect(snapshot.count < 3_000 && (480_000..<490_000).contains(all.disks[1].bytes))
        all[1].host.executionTurnEnded()
        #expect(all[1].host.execution.feeds.eventBytes == 480_000)
        all.restart(1)
        try all[1].restore(snapshot, slot: all.cluster.slot)
        all.fill(slots: 3)
        #expect(all.hasAll(1) && all[1].oldest() == .start)
        let oldest = all[1].host.feedBoard.reader(of: .events, after: nil).take().entries.count
        #expect(oldest == 10_300)
    }

    @Test func filesGoWhenTheHoldAdvancesOrReachesItsBound() throws {
        let all = FileCluster()
        all.fill(slots: 100)
        all.cluster.hold(.advance, at: .end(of: 60))
        #expect(all.hasAll(1, after: .end(of: 60)) && all.disks[1].bytes < 240_000)
        #expect(all[1].read().end == all[1].oldest().map(FeedEnd.trimmed))
        all.cluster.hold(.make, bound: 50_000)
        #expect((50_000..<90_000).contains(all[1].host.execution.feeds.eventBytes))
        #expect(all.disks[1].lines.count { $0.contains("follow the hold") } == 1)
        all.cluster.hold(.release)
        #expect(all.disks[1].bytes == 0)
    }

    @Test func belowItsClusterVersionASnapshotHasTheEventsAndLaterTheyMoveToFiles() throws {
        let all = FileCluster()
        all[1].level = Versions.feedFileLevel - 1
        all.restart(1)
        all.cluster.hold(.make, bound: 1 << 30)
        all.fill(slots: 20)
        #expect(try all[1].snapshot().count > 96_000 && all.disks[1].bytes == 0)
        all[1].level = Versions.feedFileLevel
        #expect(try all[1].snapshot().count < 3_000 && all.hasAll(1))
    }

    @Test func aSnapshotAndExecutionWaitForASlowDisk() throws {
        let all = FileCluster()
        all.disks[1].jobs = []
        while all[1].host.hasRoom { all.fill(slots: 1) }
        #expect(all.cluster.slot < 15 && all.hasAll(1))
        try all[1].host.beginSnapshot()
        var memory = [UInt8](repeating: 0, count: 10_000)
        for _ in 0..<10 {
            #expect(try !memory.withUnsafeMutableBytes { try all[1].host.continueSnapshot(into: $0).isFinished })
        }
        all.disks[1].runJobs()
        _ = try all[1].finishSnapshot()
        #expect(all[1].host.hasRoom)
    }

    @Test func aFullDiskLosesNothingThatMemoryHoldsAndStopsNothing() throws {
        let all = FileCluster()
        all.disks[1].isFull = true
        all.fill(slots: 5)
        _ = try all[1].snapshot()
        #expect(all.hasAll(1) && all.disks[1].lines.count { $0.contains("free disk space") } == 1)
        all.disks[1].isFull = false
        _ = try all[1].snapshot()
        all.fill(slots: 1)
        #expect(all.hasAll(1) && all.disks[1].bytes > 24_000)
        all.disks[1].isFull = true
        all.fill(slots: 50)
        #expect((20_000..<80_000).contains(all[1].host.execution.feeds.eventBytes) && all.disks[1].bytes > 15_000)
        #expect(all.hasAll(1, after: all[1].oldest() ?? .start))
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>) func aMemberCopiesWhatASnapshotHasSkipped(seed: UInt64) throws {
        var random = CoreRandom(seed: seed)
        let all = FileCluster(members: 3)
        all.fill(slots: 40)
        for lane in [1, 2, 3, 1] {
            try all.replace(lane, from: lane % 3 + 1)
            all.fill(slots: 3)
            let reader = all[lane].reader()
            #expect(reader.take().end == .loading && all[lane].isCopying)
            for _ in 0..<300 where all[lane].isCopying {
                all.talk(100) { random.below(20) >= seed - 1 }
            }
            let isSame = reader.take() == all[0].read()
            #expect(isSame && all.disks[lane].bytes < 300_000)
        }
    }

    @Test func aConsumerHearsTrimmedWhileNoMemberGivesTheEventsAndTheyComeLater() throws {
        let all = FileCluster(members: 2)
        all.fill(slots: 10)
        try all.replace(1, from: 2)
        all.talk(1_100, silent: [2])
        #expect(all[1].read().end == .trimmed(FeedPlace(11, 0, 99)) && !all[1].isCopying)
        #expect(all[1].host.feedKeeper?.lacksHeld == true && all[1].host.feedBoard.mayStillGet(.events, after: .start))
        all.talk(200)
        #expect(all.hasAll(1) && all[1].host.feedKeeper?.lacksHeld == false)
    }

    @Test func onASmallDiskTheOldestEventsGiveWayToTheNewestAndToSnapshots() throws {
        let all = FileCluster()
        all.disks[1].capacity = 200_000
        all.fill(slots: 100)
        let snapshot = try all[1].snapshot()
        all.restart(1)
        try all[1].restore(snapshot, slot: all.cluster.slot)
        let oldest = try #require(all[1].oldest())
        #expect(oldest.slot < 75 && all.hasAll(1, after: oldest))
        all[1].host.feedKeeper?.giveWay(bytes: 50_000)
        all.fill(slots: 50)
        #expect(all.disks[1].freeBytes > 40_000 && all[1].host.feedKeeper?.lacksHeld == true)
        // The snapshot takes the room for good.
        all.disks[1].capacity -= all.disks[1].freeBytes
        all[1].host.snapshotBecameDurable()
        all.fill(slots: 50)
        _ = try all[1].snapshot()
        all[1].host.executionTurnEnded()
        let kept = try #require(all[1].oldest())
        #expect(all.hasAll(1, after: kept) && all[1].host.execution.feeds.eventBytes <= all.disks[1].bytes)
    }

    @Test func aDonorThatIsSilentForAWhileIsAskedAgainAndAHungOneIsPassedOver() throws {
        let all = FileCluster(members: 3)
        all.fill(slots: 10)
        try all.replace(1, from: 2)
        all.talk(11_000) { false }
        #expect(all[1].read().end == .loading && all[1].isCopying)
        all.disks[2].jobs = []
        all.talk(6_000)
        #expect(all.hasAll(1))
    }

    @Test func aMemberThatWaitsForItsStateKeepsItsFilesWhenAnotherAsks() throws {
        let all = FileCluster(members: 2)
        all.fill(slots: 10)
        let snapshot = try all[2].snapshot()
        try all.replace(1, from: 2)
        all.restart(2)
        all.talk(10)
        try all[2].restore(snapshot, slot: all.cluster.slot)
        all.talk(1_000)
        #expect(all.hasAll(1) && all.hasAll(2))
    }

    @Test func aCopyIsOverOnlyWhenItIsDurable() throws {
        let all = FileCluster(members: 2)
        all.fill(slots: 1)
        try all.replace(1, from: 2)
        while all[1].isCopying {
            all.disks[1].jobs = []
            all.talk(1)
            if all[1].isCopying { all.disks[1].runJobs() }
        }
        #expect(all.disks[1].state.flushedNames.keys.contains { $0.hasSuffix("-4800") })
    }

    @Test func filesThatGaveWayComeBackWhenTheDiskHasRoom() throws {
        let all = FileCluster(members: 2)
        all.fill(slots: 20)
        all.disks[1].isFull = true
        all[1].host.feedKeeper?.giveWay(bytes: 1 << 20)
        all.talk(100)
        #expect(all.disks[1].bytes == 0 && !all[1].isCopying)
        all.disks[1].isFull = false
        _ = all[1].host.reviewExecution(now: 1)
        all.talk(500)
        #expect(all.hasAll(1))
    }

    @Test func aDamagedBlockTakesNoOtherAlong() throws {
        let all = FileCluster()
        all[1].feeds = all.disks[1].settings(events: 1 << 30)
        all[1].restart()
        for _ in 0..<3 {
            all.fill(slots: 1)
            _ = try all[1].snapshot()
        }
        all[1].host.executionTurnEnded()
        #expect(all.disks[1].state.names.count == 1)
        all.disks[1].state.contents[0][6_000] ^= 1
        #expect(all[1].read().entries.count == 100 && all.hasAll(1, after: FeedPlace(3, 0, 99)))
    }

    @Test func aMemberThatKeepsNoCommandsNamesTheSameLastOne() throws {
        let all = FileCluster()
        all[0].feeds = FeedSettings(commands: 1 << 20)
        all[0].restart()
        all.cluster.ask(Scribe.step)
        let last = try #require(all[0].read(.commands).entries.last).place
        try all[0].restore(try all[1].snapshot(), slot: all.cluster.slot)
        #expect(last.number == 2 && all[0].oldest(.commands) == last)
    }

    @Test func aMemberCopiesNoMoreThanItKeeps() throws {
        let all = FileCluster(members: 2)
        all.cluster.hold(.release)
        for (lane, bytes) in [(1, 1 << 20), (2, 100_000)] {
            all[lane].feeds = all.disks[lane].settings(events: bytes)
            all[lane].restart()
            if lane == 1 { all.fill(slots: 100) }
        }
        all.disks[2].state = .init()
        try all[2].restore(try all[1].snapshot(), slot: all.cluster.slot)
        all.talk(1_000)
        #expect((100_000..<200_000).contains(all.disks[2].bytes) && !all[2].isCopying)
        #expect(all.hasAll(2, after: all[2].oldest() ?? .start))
    }

    @Test(arguments: [20, 2_000]) func aDamagedBlockIsCopiedAgain(offset: Int) throws {
        let all = FileCluster(members: 2)
        all.fill(slots: 40)
        let file = try #require(all.disks[1].state.names.sorted { $0.key < $1.key }.dropFirst(3).first).value
        all.disks[1].state.contents[file][offset] ^= 1
        #expect(all[1].read().end == .loading && all.disks[1].lines.contains { $0.contains("damaged block") })
        all.talk(200)
        #expect(all.hasAll(1))
    }

    @Test(arguments: [false, true]) func aWrongStatesEventsNeitherSpreadNorOutlastItsResync(isOutvoted: Bool) throws {
        let all = FileCluster(members: 3)
        all.fill(slots: 5)
        all.cluster.slot += 1
        for replica in all.cluster.replicas {
            let command = Scribe.command(replica.lane == 1 ? 2 : 1, reply: 100)
            let batch = HandBatch(command, count: 1, stride: command.count, form: .plain)
            replica.execute(batch, slot: all.cluster.slot, time: all.cluster.time, isOwn: false)
        }
        all.fill(slots: 5)
        if isOutvoted {
            all[1].host.tell(.outvoted)
            try all.replace(3, from: 2)
            all.talk(6_000)
            #expect(all.hasAll(3))
        } else {
            all[1].host.feedKeeper?.distrustEntries()
            #expect(all.disks[1].state.flushedNames.isEmpty)
        }
        try all[1].restore(try all[2].snapshot(), slot: all.cluster.slot)
        all.talk(500)
        #expect(all.hasAll(1))
    }

    /// The disk may stop after each of its operations. The replica then starts from its last snapshot, and executes another history.
    @Test func noCrashPointLosesAHeldEventOrKeepsALaterOne() throws {
        typealias Start = (own: [UInt8], reference: [UInt8], slot: UInt64)
        let all = FileCluster()
        var (points, start, held) = ([(SimulatedFeedDisk.State, Start?, FeedPlace)](), Start?.none, FeedPlace.start)
        all.disks[1].afterChange = { points.append(($0, start, held)) }
        for round in 0..<4 {
            all.fill(slots: [1, 5, 1, 4][round])
            start = (try all[1].snapshot(), try all[0].snapshot(), all.cluster.slot)
            points.append((all.disks[1].state, start, held))
            all.fill(slots: 3)
            if round == 1 {
                held = .end(of: 5)
                all.cluster.hold(.advance, at: held)
            }
            guard round == 2, let start else { continue }
            _ = try all[1].snapshot()
            all.restart(1)
            for lane in 0...1 { try all[lane].restore(lane == 0 ? start.reference : start.own, slot: start.slot) }
            all.cluster.slot = start.slot
        }
        var crashes = 0
        for (number, (state, start, held)) in points.enumerated() {
            for left in state.afterCrashes {
                let next = FileCluster([SimulatedFeedDisk(left)])
                if let start {
                    next.cluster.slot = start.slot
                    try next[0].restore(start.reference, pieceBytes: 1 << 20, slot: start.slot)
                    try next[1].restore(start.own, pieceBytes: 1 << 20, slot: start.slot)
                } else {
                    next.cluster.hold(.make, bound: 1 << 30)
                }
                next.fill(slots: 4, key: 2)
                try #require(next.hasAll(1, after: held), "crash point \(number)")
                crashes += 1
            }
        }
        #expect(points.count > 100 && crashes > 500)
    }
}
