// What a consumer is told about feeds and holds.
import TriremeCore
import TriremeExecution

extension TriremeError {
    private static func setting(_ kind: FeedKind) -> Sentence {
        kind == .events
            ? "\(.swift("Configuration.feeds.eventBytes", c: "event_bytes"))"
            : "\(.swift("Configuration.feeds.commandBytes", c: "command_bytes"))"
    }

    static func trimmed(_ kind: FeedKind, oldest: FeedPosition) -> TriremeError {
        TriremeError(
            .trimmed,
            "this replica no longer has the \(kind) up to position \(oldest): go on after that one or ask another replica, and keep more with "
                + "a hold or \(setting(kind))" as Sentence, cause: TrimmedFeed(oldest: oldest))
    }
    static func notCopied(_ kind: FeedKind, oldest: FeedPosition) -> TriremeError {
        TriremeError(
            .trimmed,
            "this replica lacks the \(kind) up to position \(oldest), and a member that may have them does not answer: try again when all "
                + "members run", cause: TrimmedFeed(oldest: oldest))
    }
    static func keepsNothing(_ kind: FeedKind) -> TriremeError {
        TriremeError(
            .invalidConfiguration,
            "this replica keeps no \(kind), since \(setting(kind)) is 0 and no hold asks for them: raise it, or make a hold"
                as Sentence
        )
    }
    static func unreadable(_ kind: FeedKind, _ reason: String) -> TriremeError {
        TriremeError(
            .unavailable,
            "this replica cannot read its kept \(kind), since \(reason): try again, or ask another replica")
    }
    static let divergedFeed = TriremeError(
        .unavailable,
        "this replica has differed from other members, so its events may differ too: read at another replica, and see the log of this one"
    )
    static func foreign(_ position: FeedPosition, _ facts: FeedFacts) -> TriremeError {
        guard let era = facts.era(of: position.cluster, at: position.place) else {
            return TriremeError(
                .wrongCluster,
                facts.isSomeHistory(position.cluster)
                    ? "the position is from before this cluster lost all its data and was founded again: drop what you have derived from its "
                        + "entries, and begin without a position"
                    : "the position is of cluster \(position.cluster), and this is cluster \(facts.cluster): use a position from this cluster's feed"
            )
        }
        let end = FeedPosition(.end(of: era.lastSlot), in: facts)
        return TriremeError(
            .wrongCluster,
            "the position is in slot \(position.slot) of cluster \(era.cluster), and this cluster continues that one only through slot "
                + "\(era.lastSlot), so the entries in between may not be in its history: undo their effects, and go on after \(end)"
        )
    }

    static func unreached(_ position: FeedPosition, slot: UInt64) -> TriremeError {
        TriremeError(
            .wrongCluster,
            "the position is in slot \(position.slot), and this cluster has ordered \(slot) slots: use a position from its feed; if it was "
                + "formatted again under its old ID, begin without one")
    }

    static func holdName(bytes: Int) -> TriremeError {
        TriremeError(.invalidArgument, "the hold's name has \(bytes) bytes; it must have 1 to \(Hold.nameBytesMaximum)")
    }
    static func holdBound(_ bound: Int, most: Int) -> TriremeError {
        TriremeError(
            .invalidArgument,
            "\(.swift("atMostBytes", c: "bound_bytes")) is \(bound); it must be at least 1, and at most \(.swift("Configuration.feeds.holdBytes", c: "hold_bytes")), which is \(most)"
        )
    }
    init(_ outcome: HoldControl.Outcome, of hold: Hold) {
        let name = String(decoding: hold.name, as: UTF8.self).debugDescription
        let message: Sentence =
            switch outcome {
            case .tooMany:
                "the cluster has \(Hold.countMaximum) holds, which is the most: release one before you make \(name)"
            case .otherKind:
                "the hold \(name) exists, and is not one of \(hold.kind): choose another name, or release it"
            case .unknown, .done:
                "the hold \(name) was released: make it again with \(.swift("Replica.hold", c: "trireme_set_hold"))"
            }
        self.init(.invalidArgument, message)
    }
}
