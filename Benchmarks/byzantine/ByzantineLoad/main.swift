// `make bench-byzantine`: throughput, latency, the pause for a dead leader, and the longest wait under each kind of liar.
import Foundation
import TriremeByzantine
import TriremeByzantineSimulator

typealias Member = LoadCluster.Member

func milliseconds(_ duration: Duration) -> String { String(format: "%.1f ms", duration / .milliseconds(1)) }
func quantile(_ share: Double, of sorted: [Duration]) -> Duration { sorted[Int(share * Double(sorted.count - 1))] }

/// An open loop: each wait counts from the time at which its command was due. The waits are sorted.
func offer(perSecond: Int, for duration: Duration, at members: [Member]) async throws -> [Duration] {
    try await withThrowingTaskGroup { group in
        let start = ContinuousClock.now
        for number in 0..<Int(duration / .seconds(1) * Double(perSecond)) {
            let due = start + .seconds(1) * number / perSecond
            if due > .now { try await Task.sleep(until: due, tolerance: .zero) }
            group.addTask {
                try await members[number % members.count].submit(Summing.Command())
                return ContinuousClock.now - due
            }
        }
        return try await group.reduce(into: []) { $0.append($1) }.sorted()
    }
}

func measureThroughput(in folder: String) async throws {
    let (cluster, commands) = (try await LoadCluster.start(in: folder), Array(repeating: Summing.Command(), count: 440))
    let (start, length) = (ContinuousClock.now + .seconds(1), Duration.seconds(5))
    let waits = try await withThrowingTaskGroup { group in
        for task in 0..<32 {
            group.addTask {
                var waits: [Duration] = []
                while case let before = ContinuousClock.now, before < start + length {
                    _ = try await cluster.members[task % 4].submit(contentsOf: commands).map { try $0.get() }
                    if (start..<start + length).contains(.now) { waits.append(.now - before) }
                }
                return waits
            }
        }
        return try await group.reduce(into: []) { $0 += $1 }.sorted()
    }
    let rate = Int(Double(waits.count * commands.count) / (length / .seconds(1)))
    print(
        "full load: \(rate) commands/s, median \(milliseconds(quantile(0.5, of: waits))), view \(cluster.members[1].status.view)"
    )
    try cluster.end()
}

func measureLatency(in folder: String) async throws {
    let cluster = try await LoadCluster.start(in: folder)
    let waits = try await offer(perSecond: 1_000, for: .seconds(5), at: cluster.members)
    print(
        "1,000 commands/s: median \(milliseconds(quantile(0.5, of: waits))), p99 \(milliseconds(quantile(0.99, of: waits)))"
    )
    try cluster.end()
}

func measureFailover(in folder: String) async throws {
    var pauses: [Duration] = []
    for _ in 0..<5 {
        let cluster = try await LoadCluster.start(in: folder)
        async let waits = offer(perSecond: 1_000, for: .seconds(1.5), at: Array(cluster.members[1...]))
        try await Task.sleep(for: .milliseconds(500))
        // A member hands nothing over when it stops, so the others see what they would see of a crash.
        cluster.members[0].stop()
        pauses.append(quantile(1, of: try await waits))
        try cluster.end()
    }
    print("a dead leader: the longest waits are \(pauses.sorted().map(milliseconds).joined(separator: ", "))")
}

func measureLiars(in folder: String) async throws {
    for conduct in ByzantineScenario.Conduct.allCases {
        var runs: [String] = []
        for seed in UInt64(1)...3 {
            let cluster = try await LoadCluster.start(in: folder, liar: conduct, seed: seed)
            // The liar has commands too, whatever becomes of them.
            let lying = Task {
                for liar in repeatElement(cluster.members.filter { $0.status.id == 0 }, count: 300).joined()
                where !Task.isCancelled {
                    Task { try? await liar.submit(Summing.Command(words: (.random(in: 1...9), 0, 0, 0, 0, 0, 0, 0))) }
                    try? await Task.sleep(for: .milliseconds(10))
                }
            }
            let waits = try await offer(perSecond: 1_000, for: .seconds(3), at: Array(cluster.members[1...3]))
            lying.cancel()
            let status = cluster.members[1].status
            runs.append(
                "\(milliseconds(quantile(1, of: waits))) (view \(status.view)\(status.liars.isEmpty ? "" : ", proven"))"
            )
            try cluster.end()
        }
        print(
            "a leader that \(conduct == .twins ? "has a twin" : conduct.rawValue): the longest waits are \(runs.joined(separator: ", "))"
        )
    }
}

let parts: KeyValuePairs<String, (String) async throws -> Void> = [
    "throughput": measureThroughput, "latency": measureLatency, "failover": measureFailover, "liars": measureLiars,
]
let wanted: [String] = Array(CommandLine.arguments.dropFirst(2))
guard CommandLine.arguments.count >= 2, Set(wanted).isSubset(of: parts.map(\.key)) else {
    print(
        "byzantine-load: the arguments are a folder for the logs, and then perhaps some of \(parts.map(\.key).joined(separator: ", "))"
    )
    exit(2)
}
for (name, measure) in parts where wanted.isEmpty || wanted.contains(name) {
    do { try await measure(CommandLine.arguments[1]) } catch {
        print("byzantine-load: \(error)")
        exit(1)
    }
}
