// What a load found about its reads, and what an operation cost.
import TriremeCLISupport
import TriremeConfiguration
import TriremeTerminal

extension BenchResult {
    /// Commands and reads together.
    package var operations: UInt64 { commands + reads }
    package var readsPerSecond: Double { seconds > 0 ? Double(reads) / seconds : 0 }
    /// `nil` without rounds: the replicas' own batches may have served all reads.
    package var readsPerRound: Double? {
        counters["readRounds"] > 0 ? Double(counters["readsAnswered"]) / Double(counters["readRounds"]) : nil
    }
    /// Of all replicas together, their load generators included.
    package var cpuNanosecondsPerOperation: Double {
        operations > 0 ? processorsUsed * seconds * 1e9 / Double(operations) : 0
    }
    /// What the text calls the operations.
    var unit: String { options.unloggedPercent > 0 ? "operations" : "commands" }

    var readsJSON: JSON {
        .members([
            "readsPerSecond": .number(Format.rounded(readsPerSecond, 1)),
            "latencyMicroseconds": readPercentiles.json,
            "readsPerRound": readsPerRound.map { .number(Format.rounded($0, 2)) } ?? .null,
            "emptyBatches": .unsigned(counters["emptyBatches"]),
            "refused": .unsigned(counters["readsRefused"]),
        ])
    }

    var readLines: [String] {
        guard options.readPercent > 0 else { return [] }
        let cost = "CPU time of all replicas together: \(Format.fixed(cpuNanosecondsPerOperation, 1)) ns per operation"
        guard options.readPath == .rounds else { return ["these commands are reads through the log", cost] }
        let rounds = readsPerRound.map { "\(Format.fixed($0, 1)) reads per round" } ?? "no rounds"
        return [
            "\(Format.grouped(Int(readsPerSecond))) reads/s, \(rounds), "
                + "\(Format.grouped(counters["emptyBatches"])) empty batches, "
                + "\(Format.grouped(counters["readsRefused"])) reads refused",
            "read latency " + readPercentiles.line, cost,
        ]
    }
}
