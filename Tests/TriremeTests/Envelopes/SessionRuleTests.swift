// The rules of sessions and deadlines, one by one (PROTOCOL §16).
import Testing
import Trireme
import TriremeCore
import TriremeRuntime

@Suite struct SessionRuleTests {
    private let cluster = HandCluster()
    private let one = Scribe.command(1)
    private let two = Scribe.command(2)

    @Test func theOrderNamesSessionsByCountingOpenings() throws {
        let first = try cluster.open()
        cluster.ask(.close, first)
        try cluster.restartAll()
        #expect([first, try cluster.open(), try cluster.open()] == [1 << 20, 2 << 20, 3 << 20 | 1])
    }

    @Test func aSessionThatIsNotOpenIsRefusedAndStaysSo() throws {
        let (closed, idle) = (try cluster.open(), try cluster.open(idle: 10))
        cluster.ask(.close, closed)
        cluster.tick(at: 1_010)
        // It takes the place of the first.
        _ = try cluster.open()
        for session in [closed, idle, 77, closed] {
            #expect(cluster.ask(one, Envelope(session, 0)) == .ruledOut(.sessionEnded))
            #expect(cluster.ask(.keepAlive, session) == .ruledOut(.sessionEnded))
        }
        #expect(cluster.keys.isEmpty)
    }

    @Test func aRetryAtAnyReplicaGetsTheFirstReplyAndPosition() throws {
        let session = try cluster.open()
        for (number, lane) in [(0, 0), (1, 1)] as [(UInt64, Int)] {
            cluster[lane].client.send(two)
            cluster[lane].client.send(one, Envelope(session, number))
            let first = cluster.run(lane)[1]
            #expect(
                first == .reply([UInt8(number + 1), UInt8(number + 1)], OrderPosition(slot: cluster.slot, index: 1)))
            for lane in 0...1 { #expect(cluster.ask(one, Envelope(session, number), at: lane) == first) }
        }
        #expect(cluster.keys == [2, 1, 2, 1])
    }

    @Test func aRetryWaitsForAFirstCopyThatIsStillInFlight() throws {
        let session = try cluster.open()
        for replica in cluster.replicas { replica.client.send(one, Envelope(session, 0)) }
        cluster.order(cluster[0].sealAll() + cluster[1].sealAll())
        #expect(cluster[1].client.outcomes().isEmpty)
        cluster.settle()
        for replica in cluster.replicas {
            #expect(replica.client.outcomes() == [.reply([1, 1], OrderPosition(slot: 2, index: 0))])
        }
    }

    @Test(arguments: [7, 8]) func partitionsSeeOnlyTheNewCommandsOfABatchWithTheirPositions(bytes: Int) throws {
        let session = try cluster.open()
        let commands = [3, 6, 9].map { Scribe.command($0, bytes: bytes) }
        cluster.ask(commands[1], Envelope(session, 1))
        #expect(cluster[1].client.offer(all: commands, Envelope(session, 0)) == 3)
        let positions = [(3, 0), (2, 0), (3, 2)].map { OrderPosition(slot: $0, index: $1) }
        #expect(cluster.run(1) == positions.map { .reply([1, 1], $0) })
        let seen = [1, 0, 2].map {
            Scribe.Event.command(key: commands[$0][0], sum: Scribe.sum(commands[$0]), positions[$0], session: session)
        }
        #expect(cluster.events == seen && cluster[1].notes[0].events == seen)
    }

    @Test func numbersBelowTheOldestUnansweredOneAreRefusedAndTheirRepliesFreed() throws {
        let session = try cluster.open()
        cluster.ask(one, Envelope(session, 0))
        #expect(cluster[1].host.execution.envelopes.keptReplyBytes > 0)
        cluster.ask(.keepAlive, session, oldest: 2)
        #expect(cluster[1].host.execution.envelopes.keptReplyBytes == 0)
        // Late copies name an older one.
        for number in 0...1 as ClosedRange<UInt64> {
            #expect(cluster.ask(one, Envelope(session, number)) == .ruledOut(.numberRetired))
        }
        #expect(cluster.ask(two, Envelope(session, 2))?.reply == [1, 1])
    }

    @Test func aCommandDoesNotRetireThoseBeforeItInItsBatch() throws {
        let session = try cluster.open()
        for number in 0..<3 as Range<UInt64> { cluster[0].client.send(one, Envelope(session, number, oldest: number)) }
        #expect(cluster.run().map(\.reply) == [[1, 1], [2, 2], [3, 3]])
    }

    @Test func skippedNumbersStayNewThroughTheWholeWindow() throws {
        let (session, last) = (try cluster.open(), UInt64(Limits.sessionWindow - 1))
        let numbers = [last, 0, 500, 499]
        let first = numbers.map { cluster.ask(one, Envelope(session, $0)) }
        #expect(first.map { $0?.reply } == [[1, 1], [2, 2], [3, 3], [4, 4]])
        try cluster.restartAll()
        #expect(numbers.map { cluster.ask(one, Envelope(session, $0), at: 1) } == first)
        #expect(cluster.ask(one, Envelope(session, 501))?.reply == [5, 5])
        #expect(cluster[0].client.offer(all: [one, one], Envelope(session, last)) == 1)
    }

    @Test func aReplyThatIsTooLargeIsDroppedAndItsCommandStaysExecuted() throws {
        let session = try cluster.open(SessionLimits(sessions: 9, replyBytes: 8, keptBytes: 1 << 20))
        let commands = [8, 9, 0].map { Scribe.command(1, reply: $0) }
        _ = cluster[0].client.offer(all: commands, Envelope(session, 0))
        let first = cluster.run()
        #expect(first.map { $0.reply?.count } == [8, 9, 0])
        _ = cluster[1].client.offer(all: commands, Envelope(session, 0))
        #expect(cluster.run(1) == [first[0], .dropped, first[2]])
        #expect(cluster.keys.count == 3)
    }

    /// One reply takes 28 + 4 + 64 bytes.
    @Test func keptRepliesHaveALimitAndOneSessionGetsAQuarter() throws {
        let sessions = try (0..<5).map { _ in
            try cluster.open(SessionLimits(sessions: 9, replyBytes: 99, keptBytes: 400))
        }
        let envelopes = [Envelope(sessions[0], 1)] + sessions.map { Envelope($0, 0) }
        for envelope in envelopes { cluster.ask(Scribe.command(1, reply: 64), envelope) }
        #expect(envelopes.map { cluster.ask(one, $0, at: 1) == .dropped } == [false, true, false, false, false, true])
        cluster.ask(.close, sessions[0])
        #expect(cluster[1].host.execution.envelopes.keptReplyBytes == 3 * 96)
    }

    @Test func theLimitsOfTheLastOpeningHold() throws {
        let small = SessionLimits(sessions: 2, replyBytes: 1, keptBytes: 1 << 20)
        let session = try cluster.open()
        _ = try cluster.open(small)
        #expect(cluster.ask(.open(idleMicroseconds: 99, small)) == .ruledOut(.tooManySessions))
        try cluster.restartAll()
        let commands = [Scribe.command(1, reply: 1), one]
        _ = cluster[0].client.offer(all: commands, Envelope(session, 0))
        let first = cluster.run()
        _ = cluster[0].client.offer(all: commands, Envelope(session, 0))
        #expect(cluster.run() == [first[0], .dropped])
        _ = try cluster.open()
    }

    @Test func aSessionExpiresByTheTimeOfTheOrderAndEveryPartitionHearsOfIt() throws {
        let session = try cluster.open(idle: 100)
        cluster.time = 1_050
        cluster.ask(.keepAlive, session)
        cluster.tick(at: 1_149)
        #expect(cluster.events.isEmpty && cluster[1].host.nextTimer == 1_150)
        cluster.time = 1_150
        cluster.ask(one)
        for notes in cluster.replicas.flatMap(\.notes) {
            #expect(notes.events.first == .ended(session, .expired, cluster.moment))
        }
    }

    /// The replica that has started again looks at the sessions in another order.
    @Test func sessionsExpireInOneOrderEverywhere() throws {
        let (first, second) = (try cluster.open(idle: 100), try cluster.open(idle: 110))
        cluster.time = 1_050
        cluster.ask(.keepAlive, first)
        try cluster[1].restore(cluster[1].snapshot())
        cluster.tick(at: 2_000)
        for replica in cluster.replicas {
            #expect(replica.notes[0].events == [second, first].map { .ended($0, .expired, cluster.moment) })
        }
    }

    @Test func partitionsHearOfACloseAfterTheSessionsLastCommand() throws {
        let session = try cluster.open()
        cluster[1].client.send(Scribe.command(3), Envelope(session, 0))
        cluster[1].client.send(SessionControl.close.bytes, Envelope(session, isControl: true))
        cluster[1].client.send(Scribe.command(3), Envelope(session, 1))
        #expect(cluster.run(1).last == .ruledOut(.sessionEnded))
        #expect(cluster.keys == [3])
        for notes in cluster.replicas.flatMap(\.notes) {
            #expect(notes.events.last == .ended(session, .closed, cluster.moment))
        }
    }

    // MARK: Deadlines

    @Test func aCommandRunsUpToItsDeadlineAndNotAfterIt() {
        #expect(cluster.ask(one, Envelope(deadline: 1_000))?.reply == [1, 1])
        #expect(cluster.ask(one, Envelope(deadline: 999)) == .ruledOut(.expired))
        #expect(cluster.keys == [1])
    }

    @Test func aLateRetryOfAnExecutedCommandGetsItsReply() throws {
        let envelope = Envelope(try cluster.open(), 0, deadline: 1_000)
        let first = cluster.ask(one, envelope)
        cluster.time = 2_000
        #expect(first?.reply == [1, 1] && cluster.ask(one, envelope, at: 1) == first)
    }

    @Test func anExpiredCommandStaysExpiredWhateverDeadlineItsRetryHas() throws {
        let session = try cluster.open()
        #expect(cluster.ask(one, Envelope(session, 0, deadline: 999)) == .ruledOut(.expired))
        try cluster.restartAll()
        #expect(cluster.ask(one, Envelope(session, 0), at: 1) == .ruledOut(.expired))
        #expect(cluster.keys.isEmpty)
    }

    // MARK: Snapshots

    @Test func aSnapshotBeginsWithEightBytesWhileNothingIsUsed() throws {
        cluster.ask(one, Envelope(deadline: 5_000))
        for replica in cluster.replicas {
            let new = try replica.snapshot()
            replica.host.use(level: Versions.envelopeLevel - 1)
            let old = try replica.snapshot()
            #expect(new == [UInt8](repeating: 0, count: 8) + old)
            try replica.restore(old)
        }
    }

    @Test func aSnapshotHasTheSessionsOfItsSlotWhileOtherBatchesAreInFlight() throws {
        let session = try cluster.open()
        func submit(_ number: UInt64) {
            cluster[0].client.send(one, Envelope(session, number))
            cluster.order(cluster[0].sealAll())
        }
        submit(0)
        let expected = HandReplica.section(of: try cluster[0].snapshot())
        try cluster[1].host.beginSnapshot()
        submit(1)
        #expect(HandReplica.section(of: try cluster[1].finishSnapshot()) == expected)
    }

    @Test func aSnapshotThatWasGivenUpLeavesNothingInTheNext() throws {
        let session = try cluster.open()
        try cluster[1].host.beginSnapshot()
        cluster[1].host.endSnapshot()
        cluster[0].client.send(one, Envelope(session, 0))
        cluster.order(cluster[0].sealAll())
        #expect(try HandReplica.section(of: cluster[1].snapshot()) == HandReplica.section(of: cluster[0].snapshot()))
    }

    @Test func aRestoreForgetsTheSessionsThatItsSnapshotLacks() throws {
        let lone = HandCluster([(0, 0)])
        lone[0].host.use(level: Versions.envelopeLevel - 1)
        let old = try lone[0].snapshot()
        lone[0].host.use(level: Versions.envelopeLevel)
        let session = try lone.open()
        lone[0].host.use(level: Versions.envelopeLevel - 1)
        try lone[0].restore(old)
        lone[0].host.use(level: Versions.envelopeLevel)
        #expect(lone.ask(one, Envelope(session, 0)) == .ruledOut(.sessionEnded))
    }

    // MARK: The client's side

    @Test func aClientRefusesAnotherClustersSessionAndNumbersOutsideTheWindow() throws {
        let (here, there) = (ClusterID(high: 1, low: 1), ClusterID(high: 1, low: 2))
        let port = try #require(cluster[0].gateway.makePort(capacity: 8))
        cluster[0].gateway.turnEnded()
        var client = Client(port: port, capacity: 8, largestCommandBytes: 1_000, cluster: here)
        func code(_ cluster: ClusterID, _ number: UInt64, oldest: UInt64) -> TriremeError.Code? {
            let id = CommandID(
                session: SessionID(cluster: cluster, number: 1 << 20), number: number, oldestUnanswered: oldest)
            do { try client.submit(one.span.bytes, id: id, tag: 0) } catch { return error.code }
            return nil
        }
        #expect(code(there, 0, oldest: 0) == .wrongCluster)
        #expect(code(here, 0, oldest: 1) == .invalidArgument && code(here, 1 << 16, oldest: 0) == .invalidArgument)
        #expect(code(here, 1 << 16, oldest: 1) == nil)
    }

    @Test func sessionNumbersFollowTheOldestUnansweredOne() {
        var numbers = SessionNumbers(SessionID(cluster: ClusterID(high: 1, low: 1), number: 7), first: 10)
        numbers.noteSubmitted(count: 5)
        for number in [12, 11, 11, 14, 9, 15] as [UInt64] { numbers.noteAnswered(number) }
        #expect(numbers.unanswered == [10, 13] && numbers.id(of: 13).oldestUnanswered == 10)
        numbers.noteAnswered(10)
        #expect(numbers.next == CommandID(session: numbers.session, number: 15, oldestUnanswered: 13))
        numbers.noteSubmitted(count: CommandID.window - 3)
        #expect(numbers.next?.number == 12 + UInt64(CommandID.window))
        numbers.noteSubmitted()
        #expect(numbers.next == nil)
        numbers.noteAnswered(13)
        #expect(numbers.oldestUnanswered == 15 && numbers.next != nil)
    }

    @Test func theDigestFollowsTheSessionsAndOutlivesASnapshot() throws {
        let cluster = HandCluster()
        let session = try cluster.open()
        #expect(cluster[0].host.sessionDigest == 0, "an earlier release leaves them out")
        for replica in cluster.replicas { replica.level = Versions.sessionDigestLevel }
        var seen: Set<UInt64> = [cluster[0].host.sessionDigest]
        for number in [0, 3, 1, 2] as [UInt64] {
            cluster.ask(Scribe.command(1), Envelope(session, number))
            let digest = cluster[0].host.sessionDigest
            try cluster.restartAll()
            #expect(seen.insert(digest).inserted && cluster.replicas.allSatisfy { $0.host.sessionDigest == digest })
        }
    }
}
