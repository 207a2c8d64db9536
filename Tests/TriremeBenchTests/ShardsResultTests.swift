// The figures of `make bench-shards`, from given rounds.
import Testing
import TriremeBench
import TriremeBenchSuite

@Suite struct ShardsResultTests {
    private var curve: ShardCurve {
        var curve = ShardCurve(title: "Links", goal: 1.7)
        curve.limitOfOne = 400
        curve.rounds = [[100, 190], [200, 300], [400, 720]]
        return curve
    }

    @Test func aRatioComparesRunsOfOneRound() {
        let rows = curve.figures.map(\.row)
        #expect(rows.last == ["2 shards: times one shard", "1.80", "1.50 to 1.90", "at least 1.70: met"])
        #expect(rows.contains(["2 shards: % of the links' limit", "37.5", "23.8 to 90.0", ""]))
    }

    @Test func aGoalIsMetByTheMedianOrWithinTheRangeOrMissed() {
        let verdicts = [2.0, 1, 0.5].map { ShardFigure("lag", [3, 1, 2], .atMost($0)).row[3] }
        #expect(verdicts == ["at most 2.00: met", "at most 1.00: within the range", "at most 0.500: MISSED"])
    }

    @Test func thePageAndTheJSONHaveEveryPart() {
        var result = ShardsResult()
        result.add(curve, as: .links)
        result.add([ShardFigure("MiB", [12])], title: "Idle", as: .idle)
        #expect(result.html.contains("<svg") && result.html.contains("<h2>Idle</h2>"))
        #expect(result.json.line.contains(#""idle": [{"name": "MiB", "median": 12.0, "rounds": [12.0]}]"#))
    }
}
