// Repeated runs with one set of options, or with two that are interleaved. Each run has new replicas.
import TriremeConfiguration
import TriremeTerminal

package struct BenchSeries {
    package typealias Side = (options: BenchOptions, service: BenchService)
    private let sides: [Side]
    private let runs: Int

    package init(_ sides: [Side], runs: Int) {
        precondition((1...2).contains(sides.count) && runs > 0, "a series without runs")
        (self.sides, self.runs) = (sides, runs)
    }

    /// Returns an exit code as ``BenchRun/run()`` does. After a failure it still reports the rounds that are whole.
    package func run(_ signals: SignalWatch) -> Int32 {
        var rounds: [[BenchResult]] = []
        var (code, latest): (Int32, BenchRun?) = (0, nil)
        do {
            for (options, service) in sides { try options.validate(service) }
            for round in 1...runs {
                var results: [Int: BenchResult] = [:]
                // Every other round begins with B, so that neither side always finds the machine warm.
                for side in round.isMultiple(of: 2) ? sides.indices.reversed() : Array(sides.indices) {
                    var options = sides[side].options
                    options.isQuiet = true
                    let run = BenchRun(options, service: sides[side].service, signals: signals)
                    latest = run
                    let result = try run.result()
                    Terminal.say("run \(round)\(sides.count > 1 ? [" A", " B"][side] : ""): \(Self.line(result))")
                    (results[side], code) = (result, result.failedCommands > 0 ? 1 : code)
                }
                rounds.append(sides.indices.compactMap { results[$0] })
            }
        } catch {
            Terminal.complain("trireme bench: \(error)")
            code = latest?.wasInterrupted == true ? 130 : 2
        }
        do { try report(rounds) } catch {
            Terminal.complain("trireme bench: \(error)")
            code = 2
        }
        return code
    }

    private static func line(_ result: BenchResult) -> String {
        "\(Format.grouped(Int(result.commandsPerSecond))) commands/s  \(result.percentiles.line)"
            + (result.keepsUp ? "" : "  BEHIND")
            + (result.failedCommands > 0 ? "  \(result.failedCommands) FAILED" : "")
    }

    private func report(_ rounds: [[BenchResult]]) throws(CLIError) {
        guard let first = rounds.first?.first else { return }
        let sets = sides.indices.map { side in ReportSet(rounds.map { $0[side].json }) }
        let hosts = first.hosts.count > 1 ? first.hosts.enumerated().map { "host \($0): \($1.facts.sentence)" } : []
        let figures = sets.count == 1 ? sets[0].lines : ReportDifference(sets[0], sets[1], isPaired: true).lines
        for line in [""] + first.setupLines + hosts + [""] + figures { Terminal.say(line) }
        if let path = first.options.jsonPath {
            try OutputFile.write(ReportSet.file(sets).text + "\n", to: path, "--json")
        }
        for (side, set) in sets.enumerated() {
            guard let path = sides[side].options.hgrmPath else { continue }
            let isTaken = side == 1 && path == first.options.hgrmPath && path != "-"
            try OutputFile.write(set.merged.hgrm, to: isTaken ? path + ".b" : path, "--hgrm")
        }
    }
}
