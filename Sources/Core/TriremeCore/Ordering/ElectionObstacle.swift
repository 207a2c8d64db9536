// Why no sequencer is elected, as far as one replica can tell: for `trireme status`, the log and the live page.

public enum ElectionObstacle: UInt64, Sendable, CaseIterable {
    /// Nothing is known to be in the way.
    case none = 0
    case tooFewVoters = 1
    case notHeard = 2
    case othersFollow = 3
    case logFull = 4
    case ownDisk = 5
    case promises = 6
    case learning = 7

    public var sentence: String {
        switch self {
        case .none: "one is being elected"
        case .tooFewVoters: "too few voting members are heard to elect one; start the missing members"
        case .notHeard: "too few members hear this replica; check the network from here to them"
        case .othersFollow: "too few members agree that one is needed; check the network from the sequencer to here"
        case .logFull: "this replica cannot take part in an election while its log is full; check its disk"
        case .ownDisk: "the election waits for this replica's disk"
        case .promises: "the election waits for the other members' disks, or for the network"
        case .learning: "this replica is elected, and first fetches what was decided"
        }
    }

    /// Meaningful while the core knows no sequencer.
    public init(_ core: borrowing ReplicaCore) {
        var voting = core.heard
        for member in core.membership.all where core.status(of: member).pointee.flags.contains(.observes) {
            voting.remove(member)
        }
        if !core.mayPromise { voting.remove(core.me) }
        if !core.mayElect(voting) || !core.membership.quorums.isClassic(voting) {
            self = .tooFewVoters
        } else if !core.couldBeElected, !core.isForgetful {
            self = .notHeard
        } else if !core.logHasRoom {
            self = .logFull
        } else if core.acceptor.promiseIndex > core.durable {
            self = .ownDisk
        } else if core.election.role == .learning {
            self = .learning
        } else if !core.isSuspecting {
            self = .promises
        } else {
            self = core.isSuspicionShared || !core.mayPromise ? .none : .othersFollow
        }
    }
}
