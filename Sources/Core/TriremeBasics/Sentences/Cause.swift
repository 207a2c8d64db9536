// The causes of failures on which Trireme's own code acts. No code looks for words in a message instead.

public enum Cause: UInt8, Sendable {
    /// The replica's member was removed from the cluster.
    case memberRemoved
    /// Another machine has taken the member's place.
    case memberReplaced
    /// The replica was started as a witness and is not one, or the reverse.
    case otherKind
    /// The data directory lacks a change of the members.
    case outgrown
    /// The cluster compresses its batches, and this binary cannot.
    case noCompression
    /// A backup was to get the name of a file that exists.
    case fileExists
    /// The request went to a shard that was removed, and was not executed.
    case shardRemoved
    /// A command for one shard has named none.
    case shardNotNamed
    /// A newer snapshot has taken the place of the one that was being sent.
    case snapshotReplaced
    case moveCancelled
    /// The replica runs an earlier release, which lacks the request.
    case requestUnknown

    /// The protocols of clients and commands carry a refusal as text, so these endings are part of them. Other releases send and expect them.
    private var ending: String? {
        switch self {
        case .memberRemoved, .memberReplaced, .otherKind, .outgrown, .noCompression, .fileExists: nil
        case .shardRemoved: "was removed from the cluster, and its keys are in other shards: send the request again"
        case .shardNotNamed: "name one with --shard"
        case .snapshotReplaced:
            "the replica replaced its snapshot before it was sent, or its disk has lost some of it: use a faster link, or ask another replica"
        case .moveCancelled: "the move was cancelled"
        case .requestUnknown: "is not understood by this program"
        }
    }

    /// A sentence from which another process gets this cause back.
    package func refusal(after beginning: String = "") -> Sentence {
        guard let ending else { preconditionFailure("\(self) is never sent") }
        return Sentence(beginning + ending, cause: self)
    }

    fileprivate init?(received text: String) {
        let sent: [Cause] = [.shardRemoved, .shardNotNamed, .snapshotReplaced, .moveCancelled, .requestUnknown]
        guard let cause = sent.first(where: { $0.ending.map(text.hasSuffix) == true }) else { return nil }
        self = cause
    }
}

extension Sentence {
    /// Decodes a refusal that another process has sent.
    package init(received text: String) { self.init(text, cause: Cause(received: text)) }
}

extension Error {
    package func isCaused(by cause: Cause) -> Bool { (self as? any Explained)?.sentence.cause == cause }
}
