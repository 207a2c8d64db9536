// PROTOCOL §3.10: one engine alone passes batches on along a ring.
import ScriptedStorage
import Testing
import TriremeCore
import TriremeRuntime
import TriremeTransport

@Suite struct EngineRingTests {
    /// Replica 0 gets the first batch of a lane from whoever is before it. Returns how often it passes that on.
    private func passesOn(lane: Int, hearing: [Int], reporting: Bool = false, isRing: Bool = true) throws -> Int {
        let base = EngineAloneTests()
        var settings = try base.settings()
        if isRing { settings.way = .ring }
        let script = Scripted()
        var engine = try base.start(try base.formatted(), script, base.pool(settings), settings)
        let batch = EngineAloneTests.batch(1, lane: lane)
        for member in hearing {
            var status = StatusMessage()
            status.number = StatusNumber(EngineAloneTests.generation, 1)
            (status.epoch, status.usesRing) = (1, isRing)
            if reporting { status.received[lane] = batch.position }
            let body = base.message { status.encode(into: &$0, members: 3) }
            script.arrivals.append { _ in .control(.status, from: ReplicaID(member), body: body) }
        }
        script.arrivals.append { empty in
            let (buffer, frame) = empty.buffers.removeFirst()
            return .batch(batch, from: ReplicaID(2), buffer: buffer, frame: frame)
        }
        _ = engine.turn(now: 1_000_000, wallClock: 1)
        return script.sentBatches.count { $0 == batch }
    }

    /// Of four members, replica 0 gets the first batch of the last one. Returns to how many members it passes that on.
    private func passesOn(learner: Int?) throws -> Int {
        let base = EngineAloneTests()
        var settings = try base.settings()
        settings.way = .ring
        var shape = try Shape(founders: 3).adding(3, as: .voter)
        if let learner { shape = try shape.assigning(.learner, to: learner) }
        let script = Scripted()
        var engine = try base.start(try base.disk(with: shape), script, base.pool(settings), settings)
        base.answerRecall(script, from: 3, generation: engine.settings.generation) { _ in }
        _ = engine.turn(now: 3, wallClock: 1)
        for member in 1...3 {
            var status = StatusMessage()
            status.number = StatusNumber(EngineAloneTests.generation, 1)
            (status.epoch, status.width, status.usesRing) = (2, 4, true)
            let body = base.message { status.encode(into: &$0, members: 3) }
            script.arrivals.append { _ in .control(.status, from: ReplicaID(member), body: body) }
        }
        let batch = EngineAloneTests.batch(1, lane: 3)
        script.arrivals.append { empty in
            let (buffer, frame) = empty.buffers.removeFirst()
            return .batch(batch, from: ReplicaID(3), buffer: buffer, frame: frame)
        }
        _ = engine.turn(now: 1_000_000, wallClock: 1)
        return script.sentBatches.count { $0 == batch }
    }

    @Test func theRingGoesPastALearner() throws {
        #expect(try passesOn(learner: nil) == 1)
        // The learner gets it, and so does the voter after it.
        #expect(try passesOn(learner: 1) == 2)
        #expect(try passesOn(learner: 0) == 0)
    }
    @Test func aBatchGoesToTheNextMemberOnce() throws {
        #expect(try passesOn(lane: 2, hearing: [1, 2]) == 1)
        #expect(try passesOn(lane: 2, hearing: [1, 2], isRing: false) == 0)
    }
    @Test func theLastMemberBeforeItsOwnerKeepsIt() throws {
        #expect(try passesOn(lane: 1, hearing: [1, 2]) == 0)
        // The only one between is silent.
        #expect(try passesOn(lane: 2, hearing: [2]) == 0)
    }
    @Test func nobodyGetsWhatItReports() throws {
        #expect(try passesOn(lane: 2, hearing: [1, 2], reporting: true) == 0)
    }
}
