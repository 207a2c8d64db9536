// Every counter of a replica: its name, what it means, and where it is read. The counters page, `trireme status --explain` and
// docs/reference/counters.md are made from this list. To add a counter, add a row to a group in one of the files CounterRow+*.swift.
import TriremeRuntime

public struct CounterRow: Sendable {
    /// What a value means beside the one before it.
    public enum Kind: Sendable {
        /// Grows: the difference of two values says how often something happened between them.
        case count
        /// Holds for its moment.
        case gauge
        /// The highest since the start.
        case peak
    }

    public let name: String
    public let sentence: String
    public let kind: Kind
    let value: @Sendable (borrowing CounterSample) -> UInt64

    init(
        _ name: String, _ sentence: String, _ kind: Kind = .count,
        _ value: @escaping @Sendable (borrowing CounterSample) -> UInt64
    ) {
        self.name = name
        self.kind = kind
        self.sentence = sentence
        self.value = value
    }

    /// In the order of the page.
    public static let all: [CounterRow] =
        ordering + clients + damage + snapshots + turns + repair + log + process + network + system + fastRounds
        + refusals
        + stages + strangers + paths + execution + reads + envelopes

    private static let kinds = Dictionary(uniqueKeysWithValues: all.map { ($0.name, $0.kind) })
    /// Of any counter on the page. What a report has is of its moment.
    public static func kind(of name: String) -> Kind { kinds[name] ?? .gauge }

    /// Everything on the page with its meaning.
    public static var explanations: [(name: String, sentence: String)] {
        all.map { ($0.name, $0.sentence) } + ReplicaReport.explanations
    }
}
