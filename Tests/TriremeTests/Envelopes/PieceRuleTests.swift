// How executors put large commands together, and what they do with pieces and tables that make no sense (PROTOCOL §16).
import Testing
import Trireme
import TriremeCore
import TriremeRuntime

@Suite struct PieceRuleTests {
    private let cluster = HandCluster()
    /// Three pieces.
    private func large(_ key: UInt8) -> [UInt8] { Scribe.command(key, bytes: 9_001) }
    private func pieces(_ key: UInt8, bytes: Int = 9_001) -> [HandBatch] {
        let origin = HandReplica(lane: 9, (0, 0))
        origin.client.send(Scribe.command(key, bytes: bytes))
        return origin.sealAll()
    }

    @Test func aLargeCommandRunsAtItsLastPieceAndEachLaneHasItsOwn() throws {
        for replica in cluster.replicas { replica.client.send(large(UInt8(replica.lane))) }
        let (a, b) = (cluster[0].sealAll(), cluster[1].sealAll())
        try #require(a.count == 3)
        cluster.order([a[0], b[0], a[1]])
        try cluster.restartAll()
        cluster.order([b[1], b[2], a[2]])
        cluster.settle()
        let positions = [1, 0].map { OrderPosition(slot: 2, index: $0) }
        #expect(cluster.replicas.map { $0.client.outcomes() } == positions.map { [.reply([1, 1], $0)] })
        #expect(
            cluster.events
                == [1, 0].map { .command(key: $0, sum: Scribe.sum(large($0)), positions[Int($0)], session: nil) })
    }

    @Test func itsEnvelopeIsJudgedAtItsLastPiece() throws {
        let session = try cluster.open()
        cluster[0].client.send(large(1), Envelope(session, 0))
        cluster[0].client.send(large(2), Envelope(session, 1, deadline: 1_000))
        let all = cluster[0].sealAll()
        cluster.order(Array(all[..<2]))
        let first = try #require(cluster.ask(large(1), Envelope(session, 0), at: 1))
        cluster.order(Array(all[2..<5]))
        cluster.time = 1_001
        cluster.order([all[5]])
        #expect(cluster.run() == [first, .ruledOut(.expired)] && cluster.keys == [1])
    }

    @Test func commandsOfEverySizeAroundTheEndOfABatchArriveWhole() {
        let room = cluster[0].pool.payloadBytes
        for bytes in Array(room - 64...room + 1) + Array(2 * room - 56...2 * room - 44) {
            let command = Scribe.command(1, bytes: bytes)
            for envelope in [nil, Envelope(deadline: 5_000)] {
                cluster.ask(command, envelope)
                let position = OrderPosition(slot: cluster.slot, index: 0)
                #expect(cluster.events.last == .command(key: 1, sum: Scribe.sum(command), position, session: nil))
            }
        }
    }

    @Test func aNewFirstPieceDiscardsTheUnfinishedCommand() {
        cluster.order(pieces(1).prefix(2) + pieces(2))
        cluster.settle()
        #expect(cluster.keys == [2])
    }

    @Test(arguments: [1, 2], [Versions.sessionDigestLevel - 1, Versions.sessionDigestLevel])
    func theSecondCheckWithoutAPieceDropsACommand(checks: Int, level: UInt8) throws {
        for replica in cluster.replicas { replica.level = level }
        let all = pieces(1)
        cluster.order([all[0]])
        for _ in 0..<checks {
            cluster.tick(at: cluster.time + 3_600_000_000)
            try cluster.restartAll()
        }
        let isKept = checks == 1 || level < Versions.sessionDigestLevel
        #expect(try (HandReplica.section(of: cluster[0].snapshot()).count > 1_000) == isKept)
        cluster.order(Array(all[1...]))
        cluster.settle()
        #expect(cluster.keys == (isKept ? [1] : []))
    }

    @Test func piecesDoNotJoinAcrossABatchThatWasPassedOver() {
        let (first, second) = (pieces(1), pieces(2))
        cluster.order([first[0]])
        for replica in cluster.replicas { replica.host.skipLost(in: cluster.slot, lane: ReplicaID(9)) }
        cluster.order(Array(second[1...]))
        cluster.settle()
        #expect(cluster.keys.isEmpty)
    }

    @Test func aLaterGenerationDiscardsTheUnfinishedCommand() throws {
        let all = pieces(1)
        cluster.order([all[0], all[1], all[2].moved(generation: 2)])
        cluster.order([all[0].moved(generation: 2), HandBatch([], count: 0, form: .plain, generation: 3)])
        #expect(try cluster.keys.isEmpty && HandReplica.section(of: cluster[0].snapshot()).count == 8)
        cluster.settle()
    }

    @Test func aCommandWithAMissingRepeatedOrMisplacedPieceIsNotExecuted() {
        let all = pieces(1, bytes: 13_000)
        for order in [[0, 1, 3], [1, 2, 3], [3], [0, 1, 1, 3], [0, 2, 1, 3]] { cluster.order(order.map { all[$0] }) }
        cluster.settle()
        #expect(cluster.keys.isEmpty && all.count == 4)
    }

    @Test func theOriginChecksTheLimitOfItsConfiguration() throws {
        let port = try #require(cluster[0].gateway.makePort(capacity: 8))
        cluster[0].gateway.turnEnded()
        var client = Client(port: port, capacity: 8, largestCommandBytes: 1_000, limits: .init(commandBytes: 9_001))
        let codes = [9_001, 9_002].map { bytes -> TriremeError.Code? in
            let command = Scribe.command(1, bytes: bytes)
            do throws(TriremeError) { try client.submit(command.span.bytes, tag: 0) } catch { return error.code }
            return nil
        }
        #expect(codes == [nil, .commandTooLarge])
    }

    @Test func executorsKnowOnlyTheLimitOfTheClusterVersion() throws {
        for (total, isKept) in [(Limits.commandBytesMaximum + 100, true), (Limits.commandBytesMaximum + 5_000, false)] {
            let first = pieces(1)[0]
            first.payload.storeBytes(of: UInt32(total), as: UInt32.self)
            cluster.order([first])
            #expect(try (HandReplica.section(of: cluster[1].snapshot()).count > 8) == isKept)
        }
    }

    @Test func commandsFromAMalformedRunOnAreRefused() throws {
        let session = try cluster.open()
        for number in [0, 2, 4] as [UInt64] { cluster[0].client.send(Scribe.command(1), Envelope(session, number)) }
        let batch = try #require(cluster[0].seal())
        // The count in the second run's header.
        batch.payload[batch.payload.count - 28] = 3
        cluster.order([batch])
        #expect(cluster.run().dropFirst() == [.ruledOut(.malformed), .ruledOut(.malformed)] && cluster.keys == [1])
    }

    /// Only a faulty member makes such batches. Every replica has to get the same from them.
    @Test(arguments: 1...4 as ClosedRange<UInt64>) func damagedTablesAndPiecesNeverTrap(seed: UInt64) throws {
        var random = CoreRandom(seed: seed)
        let cluster = HandCluster([(0, 0), (0, 1), (3, 0), (3, 2)])
        let session = try cluster.open()
        for round in 0..<150 as Range<UInt64> {
            let (origin, size) = (cluster.replicas[Int(random.below(4))], [7, 8, 32][Int(random.below(3))])
            let count = 1 + random.below(5)
            for number in 5 * round..<5 * round + count {
                let kind = random.below(12)
                let command =
                    kind == 0
                    ? SessionControl.open(idleMicroseconds: 5, .ample).bytes
                    : Scribe.command(UInt8(random.below(256)), bytes: kind == 1 ? 4_100 : size)
                let envelope = Envelope(
                    session, number - min(number, random.below(2)), deadline: kind % 3 * 1_100, isControl: kind == 0)
                origin.client.send(command, kind == 2 ? nil : envelope)
            }
            let batches = origin.sealAll()
            for batch in batches where batch.descriptor.form != .plain {
                for _ in 0...random.below(2) {
                    let place = Int(random.below(UInt64(min(60, batch.payload.count))))
                    batch.payload[random.below(3) == 0 ? place : batch.payload.count - 1 - place] =
                        UInt8(truncatingIfNeeded: [0, 1, 255, random.next()][Int(random.below(4))])
                }
            }
            cluster.time += 1
            cluster.order(batches)
            cluster.settle()
            try #require(origin.client.outcomes().count == count)
        }
        let snapshots = try cluster.replicas.map { try $0.snapshot() }
        #expect(snapshots[0] == snapshots[1] && snapshots[2] == snapshots[3])
    }

    @Test func aDamagedSectionOfASnapshotNeverTraps() throws {
        let sessions = try (0..<3).map { _ in try cluster.open() }
        cluster.ask(.close, sessions[1])
        cluster.ask(Scribe.command(1), Envelope(sessions[0], 3))
        cluster.ask(Scribe.command(1), Envelope(sessions[2], 0, deadline: 1))
        cluster.order([HandBatch([99, 0, 0, 0, 0, 0, 0, 0, 1, 2, 3], count: 0, form: .piece)])
        cluster.settle()
        let bytes = try cluster[0].snapshot()
        for place in HandReplica.section(of: bytes).indices {
            #expect(throws: SnapshotError.self) { try cluster[0].restore(Array(bytes[...place])) }
            for value in [0, 1, 255] as [UInt8] {
                var damaged = bytes
                damaged[place] = value
                try? cluster[0].restore(damaged)
            }
        }
    }
}
