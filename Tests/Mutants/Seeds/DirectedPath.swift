// One path of paths.txt, which explains the words.
import TriremeCore
import TriremeExplorer

struct DirectedPath {
    struct UnknownBounds: Error, CustomStringConvertible {
        let found: String
        var description: String {
            "the bounds are \"\(found)\"; REPLICAS Q1 Q2 QF ROUNDS [reads] [changes] [families] is needed"
        }
    }

    private let bounds: Bounds
    private let path: String

    /// Every count is as high as the explorer allows, since the path says what happens.
    init(bounds text: String, path: String) throws {
        let words: [String] = text.split(separator: " ").map(String.init)
        let sizes: [Int] = words.prefix(4).compactMap { Int($0) }
        let flags: Set<String> = Set(words.dropFirst(5))
        guard sizes.count == 4, let rounds: Bounds.Rounds = words.dropFirst(4).first.flatMap(Bounds.Rounds.init),
            flags.isSubset(of: ["reads", "changes", "families"])
        else { throw UnknownBounds(found: text) }
        func rule(_ place: Int) -> QuorumRule { .atLeast(sizes[place], of: .first(sizes[0])) }
        let quorums: Quorums =
            try flags.contains("families")
            ? Quorums(members: sizes[0], phase1: rule(1), classic: rule(2), fast: rule(3))
            : Quorums(members: sizes[0], phase1: sizes[1], classic: sizes[2], fast: sizes[3])
        bounds = try Bounds(
            quorums: quorums, candidacies: 15, crashes: 7, batches: 15, rounds: rounds, losses: 3, replacements: 3,
            snapshots: 3, freezes: 3, evictions: 3, isLate: true, hasReads: flags.contains("reads"),
            hasChanges: flags.contains("changes"))
        self.path = path
    }

    func writeSteps(to sink: @escaping (String) -> Void) throws { try PathSteps.write(path, bounds, to: sink) }

    /// Also tells the steps before one that cannot be taken.
    func narrate(to sink: (String) -> Void) throws {
        let replay: Replay = Replay(bounds)
        defer { replay.lines.forEach(sink) }
        try replay.follow(path)
    }
}
