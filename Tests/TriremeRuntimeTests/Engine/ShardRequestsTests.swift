// Requests of other threads to a shard.
import Testing
import TriremeCore
import TriremeRuntime

@Suite struct ShardRequestsTests {
    @Test func onlyTheNewestRequestOfEachKindWaits() {
        let requests = ShardRequests()
        for member in 0..<3 {
            requests.add(.handOver(to: ReplicaID(member)))
            #expect(requests.askForSnapshot() == UInt64(member + 1))
            requests.add(.retire)
        }
        #expect(requests.take() == [.handOver(to: ReplicaID(2)), .snapshot(number: 3), .retire])
        #expect(requests.take().isEmpty)
    }
}
