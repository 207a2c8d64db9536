// What a replica does about replies that cannot be right. The threads that execute share it.
import CTrireme
import Synchronization
import TriremeConfiguration
import TriremeCore
import TriremeRuntime
import TriremeStateMachine

package final class ReplyRules: Sendable {
    private static let repeatNanoseconds: UInt64 = 60_000_000_000
    let maximumBytes: Int
    let budget: ReplyBudget?
    /// Too few replies fail the batch's commands.
    let isStrict: Bool
    private let tell: @Sendable (LogLine) -> Void
    /// For each kind of mistake, when the next line may come.
    private let quietUntil = Mutex(InlineArray<4, UInt64>(repeating: 0))

    package init(
        maximumBytes: Int = Configuration.defaultMaximumReplyBytes, isStrict: Bool = true,
        budget: ReplyBudget? = ReplyBudget(bytes: Configuration.defaultReplyBudgetMebibytes << 20),
        tell: @escaping @Sendable (LogLine) -> Void = { _ in }
    ) {
        self.maximumBytes = maximumBytes
        self.isStrict = isStrict
        self.budget = budget
        self.tell = tell
    }

    /// Logs a mistake. A state machine repeats it, so each kind gets one line a minute.
    func report(_ mistake: ReplyMistake, slot: UInt64) {
        let kind =
            switch mistake {
            case .tooMany: 0
            case .tooFew: 1
            case .tooLarge: 2
            case .overBudget: 3
            }
        let now = trm_monotonic_nanoseconds()
        let isDue = quietUntil.withLock { until in
            guard now >= until[kind] else { return false }
            until[kind] = now + Self.repeatNanoseconds
            return true
        }
        if isDue { tell(.warning("state machine: in slot \(slot), apply \(sentence(mistake))")) }
    }

    private func sentence(_ mistake: ReplyMistake) -> Sentence {
        let advice = "use batch.forEach(replies:), which finishes each reply itself"
        let failed: Sentence = "their clients get outcomeUnknown"
        return switch mistake {
        case .tooMany(let replies, let commands):
            "finished \(replies) replies for \(commands) commands, so \(failed); it probably calls finish() twice, or after write(): \(advice)"
        case .tooFew(let replies, let commands):
            "finished \(replies) replies for \(commands) commands, so "
                + (isStrict
                    ? failed
                    : "clients may have got each other's replies (\(.setting("strictReplies")) fails them instead)")
                + "; it probably skips finish() for some command: \(advice)"
        case .overBudget(let bytes):
            "wrote long replies while \(bytes >> 20) MiB of others waited, so their clients get replyDropped: keep fewer such commands in flight, or raise replyBudgetMebibytes"
        case .tooLarge(let limit):
            "wrote a reply of more than \(limit) bytes (\(.setting("maximumReplyBytes"))), so its client gets outcomeUnknown: reply in parts"
        }
    }
}

extension ReplyWriter {
    /// Call after `apply`: logs what is wrong with the batch's replies, and fails its commands where the rules say so.
    @inline(__always)
    package mutating func check(_ rules: ReplyRules, slot: UInt64) {
        if mayHaveMistakes { checkClosely(isStrict: rules.isStrict) { rules.report($0, slot: slot) } }
    }
}
