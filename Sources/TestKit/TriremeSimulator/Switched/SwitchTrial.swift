// Full load on simulated links that are faster than a test machine can fill: `trireme simulate --switches`.
import TriremeCore
import TriremeTransport

package struct SwitchTrial: Sendable {
    package struct Outcome: Sendable {
        package let megabits: Double
        /// Of the payload that the links could carry without loss and without control messages.
        package let share: Double
        /// The share of the packets that were repeats, and receipts for each packet.
        package let repeats: Double
        package let receipts: Double
        package let elections: UInt64
        package let snapshots: UInt64
    }

    private let members: Int
    private let origins: Int
    private let megabits: Double
    private let queueBytes: Int
    private let lossPercent: Double
    private let roundTripMicroseconds: UInt64

    package init(
        members: Int, origins: Int, megabits: Double, queueBytes: Int, lossPercent: Double = 0,
        roundTripMicroseconds: UInt64 = 20
    ) {
        (self.members, self.origins, self.megabits) = (members, origins, megabits)
        (self.queueBytes, self.lossPercent, self.roundTripMicroseconds) = (
            queueBytes, lossPercent, roundTripMicroseconds
        )
    }

    /// Measures for as long as a link needs for so many megabytes, after half as many.
    package func run(megabytes: Double) throws -> Outcome {
        let links = PacketSwitch(megabits: Array(repeating: megabits, count: members), queueBytes: queueBytes)
        let cluster = try SwitchedCluster(links, delayNanoseconds: roundTripMicroseconds * 500)
        // The suspicion timeout falls to its least value meanwhile.
        cluster.run(seconds: 3.5)
        let (elections, seconds) = (cluster.sum(\.elections), megabytes * 8 / megabits)
        cluster.wire.conditions.lossPerMillion = UInt32(lossPercent * 1e4)
        cluster.submit(at: 0..<origins)
        cluster.run(seconds: seconds / 2)
        let rate = cluster.megabits(seconds: seconds)
        let plan = FragmentPlan(mtuBytes: 1_500, segmentationOffload: true)
        let payload = megabits * Double(plan.sliceBytes) / Double(plan.segmentBytes + PacketSwitch.overheadBytes)
        // No port carries its own member's batches.
        let limit = origins == members ? payload * Double(members) / Double(members - 1) : payload
        let packets = Double(cluster.wire.counts.packets)
        return Outcome(
            megabits: rate, share: rate / limit, repeats: Double(cluster.wire.counts.repeatedPackets) / packets,
            receipts: Double(cluster.wire.kinds[Int(DatagramKind.receipt.rawValue)]) / packets,
            elections: cluster.sum(\.elections) - elections, snapshots: cluster.sum(\.snapshotsInstalled))
    }

    package static func lines() throws -> [String] {
        let trials = [
            Self(members: 5, origins: 5, megabits: 10_000, queueBytes: 150_000, lossPercent: 0.1),
            Self(members: 5, origins: 5, megabits: 100_000, queueBytes: 150_000, lossPercent: 0.1),
            Self(members: 3, origins: 1, megabits: 10_000, queueBytes: 1_000_000),
            Self(members: 3, origins: 1, megabits: 10_000, queueBytes: 1_000_000, roundTripMicroseconds: 1_000),
            Self(members: 3, origins: 3, megabits: 10_000, queueBytes: 1_000_000, roundTripMicroseconds: 1_000),
        ]
        func percent(_ share: Double) -> String { "\((share * 1_000).rounded() / 10) %" }
        return try [
            "| senders | Gbit/s | queue, KB | loss | round trip, µs | of the limit | repeats | receipts per packet | elections | snapshots |",
            String(repeating: "| --- ", count: 10) + "|",
        ]
            + trials.map { trial in
                let found = try trial.run(megabytes: 200)
                let cells = [
                    "\(trial.origins) of \(trial.members)", "\(Int(trial.megabits / 1_000))",
                    "\(trial.queueBytes / 1_000)",
                    percent(trial.lossPercent / 100), "\(trial.roundTripMicroseconds)", percent(found.share),
                    percent(found.repeats),
                    "\((found.receipts * 100).rounded() / 100)", "\(found.elections)", "\(found.snapshots)",
                ]
                return "| " + cells.joined(separator: " | ") + " |"
            }
    }
}
