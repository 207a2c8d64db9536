// PROTOCOL §10, roles: nothing counts that comes from a vacant seat.
import Testing
import TriremeCore
import TriremeRuntime
import TriremeTransport

@Suite struct VacantSeatTests {
    /// Member 2 was removed. Returns whether replica 0 holds the first batch of a lane after `sender` has sent it.
    private func takes(lane: Int, from sender: Int) throws -> Bool {
        let base = EngineAloneTests()
        let settings = try base.settings()
        let shape = try Shape(founders: 3).assigning(.vacant, to: 2).assigning(.vacant, to: 2)
        let script = Scripted()
        var engine = try base.start(try base.disk(with: shape), script, base.pool(settings), settings)
        let batch = EngineAloneTests.batch(1, lane: lane)
        script.arrivals.append { empty in
            let (buffer, frame) = empty.buffers.removeFirst()
            return .batch(batch, from: ReplicaID(sender), buffer: buffer, frame: frame)
        }
        _ = engine.turn(now: 1_000_000, wallClock: 1)
        return engine.core.lanes.received(ReplicaID(lane)) == batch.position
    }

    @Test func onlyAMemberGivesTheBatchesOfARemovedOne() throws {
        #expect(try takes(lane: 2, from: 1))
        #expect(try !takes(lane: 2, from: 2))
    }

    @Test func aBatchOfAnUnknownLaneIsDropped() throws {
        #expect(try !takes(lane: 7, from: 1))
    }
}
