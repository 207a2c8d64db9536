// The figures of `make bench-shards`: as a table, as JSON, and as a page with the curves.
import TriremeBench
import TriremeConfiguration
import TriremeTerminal

/// One figure, with its value in each round.
package struct ShardFigure: Sendable {
    package enum Goal: Sendable {
        case atLeast(Double)
        case atMost(Double)
    }
    package let name: String
    package let values: [Double]
    package let goal: Goal?

    package init(_ name: String, _ values: [Double], _ goal: Goal? = nil) {
        (self.name, self.values, self.goal) = (name, values, goal)
    }

    /// Its name, median, range and goal.
    package var row: [String] {
        let (least, most) = (values.min() ?? 0, values.max() ?? 0)
        func verdict(_ words: String, _ bound: Double, meets: (Double) -> Bool) -> String {
            let outcome = meets(values.median) ? "met" : values.contains(where: meets) ? "within the range" : "MISSED"
            return "\(words) \(Format.significant(bound)): \(outcome)"
        }
        let goal =
            switch goal {
            case .atLeast(let bound): verdict("at least", bound) { $0 >= bound }
            case .atMost(let bound): verdict("at most", bound) { $0 <= bound }
            case nil: ""
            }
        return [
            name, Format.significant(values.median), "\(Format.significant(least)) to \(Format.significant(most))",
            goal,
        ]
    }
}

/// Throughput by the number of shards.
package struct ShardCurve: Sendable {
    package let title: String
    /// For the most shards, in times the throughput of one.
    package let goal: Double
    /// Commands a second that the links of one shard allow.
    package var limitOfOne: Double?
    /// Commands a second in each round: of one shard, of two, and so on.
    package var rounds: [[Double]] = []

    package init(title: String, goal: Double) { (self.title, self.goal) = (title, goal) }

    private var counts: [Int] { (rounds.first ?? []).indices.map { $0 + 1 } }
    private func rates(_ count: Int) -> [Double] { rounds.map { $0[count - 1] } }

    /// A ratio compares runs of one round, which follow each other.
    package var figures: [ShardFigure] {
        counts.flatMap { count in
            let name = count == 1 ? "1 shard" : "\(count) shards"
            var figures = [ShardFigure("\(name): commands/s", rates(count))]
            if let limitOfOne {
                figures.append(
                    ShardFigure(
                        "\(name): % of the links' limit", rates(count).map { 100 * $0 / limitOfOne / Double(count) }))
            }
            guard count > 1 else { return figures }
            let ratios = rounds.map { $0[count - 1] / $0[0] }
            return figures + [
                ShardFigure("\(name): times one shard", ratios, count == counts.count ? .atLeast(goal) : nil)
            ]
        }
    }

    var chart: SVGChart {
        var chart = SVGChart(
            title: title, xName: "shards", yName: "million commands/s",
            lines: [
                .init(name: "measured", style: "a", points: counts.map { (Double($0), rates($0).median / 1e6) }),
                .init(
                    name: "in proportion to one shard", style: "b",
                    points: [0, counts.count].map { (Double($0), Double($0) * rates(1).median / 1e6) }, hasMarks: false),
            ])
        chart.xText = { $0 == $0.rounded() ? "\(Int($0))" : "" }
        return chart
    }
}

package struct ShardsResult: Sendable {
    private var sections: [(part: ShardsBench.Part, title: String, figures: [ShardFigure])] = []
    private var curves: [ShardCurve] = []

    package init() {}

    package mutating func add(_ figures: [ShardFigure], title: String, as part: ShardsBench.Part) {
        sections.append((part, title, figures))
    }
    package mutating func add(_ curve: ShardCurve, as part: ShardsBench.Part) {
        curves.append(curve)
        add(curve.figures, title: curve.title, as: part)
    }

    private func table(_ figures: [ShardFigure]) -> [[String]] {
        [["", "median", "range", "goal"]] + figures.map(\.row)
    }

    package var lines: [String] { sections.flatMap { ["", $0.title] + Format.named(table($0.figures)) } }

    package var json: JSON {
        func json(_ figure: ShardFigure) -> JSON {
            .members([
                "name": .string(figure.name), "median": .number(Format.rounded(figure.values.median, 3)),
                "rounds": .array(figure.values.map { .number(Format.rounded($0, 3)) }),
            ])
        }
        return .object(
            [JSON.Member(name: "schema", value: "trireme-bench-shards/1")]
                + sections.map { JSON.Member(name: $0.part.rawValue, value: .array($0.figures.map(json))) })
    }

    package var html: String {
        HTML.page(
            title: "Trireme: shards",
            body: """
                <header><h1>Shards</h1>
                <p>The curves are of replicas in memory, with 64-byte commands of the counter service.</p></header>
                <div class="charts">\(curves.map(\.chart.text).joined())</div>
                \(sections.map { "<h2>\(HTML.escaped($0.title))</h2>\(HTML.table(table($0.figures)))" }.joined())
                """)
    }
}

extension [Double] {
    /// The upper one of an even count; 0 of none.
    var median: Double { isEmpty ? 0 : sorted()[count / 2] }
}
