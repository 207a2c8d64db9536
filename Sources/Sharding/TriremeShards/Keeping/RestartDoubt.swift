// Keeps a host's stored votes on registers out of all calls, until the other keepers no longer depend on them (PROTOCOL §23). Pure.

/// A volume's snapshot looks like the original file. But an old copy does no harm once a majority without this host has every value.
package struct RestartDoubt: Sendable {
    /// Who would be a majority of the keepers, by what the gossip says.
    package enum Majority: Sendable { case none, onlyWithThisHost, withoutThisHost }

    /// A keeper that is down must not stop the registers.
    private static let patience: Duration = .seconds(2)
    /// Neither must one that runs and does not vote.
    private static let patienceWithRunningHosts: Duration = .seconds(10)

    /// Whether the other keepers still have to be asked. That goes on after the host has begun to vote.
    package private(set) var isOpen: Bool
    package private(set) var mayVote: Bool
    /// Whether it has taken what the running keepers have, or has no use for that.
    package var hasCaughtUp: Bool = false
    /// The file is a copy, so no timeout lets it vote. It helps no other keeper either, whose read could miss the only newer vote ◆.
    package private(set) var isCopied: Bool
    /// Directories may all move at once. So copies answer each other, once every keeper runs.
    package private(set) var answersCopies: Bool = false
    private var neededSince: ContinuousClock.Instant?

    package init(hasStoredVotes: Bool, isCopied: Bool = false) {
        (isOpen, mayVote, self.isCopied) = (hasStoredVotes, !hasStoredVotes, hasStoredVotes && isCopied)
    }

    package mutating func close() { (isOpen, mayVote, isCopied) = (false, true, false) }

    package mutating func note(allKeepersRun: Bool) { answersCopies = isCopied && allKeepersRun }

    /// A host that starts alone waits without a limit, since no call could succeed anyway.
    package mutating func note(_ majority: Majority, at now: ContinuousClock.Instant) {
        neededSince = majority == .none || isCopied ? nil : neededSince ?? now
        let limit: Duration =
            majority == .withoutThisHost || !hasCaughtUp ? Self.patienceWithRunningHosts : Self.patience
        if let neededSince, now - neededSince >= limit { mayVote = true }
    }
}
