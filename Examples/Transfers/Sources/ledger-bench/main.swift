// Measures the ledger: "ledger-bench [ACCOUNTS [TRANSFERS]] [--part all|rate|alone] [--data DIRECTORY] [--port PORT]".
import Foundation
import Trireme

/// Opens the accounts, and returns what the transfers have cost.
func load<Service>(_ trial: Trial<Service>, _ options: Options) async throws -> Cost {
    for _ in 0..<3 { try await trial.startReplica(format: true) }
    _ = try await trial.submit(count: options.accounts, options.opening)
    return try await trial.submit(count: options.transfers, options.transfer)
}

func measureAll(_ options: Options) async throws {
    func show(_ name: String, _ cost: Cost) {
        let (rate, nanoseconds) = (Double(options.transfers) / cost.wall, 1e9 * cost.cpu / Double(options.transfers))
        print("\(name): \(Int(rate)) transfers/s, \(Int(nanoseconds)) ns of CPU time each")
    }
    let control = try await load(Trial(Control(), options), options)
    show("without tables", control)
    let trial = Trial(Ledger(), options)
    let ledger = try await load(trial, options)
    show("the ledger", ledger)
    print(String(format: "the ledger takes %.1f times the CPU time", ledger.cpu / control.cpu))
    let gigabytes = Double(trial.records) * 128 / 1e9
    for (name, cost) in [("a snapshot", try await trial.snapshot()), ("a restart", try await trial.restart())] {
        let times = String(format: "%.1f s, and %.1f s of CPU time", cost.wall / gigabytes, cost.cpu / gigabytes)
        print("\(name), for each gigabyte: \(times)")
    }
}

/// The latencies are those of a group, in microseconds.
func measureRate(_ options: Options) async throws {
    let trial = Trial(Ledger(), options)
    let rate = Int(Double(options.transfers) / (try await load(trial, options).wall))
    let times = [50, 99].map { Int(trial.latencies[trial.latencies.count * $0 / 100] / .microseconds(1)) }
    print(#"{"rate": \#(rate), "p50": \#(times[0]), "p99": \#(times[1])}"#)
}

do {
    let options = try Options(CommandLine.arguments.dropFirst())
    switch options.part {
    case .all: try await measureAll(options)
    case .rate: try await measureRate(options)
    case .alone:
        var ledger = try LoneLedger()
        print("one state machine: \(try ledger.measure(options)) ns of CPU time for a transfer")
    }
} catch {
    FileHandle.standardError.write(Data("ledger-bench: \(error)\n".utf8))
    exit(1)
}
