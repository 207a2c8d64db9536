// Explorations, the small ones first, until the first violation: `explorations [STATES]`, so many states of each at most. What is
// explored stands on the last line before a process that ends in its midst.
import Glibc
import TriremeCore
import TriremeExplorer

/// Written at once: what comes next may be the end.
func say(_ line: String) {
    (line + "\n").utf8CString.withUnsafeBytes { _ = write(STDOUT_FILENO, $0.baseAddress!, $0.count - 1) }
}

struct Tried {
    /// Replicas, Q1, Q2, QF (nil: the smallest).
    var sizes: (Int, Int, Int, Int?)
    /// Candidacies, crashes, batches.
    var bounds: (Int, Int, Int)
    var rounds = Bounds.Rounds.classic
    /// Disks that are lost.
    var losses = 0
    /// Where it begins, for what lies too deep for all that may happen before.
    var after = ""
}
let tried = [
    Tried(sizes: (2, 2, 1, nil), bounds: (2, 0, 1)), Tried(sizes: (2, 1, 2, nil), bounds: (2, 0, 1)),
    Tried(sizes: (2, 1, 2, nil), bounds: (3, 0, 1)), Tried(sizes: (2, 2, 1, nil), bounds: (1, 1, 1)),
    Tried(sizes: (2, 1, 2, nil), bounds: (1, 1, 1)), Tried(sizes: (2, 1, 2, nil), bounds: (1, 0, 1), rounds: .fast),
    Tried(sizes: (2, 2, 2, nil), bounds: (1, 1, 1), rounds: .fast), Tried(sizes: (2, 2, 1, nil), bounds: (2, 0, 2)),
    Tried(sizes: (3, 2, 2, nil), bounds: (1, 0, 1)), Tried(sizes: (3, 2, 2, nil), bounds: (1, 0, 1), rounds: .fast),
    Tried(sizes: (2, 2, 1, nil), bounds: (2, 1, 1)), Tried(sizes: (3, 2, 2, nil), bounds: (2, 0, 1)),
    Tried(sizes: (2, 2, 2, nil), bounds: (2, 0, 2), rounds: .fast), Tried(sizes: (2, 2, 1, nil), bounds: (1, 1, 2)),
    Tried(sizes: (3, 3, 1, nil), bounds: (2, 0, 1)), Tried(sizes: (3, 2, 2, nil), bounds: (2, 1, 1)),
    Tried(sizes: (3, 2, 2, nil), bounds: (1, 0, 2), rounds: .fast),
    Tried(sizes: (3, 2, 2, nil), bounds: (2, 0, 1), rounds: .fast),
    Tried(sizes: (2, 2, 2, nil), bounds: (2, 0, 1), rounds: .mixed),
    Tried(sizes: (2, 2, 1, nil), bounds: (1, 1, 2), rounds: .rotating),

    // Votes for two entries in two ballots, and a third ballot.
    Tried(
        sizes: (3, 2, 2, nil), bounds: (3, 0, 2),
        after: "candidacy@0 0>1 1>0 batch@0 candidacy@2 5>1 6>2 batch@2"),
    // Two of four have voted for one entry and a third for another, and the fourth may still vote: a QF of three.
    Tried(
        sizes: (4, 3, 2, 3), bounds: (2, 0, 2), rounds: .fast,
        after: "candidacy@0 0>1 0>2 1>0 2>0 3>1 batch@1 3>3 batch@3 4>2 5>2 candidacy@3 11>1"),
    // One of two who have decided loses its disk, and takes part again.
    Tried(
        sizes: (3, 2, 2, nil), bounds: (1, 0, 1), losses: 1,
        after:
            "batch@0 durable@0 0>1 durable@1 0>2 durable@2 candidacy@0 durable@0 1>1 durable@1 2>0 durable@0 3>1 durable@1 5>0 loss@1"
    ),
    // More votes than one datagram of an answer holds.
    Tried(
        sizes: (3, 2, 2, nil), bounds: (2, 0, 13),
        after: "candidacy@0 0>1 1>0" + String(repeating: " batch@0", count: 13)),
]
let limit = CommandLine.arguments.dropFirst().first.flatMap { Int($0) } ?? 60_000
for one in tried {
    let (members, phase1, classic, fast) = one.sizes
    let quorums = try Quorums(
        members: members, phase1: phase1, classic: classic,
        fast: fast ?? Quorums.smallestFast(members: members, phase1: phase1), allowSingleCopy: true)
    let bounds = try Bounds(
        quorums: quorums, candidacies: one.bounds.0, crashes: one.bounds.1, batches: one.bounds.2, rounds: one.rounds,
        losses: one.losses)
    say("exploring \(members) \(quorums) \(one.bounds) \(one.rounds) \(one.after)")
    let explorer = Explorer(bounds)
    try explorer.begin(after: one.after)
    let exploration = explorer.run(limit: limit)
    for line in ExplorerCommand.lines(exploration, bounds) { say(line) }
    guard let violation = exploration.violation else { continue }
    // The path that is printed leads there by itself.
    if try ExplorerCommand.replay(violation.replay, bounds, write: { _ in }) == 0 { say("its replay finds nothing") }
    exit(1)
}
