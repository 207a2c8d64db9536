// An error passes a link and then a router, and each says which shard it is about.
import Testing
import TriremeClient

@Suite struct ErrorSubjectTests {
    @Test func aShardIsNamedOnce() {
        let named = TriremeError(.notSubmitted, "there is no quorum").about("shard 1")
        #expect(named.about("shard 1").message == "shard 1: there is no quorum")
        #expect(named.about("cluster.json").message == "cluster.json: shard 1: there is no quorum")
    }
}
