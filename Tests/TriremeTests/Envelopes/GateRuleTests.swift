// What a gateway seals, keeps waiting and refuses of envelopes and large commands (PROTOCOL §16).
import Testing
import Trireme
import TriremeCore
import TriremeRuntime

@Suite struct GateRuleTests {
    private let cluster = HandCluster([(0, 0)])
    private var replica: HandReplica { cluster[0] }
    private var client: HandClient { cluster[0].client }
    private let one = Scribe.command(1)
    private let timely = Envelope(deadline: 5_000)
    private func large(_ key: UInt8) -> [UInt8] { Scribe.command(key, bytes: 20_000) }
    private func tell(_ time: AgreedTime) { replica.gateway.tell(time, now: replica.now) }
    /// A deadline on the monotonic clock.
    private func after(_ microseconds: UInt64) -> Envelope {
        Envelope(deadline: Envelope.localDeadlineBit | (replica.now / 1_000 + microseconds))
    }

    @Test func eachRunKeepsItsUserWhateverSharesItsBatch() throws {
        var random = CoreRandom(seed: 7)
        let users = (0..<60).map { _ in
            UserMark.named(String(repeating: "u", count: [0, 1, 4, 5, 64][Int(random.below(5))]))
        }
        for user in users {
            var envelope = timely
            envelope.user = user
            client.send(one, envelope)
        }
        var found: [String?] = []
        for batch in replica.sealAll() {
            var table = try #require(RunTable(UnsafeRawBufferPointer(batch.payload)))
            while let run = table.next() { found += repeatElement(run.envelope.user?.text, count: run.count) }
        }
        #expect(found == users.map { $0?.text })
    }

    @Test func aLocalDeadlineWaitsForTheAgreedTimeAndLaterCommandsWaitBehindIt() {
        tell(.unknown(.noQuorum))
        client.send(Scribe.command(1), after(5_000_000))
        client.send(Scribe.command(2))
        replica.now += 1_999_999_999
        #expect(cluster.run().isEmpty && !replica.gateway.hasWork && replica.gateway.hasWaitingClients)
        tell(.known(1_000))
        #expect(replica.gateway.hasWork)
        #expect(cluster.run().count == 2 && cluster.keys == [1, 2])
    }

    @Test func onlyALocalDeadlineNeedsTheAgreedTime() {
        tell(.unknown(.noQuorum))
        #expect(cluster.ask(one, timely)?.reply == [1, 1])
        #expect(cluster.ask(one, after(50)) == nil)
        replica.now += 2_000_000_000
        #expect(cluster.run() == [.refused(.stalled(nil))])
    }

    @Test func aRefusalWaitsForTheOutcomesOfEarlierCommands() {
        tell(.unknown(.noQuorum))
        client.send(one)
        let first = replica.sealAll()
        client.send(one, after(50))
        #expect(replica.sealAll().isEmpty)
        replica.now += 2_000_000_000
        #expect(replica.sealAll().isEmpty && client.outcomes().isEmpty)
        cluster.order(first)
        let outcomes = cluster.run() + cluster.run()
        #expect(outcomes.first?.reply == [1, 1] && outcomes.dropFirst() == [.refused(.stalled(nil))])
    }

    @Test(arguments: [8, 20_000]) func aLocalDeadlineCountsFromItsSubmission(bytes: Int) {
        for (time, isExecuted) in [(1_030, true), (1_031, false)] as [(UInt64, Bool)] {
            client.send(Scribe.command(1, bytes: bytes), after(50))
            replica.now += 20_000
            tell(.known(1_000))
            cluster.time = time
            #expect(cluster.run().map { $0 != .ruledOut(.expired) } == [isExecuted])
        }
        // One that is over long ago does not become "no deadline".
        client.send(Scribe.command(1, bytes: bytes), after(0))
        replica.now += 1_000_000
        #expect(cluster.run() == [.ruledOut(.expired)])
    }

    @Test func largeCommandsOfTwoClientsTakeTurnsAndASmallOneOvertakesThem() {
        let (second, third) = (HandClient(replica.gateway), HandClient(replica.gateway))
        client.send(large(1))
        client.send(Scribe.command(4))
        second.send(large(2))
        cluster.order([replica.seal()!])
        third.send(Scribe.command(3))
        #expect(cluster.run().map(\.reply) == [[1, 1], [1, 1]])
        #expect(cluster.keys == [3, 1, 4, 2] || cluster.keys == [3, 1, 2, 4])
        #expect(second.outcomes().map(\.reply) == [[1, 1]])
    }

    @Test func aStallInTheMiddleOfALargeCommandRefusesItAndFreesTheLane() {
        let second = HandClient(replica.gateway)
        client.send(large(1))
        let begun = [replica.seal()!, replica.seal()!]
        replica.gateway.tell(standstill: .noQuorum)
        #expect(client.outcomes() == [.refused(.stalled(.noQuorum))])
        replica.gateway.tell(standstill: nil)
        second.send(large(2))
        cluster.order(begun)
        #expect(cluster.run().isEmpty && second.outcomes().map(\.reply) == [[1, 1]] && cluster.keys == [2])
        #expect(!replica.gateway.hasWaitingClients)
    }

    @Test func aStallAfterTheLastPieceLeavesOneUnknownOutcome() {
        client.send(large(1))
        let all = replica.sealAll()
        replica.gateway.tell(standstill: .noQuorum)
        replica.gateway.tell(standstill: nil)
        cluster.order(all)
        #expect(cluster.run() == [.unknown(.unresolved)] && cluster.keys == [1])
    }

    @Test func theLargeCommandOfAClientThatLeavesIsFinishedAndItsBuffersComeBack() {
        cluster.run()
        let free = replica.pool.freeCount(.own)
        do {
            let leaving = HandClient(replica.gateway)
            leaving.send(large(1))
            cluster.order([replica.seal()!])
        }
        cluster.run()
        cluster.run()
        #expect(cluster.keys == [1] && replica.pool.freeCount(.own) == free)
    }

    /// Each of them holds buffers that only carry a command, and the pieces need one more.
    @Test(arguments: [0, 30]) func allClientsAtOnceGetTheirLargeCommandsThrough(retained: Int) throws {
        var settings = EngineSettings(
            core: CoreConfiguration(quorums: try Quorums.standard(members: 3), me: ReplicaID(0)), retainedBatches: 0)
        (settings.clients, settings.windowBatches) = (ClientGateway.ports, 8)
        let replica = HandReplica(lane: 0, (0, 0), buffers: settings.ownBuffers + retained, retained: retained)
        let clients = [replica.client] + (1..<ClientGateway.ports).map { _ in HandClient(replica.gateway) }
        var (command, outstanding, slot) = (Scribe.command(1, bytes: 4_100), 0, UInt64(0))
        command[1] = 0
        while slot < 40 || outstanding > 0 {
            for client in clients where slot < 40 { while client.offer(command) == nil { outstanding += 1 } }
            slot += 1
            replica.execute(try #require(replica.seal()), slot: slot, time: 1, isOwn: true)
            if slot <= retained { replica.pool.hold(try #require(replica.pool.take(.own)), .repair) }
            for client in clients { outstanding -= client.outcomes().count }
        }
    }
}
