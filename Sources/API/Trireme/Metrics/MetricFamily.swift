// A replica's counters as collectors want them: names, units and kinds by the conventions of Prometheus.
import TriremeCore
import TriremeReports
import TriremeRuntime
import TriremeTransport

/// Samples of one name, which differ in their labels.
package struct MetricFamily: Sendable, Equatable {
    package enum Kind: String, Sendable { case counter, gauge, histogram }
    package struct Label: Sendable, Equatable {
        package var name: String
        package var value: String
        package init(_ name: String, _ value: String) {
            self.name = name
            self.value = value
        }
    }
    package struct Sample: Sendable, Equatable {
        /// Behind the family's name: a histogram has three kinds of samples.
        package var suffix = ""
        package var labels: [Label] = []
        package var value: Double
        package init(suffix: String = "", labels: [Label] = [], value: Double) {
            self.suffix = suffix
            self.labels = labels
            self.value = value
        }
    }

    package var name: String
    package var help: String
    package var kind: Kind
    package var samples: [Sample]
    package init(name: String, help: String, kind: Kind, samples: [Sample]) {
        self.name = name
        self.help = help
        self.kind = kind
        self.samples = samples
    }

    // MARK: Counters

    /// - Parameter entries: of a counters page.
    package static func families(_ entries: [(name: String, value: UInt64)]) -> [MetricFamily] {
        var families: [MetricFamily] = []
        var places: [String: Int] = [:]
        // A vacant number would look like a member that is down.
        let vacant = entries.compactMap { entry in
            entry.value == 0 && entry.name.hasSuffix("Role")
                ? entry.name.wholeMatch(of: /member(\d+)Role/).map { Label("member", String($0.1)) } : nil
        }
        for entry in entries {
            guard case (var family, let sample)? = metric(entry.name, entry.value),
                !sample.labels.contains(where: vacant.contains)
            else { continue }
            family.samples = [sample]
            add(family, to: &families, &places)
        }
        return families
    }

    /// Numbers that only name something, and a sum of others.
    private static let leftOut: Set<String> = [
        "stateHash", "strangerAddress", "strangerMember", "strangerHeardNanoseconds", "droppedDatagrams",
    ]
    private static let explanations = Dictionary(
        CounterRow.explanations.map { ($0.name, $0.sentence) }, uniquingKeysWith: { first, _ in first })

    private static func metric(_ counter: String, _ value: UInt64) -> (MetricFamily, Sample)? {
        guard !leftOut.contains(counter) else { return nil }
        var base = counter
        var help = explanations[counter] ?? "From a newer release than this one."
        var labels: [Label] = []
        if let member = counter.wholeMatch(of: /member(\d+)([A-Z]\w+)/) {
            base = "member" + member.2
            labels = [Label("member", String(member.1))]
            help = explanations["member0" + member.2] ?? help
        } else if let reason = refusal(counter) {
            base = "refusedDatagrams"
            labels = [Label("reason", "\(reason)")]
            help = "Datagrams that were refused, by reason."
        } else if let stage = Stage.allCases.first(where: { counter.hasPrefix("\($0)") }),
            let (name, sentence) = stages[String(counter.dropFirst("\(stage)".count))]
        {
            base = name
            labels = [Label("stage", "\(stage)")]
            help = sentence
        }
        let isCount = CounterRow.kind(of: counter) == .count
        var name = "trireme_" + snake(base)
        // A member that was never heard has been silent for ever.
        var number = value == .max ? .infinity : Double(value)
        if ReplicaReport.isSigned(counter) {
            guard Int64(bitPattern: value) != .min else { return nil }
            number = Double(Int64(bitPattern: value))
        }
        if name.hasSuffix("_nanoseconds") {
            name = name.dropLast("nanoseconds".count) + "seconds"
            number /= 1e9
        }
        let family = MetricFamily(
            name: isCount ? name + "_total" : name, help: help, kind: isCount ? .counter : .gauge, samples: [])
        return (family, Sample(labels: labels, value: number))
    }

    /// Reasons for which datagrams were refused, and how many.
    package static func refusals(_ entries: [(name: String, value: UInt64)]) -> [(sentence: String, count: UInt64)] {
        entries.compactMap { entry in
            guard entry.value > 0, let reason = refusal(entry.name) else { return nil }
            return (reason.sentence, entry.value)
        }
    }
    private static func refusal(_ counter: String) -> Refusal? {
        Refusal.allCases.first { counter.lowercased() == "dropped\($0)".lowercased() }
    }

    private static let stages: [String: (name: String, sentence: String)] = [
        "Runs": ("stageRuns", "Turns of the reactor in which a stage had work."),
        "Work": ("stageWork", "What the stages did; each counts its own kind of work."),
        "TimedNanoseconds": ("stageTimedNanoseconds", "Time of the stages in the turns that were timed, one of 32."),
    ]

    /// executedSlot → executed_slot
    private static func snake(_ name: String) -> String {
        name.reduce(into: "") { text, letter in
            if letter.isUppercase { text += "_" }
            text += letter.lowercased()
        }
    }

    // MARK: Shards

    /// Each family once, with the samples of all shards. Their first label is `shard`.
    package static func merged(_ shards: [(shard: Int, families: [MetricFamily])]) -> [MetricFamily] {
        var merged: [MetricFamily] = []
        var places: [String: Int] = [:]
        for (shard, families) in shards {
            for var family in families {
                for place in family.samples.indices {
                    family.samples[place].labels.insert(Label("shard", "\(shard)"), at: 0)
                }
                add(family, to: &merged, &places)
            }
        }
        return merged
    }

    /// - Parameter places: of the families, by name.
    private static func add(_ family: MetricFamily, to families: inout [MetricFamily], _ places: inout [String: Int]) {
        if let place = places[family.name] {
            families[place].samples += family.samples
        } else {
            places[family.name] = families.count
            families.append(family)
        }
    }

    // MARK: Histograms

    package static func histogram(_ name: String, _ help: String, _ counts: TimeBuckets.Counts) -> MetricFamily {
        var samples: [Sample] = []
        var sum: UInt64 = 0
        for (place, count) in counts.buckets.enumerated() {
            sum &+= count
            let bound = place < TimeBuckets.bounds.count ? number(Double(TimeBuckets.bounds[place]) / 1e9) : "+Inf"
            samples.append(Sample(suffix: "_bucket", labels: [Label("le", bound)], value: Double(sum)))
        }
        samples.append(Sample(suffix: "_sum", value: Double(counts.sumNanoseconds) / 1e9))
        samples.append(Sample(suffix: "_count", value: Double(sum)))
        return MetricFamily(name: name, help: help, kind: .histogram, samples: samples)
    }

    // MARK: Text

    /// In the format that Prometheus scrapes.
    package static func text(_ families: [MetricFamily]) -> String {
        var text = ""
        for family in families {
            text += "# HELP \(family.name) \(escaped(family.help))\n# TYPE \(family.name) \(family.kind.rawValue)\n"
            for sample in family.samples {
                let labels = sample.labels.map { "\($0.name)=\"\(escaped($0.value, quotes: true))\"" }.joined(
                    separator: ",")
                text +=
                    family.name + sample.suffix + (labels.isEmpty ? "" : "{\(labels)}") + " \(number(sample.value))\n"
            }
        }
        return text
    }
    private static func escaped(_ text: String, quotes: Bool = false) -> String {
        let plain = text.replacing("\\", with: "\\\\").replacing("\n", with: "\\n")
        return quotes ? plain.replacing("\"", with: "\\\"") : plain
    }
    /// Whole numbers without a point.
    private static func number(_ value: Double) -> String {
        value == .infinity ? "+Inf" : Int64(exactly: value).map(String.init) ?? "\(value)"
    }
}
