// What a read's strength means at one replica.
import TriremeExecution
import TriremeRuntime

extension ReadStrength {
    /// A cluster that was founded from a backup numbers its slots again, so another cluster's position means nothing here ◆.
    package func mode(in cluster: ClusterID) throws(TriremeError) -> ReadMode {
        guard let position else { return kind == .local ? .local : .linearizable }
        // The position may be an event's.
        guard position.cluster.isHistory(of: cluster) else {
            throw TriremeError(
                .wrongCluster,
                "the read's position belongs to cluster \(position.cluster), and this is cluster \(cluster): drop the position, and read "
                    + "with .linearizable")
        }
        return ReadMode(atLeast: position.slot)
    }
}
