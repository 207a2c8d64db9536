// The figures of `make bench-cores`, and what follows from them for machines with more processors.
import TriremeBench
import TriremeCLISupport
import TriremeConfiguration
import TriremeTerminal

package struct CoresResult: Sendable {
    package typealias Way = CoresBench.Way
    package let cores: Int
    /// What it costs a thread to find a command's partition.
    package let routeNanoseconds: Double
    private var runs: [Double: [Way: [CoresBench.Run]]] = [:]

    package init(cores: Int, routeNanoseconds: Double) {
        self.cores = cores
        self.routeNanoseconds = routeNanoseconds
    }
    package mutating func add(_ run: CoresBench.Run, cost: Double, way: Way) {
        runs[cost, default: [:]][way, default: []].append(run)
    }

    package var costs: [Double] { runs.keys.sorted() }
    private func median(_ values: [Double]) -> Double { values.median }

    package func commandsPerSecond(_ cost: Double, _ way: Way) -> Double {
        median((runs[cost]?[way] ?? []).map(\.commandsPerSecond))
    }
    /// The median of the rounds' ratios: both runs of a round follow each other.
    package func ratio(_ cost: Double, _ way: Way, over other: Way) -> Double {
        let pairs = zip(runs[cost]?[way] ?? [], runs[cost]?[other] ?? [])
        return median(pairs.map { $0.commandsPerSecond / $1.commandsPerSecond })
    }
    /// What Trireme chose by itself, beside the best way.
    package func automaticOverBest(_ cost: Double) -> Double {
        let others = Way.allCases.filter { $0 != .automatic }
        return others.map { ratio(cost, .automatic, over: $0) }.min() ?? 0
    }

    // MARK: Words

    private var partitions: String { "\(cores) partitions" }
    private func inMicroseconds(_ cost: Double) -> String { Format.significant(cost) + " µs" }

    /// The first row is the head.
    package var table: [[String]] {
        let head =
            ["a command costs"] + [
                "fused", partitions, "split", "automatic", "\(partitions) / fused", "automatic / best",
            ]
        return [head]
            + costs.map { cost in
                [inMicroseconds(cost)] + Way.allCases.map { Format.grouped(Int(commandsPerSecond(cost, $0))) }
                    + [
                        Format.fixed(ratio(cost, .partitions, over: .fused), 2),
                        Format.fixed(automaticOverBest(cost), 2),
                    ]
            }
    }

    /// What the order of a command costs the reactor's thread, as measured where execution costs least.
    package var orderNanoseconds: Double {
        median((costs.first.flatMap { runs[$0]?[.fused] } ?? []).map(\.orderNanoseconds))
    }

    /// Where a replica would be bound on a larger machine, with a thread for each processor but the reactor's.
    package func derived(cores: Int, cost: Double) -> (commandsPerSecond: Double, isOrder: Bool) {
        let order = 1e9 / orderNanoseconds
        let execution = 1e9 / (cost * 1_000 / Double(cores - 1) + routeNanoseconds)
        return order < execution ? (order, true) : (execution, false)
    }
    package static let largerMachines = [8, 16, 64]
    package var derivedTable: [[String]] {
        [["a command costs"] + Self.largerMachines.map { "\($0) CPUs" }]
            + costs.map { cost in
                [inMicroseconds(cost)]
                    + Self.largerMachines.map {
                        let bound = derived(cores: $0, cost: cost)
                        return
                            "\(Format.significant(bound.commandsPerSecond / 1e6)) M/s, \(bound.isOrder ? "the reactor" : "execution")"
                    }
            }
    }
    package var derivedNote: String {
        "Derived, not measured: commands a second at which one replica would reach its limit, and the bottleneck. The reactor's thread takes "
            + "\(Format.significant(orderNanoseconds)) ns for a command here, and each thread that executes \(Format.significant(routeNanoseconds)) ns "
            + "to find its partition. The network, the disk and the other replicas may become the bottleneck sooner."
    }

    package var lines: [String] {
        Format.named(table) + ["", derivedNote] + Format.named(derivedTable)
    }

    package var json: JSON {
        func byCost(_ value: (Double) -> Double) -> JSON {
            .object(costs.map { .init(name: "\($0)", value: .number((value($0) * 1_000).rounded() / 1_000)) })
        }
        var members: [JSON.Member] = [
            .init(name: "schema", value: "trireme-cores/1"), .init(name: "partitions", value: .integer(cores)),
            .init(name: "partitionsOverFused", value: byCost { ratio($0, .partitions, over: .fused) }),
            .init(name: "splitOverFused", value: byCost { ratio($0, .split, over: .fused) }),
            .init(name: "automaticOverBest", value: byCost(automaticOverBest)),
        ]
        let rates = Way.allCases.map { way in
            JSON.Member(name: way.rawValue, value: byCost { commandsPerSecond($0, way).rounded() })
        }
        members.append(.init(name: "commandsPerSecond", value: .object(rates)))
        return .object(members)
    }

    /// One page with the picture and both tables.
    package var html: String {
        let styles = ["a", "b", "c", "d"]
        let chart = SVGChart(
            title: "Commands a second of one replica", xName: "computing for a command", yName: "over fused",
            xScale: .logarithmic,
            lines: zip(Way.allCases, styles).map { way, style in
                .init(
                    name: way == .partitions ? partitions : way.rawValue, style: style,
                    points: costs.map { ($0, ratio($0, way, over: .fused)) })
            }, xText: inMicroseconds, yText: { Format.significant($0) + " ×" })
        let body = """
            <header><h1>One order, \(cores) CPUs</h1>
            <p>One replica in memory, 64-byte commands of the counter service with computing added.</p></header>
            <div class="charts">\(chart.text)</div>
            <h2>Measured: commands a second</h2>\(HTML.table(table))
            <h2>Derived: the limits of larger machines</h2>\(HTML.table(derivedTable))
            <p class="dim">\(HTML.escaped(derivedNote))</p>
            """
        return HTML.page(title: "Trireme: one order, \(cores) CPUs", body: body)
    }
}
