// PROTOCOL §15, rest: when heartbeats become rare, and what ends that.
import Testing
import TriremeCore

@testable import CoreCluster

@Suite struct Section15Rest {
    private func cluster(restMilliseconds: UInt64 = 100) -> Cluster {
        var timing = Timing()
        timing.restNanoseconds = restMilliseconds * 1_000_000
        let cluster = Cluster(3, timing: timing)
        cluster.traces = false
        cluster.run(milliseconds: 700)
        return cluster
    }
    private func resting(_ cluster: Cluster) -> Int { cluster.nodes.count { $0.isUp && $0.core.rest.isResting } }
    private func statuses(_ cluster: Cluster, milliseconds: Int) -> UInt64 {
        let before = cluster.nodes[1].core.status(of: ReplicaID(0)).pointee.number.counter
        cluster.run(milliseconds: milliseconds)
        return cluster.nodes[1].core.status(of: ReplicaID(0)).pointee.number.counter - before
    }

    @Test func heartbeatsAreRareUntilABatchComes() {
        let cluster = cluster()
        #expect(resting(cluster) == 3 && (4...6).contains(statuses(cluster, milliseconds: 400)))
        cluster.seal(2)
        cluster.settle()
        #expect(resting(cluster) == 0 && statuses(cluster, milliseconds: 50) >= 10)
        cluster.run(milliseconds: 300)
        #expect(resting(cluster) == 3 && cluster.violation == nil)
        #expect(cluster.nodes.reduce(0) { $0 + $1.core.election.candidacies } == 1)
    }

    @Test func oneMemberWithWorkKeepsAllHeartbeatsFrequent() {
        let cluster = cluster()
        cluster.nodes[2].core.note(.hasWork)
        #expect(cluster.nodes[2].core.nextDue <= cluster.now + 1)
        #expect(statuses(cluster, milliseconds: 90) >= 17 && resting(cluster) == 0)
        #expect(cluster.nodes[0].core.rest.isIdle && !cluster.nodes[2].core.rest.isIdle)
    }

    @Test func silenceIsExcusedForOneHeartbeatAndAQuarter() {
        let cluster = cluster()
        while statuses(cluster, milliseconds: 1) == 0 {}
        cluster.crash(0)
        cluster.run(milliseconds: 120)
        #expect(cluster.nodes[1].core.timeouts.silence(of: ReplicaID(0), now: cluster.now) == 0)
        cluster.run(milliseconds: 30)
        #expect(cluster.nodes[1].core.timeouts.silence(of: ReplicaID(0), now: cluster.now) == 25_000_000)
    }

    @Test func nobodyRestsWithoutTheSetting() {
        let cluster = cluster(restMilliseconds: 0)
        #expect(resting(cluster) == 0 && statuses(cluster, milliseconds: 50) >= 10)
    }
}
