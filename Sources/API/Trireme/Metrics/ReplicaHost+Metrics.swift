// Everything that a running replica counts, for whoever collects it.
import TriremeReports
import TriremeRuntime

extension ReplicaHost {
    /// Commands of this replica's own clients.
    package var answerTimes: TimeBuckets.Counts { clients.answerTimes.counts }
    /// The same for their reads, refused ones included.
    package var readTimes: TimeBuckets.Counts { clients.reads.times.counts }
    package var diskTimes: TimeBuckets.Counts { board.diskTimes.counts }

    /// Reads the replica's counters page; where that could not be made, the histograms are all there is.
    package var metrics: [MetricFamily] {
        let entries = countersPath.flatMap { try? CountersReader(path: $0) }?.entries ?? []
        return MetricFamily.families(entries) + (schemas?.figures.metrics ?? []) + [
            .histogram(
                "trireme_command_seconds",
                "From when the replica saw a command of its own clients until it was executed, by batches.", answerTimes
            ),
            .histogram(
                "trireme_read_seconds",
                "From when the replica saw a read of its own clients until it was answered or refused.", readTimes),
            .histogram(
                "trireme_disk_write_seconds", "How long the disk took for what the log gave it, one write at a time.",
                diskTimes),
        ]
    }
}

extension MetricFamily {
    /// What stands before a replica's counters.
    package static func identity(cluster: ClusterID, replica: Int, isReady: Bool) -> [MetricFamily] {
        let labels = [
            Label("version", TriremeVersion.text), Label("cluster", "\(cluster)"), Label("replica", "\(replica)"),
        ]
        return [
            MetricFamily(
                name: "trireme_info", help: "Which replica this is, and its release.", kind: .gauge,
                samples: [.init(labels: labels, value: 1)]),
            MetricFamily(
                name: "trireme_ready", help: "1 while this replica serves its clients.", kind: .gauge,
                samples: [.init(value: isReady ? 1 : 0)]),
        ]
    }
}
