// `trireme explore`: one exploration or one replay, as lines, with an exit code. The command line only parses and calls this.
import TriremeCore

package enum ExplorerCommand {
    /// The command that says these bounds, without the program's name.
    package static func arguments(_ bounds: Bounds) -> String {
        let counts = counts(bounds).map { " --\($0.name) \($0.count)" }.joined()
        let short = bounds.hasShortVotes ? " --short-votes" : ""
        return "explore \(bounds.options)\(counts)" + (bounds.rounds == .classic ? "" : " --ordering \(bounds.rounds)")
            + (bounds.announced == 0 ? "" : " --announce \(bounds.announced)") + (bounds.isGathered ? " --gather" : "")
            + (bounds.isLate ? " --late" : "") + (bounds.hasReads ? " --reads" : "")
            + (bounds.hasChanges ? " --changes" : "") + short
    }
    /// The three usual counts, and the others where they are not 0.
    private static func counts(_ bounds: Bounds) -> [(name: String, count: Int)] {
        let usual = [Choice.candidacy, .crash, .batch]
        let others = Budget.items.map(\.choice).filter { !usual.contains($0) && bounds.budget[$0] > 0 }
        return (usual + others).map { (Budget.name(of: $0)!, bounds.budget[$0]) }
    }

    /// What was found, in lines; the last one says whether everything held.
    package static func lines(_ exploration: Exploration, _ bounds: Bounds) -> [String] {
        var lines = [
            "\(bounds.founders) replicas, quorums \(bounds.quorums), \(bounds.rounds) rounds\(bounds.announced == 0 ? "" : " that name \(bounds.announced)"), "
                + counts(bounds).map { "\($0.count) \($0.name)" }.joined(separator: ", "),
            "\(exploration.states) states, depth \(exploration.depth), \(exploration.steps) steps; "
                + "\(exploration.replicaStates) states of one replica, \(exploration.turns) turns of the core",
            "\(tenths(exploration.seconds)) s, \(exploration.statesPerSecond) states/s",
        ]
        if let violation = exploration.violation {
            lines += self.lines(violation, bounds)
        } else if exploration.isComplete {
            lines.append("all states seen, no violation")
        } else {
            lines.append("not all states seen; none of these is a violation")
        }
        return lines
    }

    static func lines(_ violation: Exploration.Violation, _ bounds: Bounds) -> [String] {
        numbered(violation.steps) + [
            "violation: \(violation.sentence)", "replay: trireme \(arguments(bounds)) --replay \"\(violation.replay)\"",
        ]
    }

    /// Follows a path and tells it. Returns the exit code: 1 where something is wrong at its end.
    package static func replay(_ path: String, _ bounds: Bounds, write: (String) -> Void) throws(ReplayError) -> Int32 {
        let replay = Replay(bounds)
        try replay.follow(path)
        for line in numbered(replay.lines) { write(line) }
        write(replay.finding.map { "violation: \($0)" } ?? "no violation")
        return replay.finding == nil ? 0 : 1
    }

    private static func numbered(_ lines: [String]) -> [String] {
        lines.enumerated().map { place, line in "\(place + 1). \(line)" }
    }
    private static func tenths(_ seconds: Double) -> String {
        let tenths = Int((seconds * 10).rounded())
        return "\(tenths / 10).\(tenths % 10)"
    }
}
