// What a host with shards tells: its cluster file, its metrics and its lines.
import Testing
import Trireme
import TriremeAdmin
import TriremeRuntime

@Suite struct HostViewTests {
    @Test(arguments: [("10.0.0.9", 6_379), ("10.0.0.1", 6_382)])
    func aNewMemberBecomesAHostWithPorts(address: String, respPort: Int) throws {
        var file = try ShardedPremises().cluster
        // Two hosts share the first machine, so a further member there is not one of them.
        file.members[1] = .init(id: 1, address: "10.0.0.1", respPort: 7_000)
        var shard = try file.ofShard(1)
        shard.members.append(.init(id: 3, address: address))
        (shard.founded, shard.epoch) = (.init(members: 3), 2)
        file.update(shard: 1, to: shard, model: 0)
        let read = try ClusterFile.parse(ClusterFileText.json(file).text.utf8)
        #expect(read.shards[1].seat(of: 3)?.id == 3 && read.shards[1].epoch == 2 && read.shards[0].epoch == 1)
        #expect(read.member(3)?.respPort == UInt16(respPort))
        #expect(read.member(3)?.reachableAdminAddress == "\(address):\(respPort + 1_022)")
    }

    @Test func eachFamilyOfMetricsStandsOnce() {
        let family = MetricFamily(
            name: "a", help: "A.", kind: .gauge, samples: [.init(labels: [.init("le", "1")], value: 2)])
        #expect(
            MetricFamily.text(MetricFamily.merged([(0, [family]), (7, [family])]))
                == "# HELP a A.\n# TYPE a gauge\na{shard=\"0\",le=\"1\"} 2\na{shard=\"7\",le=\"1\"} 2\n")
    }

    @Test func linesReachAnotherHostAsText() throws {
        var report = ReplicaReport(members: 3)
        (report.readiness, report.sequencer, report.executedSlot) = (.ready, 1, 1_200)
        let sent = HostStatus(
            host: 4, cluster: .random(),
            shards: [
                ShardStatus(shard: 0, ranges: "0-9", report, page: nil),
                .ended(1, ranges: "10-16383", because: "no disk\u{1B}"),
            ])
        let status = try #require(HostStatus(received: JSON.object(sent.json).line.utf8))
        #expect(!status.isReady)
        #expect(
            status.lines == [
                "shard 0 is ready: it follows replica 1, the sequencer; replica 0 here, 1 of 3 heard, slot 1,200 (ranges 0-9)",
                "shard 1 does not run: no disk\\u{1B} (ranges 10-16383)", "host 4: 1 of its 2 shards are ready",
            ])
    }
}
