// What a failed `checkDeterminism` tells its test.
import TriremeCore

/// Two executions of the same commands have differed. The description shows the step, the difference and its likely cause.
public struct DeterminismFailure: Error, CustomStringConvertible {
    /// How the second execution was unlike the first, which gives each command a batch of its own.
    public enum Variation: Sendable {
        /// In no way: it only came later, with another instance.
        case repetition
        /// Several commands shared a batch.
        case batches
        /// Commands of one length were packed into a batch with a stride.
        case packing
        /// The commands were submitted to another member.
        case otherMember
        /// After each step, a new instance restored a snapshot and went on.
        case restore
        /// After each step, an instance with an older state restored a snapshot and went on.
        case restoreOverOldState
        /// Commands were executed while a snapshot was written in pieces, and it was restored in pieces.
        case snapshotInPieces
        /// Another process executed it, with another hash seed and other addresses.
        case secondProcess
    }

    /// The index, from 0 on, of the first command or step that differs.
    public let step: Int
    /// What has brought the difference out.
    public let variation: Variation
    /// The version of the state machine that was in force.
    public let version: Int
    /// The step, the difference, the variation and the likely cause.
    public var description: String { sentence.text }
    package let sentence: Sentence

    init(step: Int, shown: String, difference: String, variation: Variation, version: Int, namesVersion: Bool) {
        self.step = step
        self.variation = variation
        self.version = version
        let (how, cause) = variation.wording
        sentence = """
            step \(step), \(shown): \(difference).
                Found \(how)\(namesVersion ? ", under version \(version)" : "").
                Likely cause: \(cause).
            """
    }
}

extension DeterminismFailure: Explained {}

extension DeterminismFailure.Variation {
    private static let hashTable: Phrase = Phrase("a Dictionary or a Set", c: "a hash table")

    fileprivate var wording: (how: String, cause: Sentence) {
        switch self {
        case .repetition:
            (
                "by executing the same commands again",
                "the state machine reads a clock, a random generator, an address or a global variable, or it iterates over \(Self.hashTable). "
                    + "Use the agreed time, and sort the keys"
            )
        case .batches:
            (
                "with several commands in one batch",
                "the state machine does something once for each batch, looks at the batch's count, or skips a reply"
            )
        case .packing:
            (
                "with commands of one length packed into a batch",
                "the code for batches with a stride differs from the rest"
            )
        case .otherMember:
            (
                "with commands that were submitted to another member",
                "the state, a reply or an event depends on \(.swift("isOwn or isWanted, which differ", c: "wants_replies, which differs")) between members"
            )
        case .restore:
            (
                "with a snapshot and a restore into a new instance after each step",
                "the snapshot leaves out a field or a timer, or restore does not read it back"
            )
        case .restoreOverOldState:
            (
                "with a restore into an instance that has an older state, as a member that catches up has",
                "restore adds to the state, and has to replace it"
            )
        case .snapshotInPieces:
            (
                "with snapshots that are written and restored in pieces",
                "a later piece shows commands that came after \(.swift("beginSnapshot, or continueRestore", c: "the first, or restore_piece")) mistakes an element that spans two pieces"
            )
        case .secondProcess:
            (
                "in a second process",
                "the state machine uses \(.swift("hashValue, Hasher", c: "a seeded hash")) or an address, or it iterates over \(Self.hashTable). All of these differ "
                    + "between processes"
            )
        }
    }
}
