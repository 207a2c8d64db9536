// Paths as words, and back: `batch@0 candidacy@1 durable@1 3>0`, where 3 is the fourth message that was sent. `0old` is the process that
// froze as member 0.
import TriremeCore

extension Choice {
    fileprivate static let named = plain.filter { $0 != .forgetOrder }.map { ("\($0)", $0) }
}

extension Replay {
    /// Explains the path of an exploration that has the same numbers.
    static func explain(_ bounds: Bounds, _ vocabulary: Vocabulary, _ sentence: String, _ path: [Step])
        -> Exploration.Violation
    {
        let replay = Replay(bounds, vocabulary)
        for step in path {
            do {
                try replay.take(step)
            } catch {
                preconditionFailure("an exploration and its replay differ: \(error)")
            }
        }
        precondition(
            replay.finding == sentence, "an exploration finds: \(sentence); its replay: \(replay.finding ?? "nothing")")
        return Exploration.Violation(
            sentence: sentence, steps: replay.lines, replay: replay.words)
    }

    /// The path so far.
    var words: String { path.map(word).joined(separator: " ") }
    private static var frozenSuffix: String { "old" }

    func word(_ step: Step) -> String {
        let process = "\(step.process % bounds.members)" + (step.process < bounds.members ? "" : Self.frozenSuffix)
        if case .deliver(let message) = step.choice {
            let place = underWay.firstIndex(of: message).map { "\($0)" } ?? "?"
            return "\(place)>\(process)"
        }
        if case .change(let change) = step.choice { return "\(change)@\(process)" }
        return "\(step.choice)@\(process)"
    }

    func step(_ word: String) throws(ReplayError) -> Step {
        func replica(_ text: Substring) throws(ReplayError) -> Int {
            let isFrozen = text.hasSuffix(Self.frozenSuffix)
            guard let member = Int(text.dropLast(isFrozen ? Self.frozenSuffix.count : 0)),
                (0..<bounds.members).contains(member)
            else {
                throw ReplayError(description: "\(word) names no replica; they are 0 to \(bounds.members - 1)")
            }
            return isFrozen ? bounds.members + member : member
        }
        if let mark = word.firstIndex(of: "@") {
            let name = word[..<mark]
            let change = RoleChange.all.first {
                $0.description == name && ($0.kind == .quorums || $0.number < bounds.members)
            }
            guard let choice = change.map(Choice.change) ?? Choice.named.first(where: { $0.0 == name })?.1 else {
                throw ReplayError(
                    description:
                        "\(word) is not a step; there are \(Choice.named.map(\.0).joined(separator: ", ")), changes such as remove1, and N>R for a message"
                )
            }
            return Step(try replica(word[word.index(after: mark)...]), choice)
        }
        guard let mark = word.firstIndex(of: ">") else {
            throw ReplayError(description: "\(word) is not a step; steps look like durable@1, or 3>0 for a message")
        }
        let target = try replica(word[word.index(after: mark)...])
        guard let place = Int(word[..<mark]), underWay.indices.contains(place) else {
            throw ReplayError(description: "\(word) names no message; \(underWay.count) were sent before it")
        }
        let message = underWay[place]
        guard vocabulary.messages[Int(message)].to.contains(ReplicaID(target % bounds.members)) else {
            throw ReplayError(description: "\(word): that message was not sent to \(name(target))")
        }
        return Step(target, .deliver(message))
    }

    /// Follows a path until its end, or until something is wrong.
    package func follow(_ path: String) throws(ReplayError) {
        for word in path.split(separator: " ") where finding == nil { try take(step(String(word))) }
    }
}
