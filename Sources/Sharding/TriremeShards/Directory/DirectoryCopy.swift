// One host's copy of the directory, with its votes on the next version (PROTOCOL §22). Pure.

/// Other releases read these messages: only add cases.
package enum DirectoryQuestion: Sendable {
    /// For a directory that is newer than this version.
    case fetch(after: UInt64)
    case learn(Directory)
    /// For what a host brings to the first version.
    case survey
    case prepare(after: UInt64, DirectoryBallot)
    case accept(after: UInt64, DirectoryBallot, Directory)
}

package enum DirectoryAnswer: Sendable {
    case newer(Directory)
    case upToDate
    /// The host lacks the version before the proposed one.
    case behind
    /// - Parameter file: the hosts and shards of its cluster file.
    case survey(incarnation: UInt64, file: Directory)
    case promise(incarnation: UInt64, DirectoryVote?)
    case accepted(incarnation: UInt64)
    case outbid(DirectoryBallot)
    case unable(String)
}

package struct DirectoryBallot: Sendable, Comparable {
    package let round: UInt64
    /// Random, so that no two proposals share a ballot, across restarts too ◆.
    let salt: UInt64

    package init(round: UInt64, salt: UInt64) { (self.round, self.salt) = (round, salt) }
    /// No proposal has it.
    package static var lowest: DirectoryBallot { DirectoryBallot(round: 0, salt: 0) }
    package static func < (a: Self, b: Self) -> Bool { (a.round, a.salt) < (b.round, b.salt) }
}

package typealias DirectoryVote = PaxosVote<DirectoryBallot, Directory>

/// Each version is one instance of Paxos, and this is its acceptor. Store it before its answer leaves ◆.
package struct DirectoryCopy: Sendable, Equatable {
    package let incarnation: UInt64
    package private(set) var directory: Directory?
    private var acceptor: PaxosAcceptor<DirectoryBallot, Directory> = PaxosAcceptor()

    package init(incarnation: UInt64) { self.incarnation = incarnation }

    package var version: UInt64 { directory?.version ?? 0 }

    /// Takes a version that is decided.
    package mutating func learn(_ decided: Directory) {
        if decided.version > version { (directory, acceptor) = (decided, PaxosAcceptor()) }
    }

    package mutating func answer(_ question: DirectoryQuestion) -> DirectoryAnswer {
        switch question {
        case .learn(let decided):
            learn(decided)
            return .upToDate
        case .fetch(let known): return refusal(after: known) ?? .upToDate
        case .survey: return refusal(after: 0) ?? .upToDate
        case .prepare(let base, let ballot):
            if let refusal = refusal(after: base) { return refusal }
            return acceptor.promise(ballot).map(DirectoryAnswer.outbid)
                ?? .promise(incarnation: incarnation, acceptor.vote)
        case .accept(let base, let ballot, let proposed):
            if let refusal = refusal(after: base) { return refusal }
            return acceptor.accept(ballot, proposed).map(DirectoryAnswer.outbid) ?? .accepted(incarnation: incarnation)
        }
    }

    /// Whether the answer would be a new promise or a vote on which a proposal can rely. The first version does not count, since it needs all hosts.
    package func wouldBind(_ question: DirectoryQuestion) -> Bool {
        var trial = acceptor
        switch question {
        case .prepare(let base, let ballot):
            return base == version && base > 0 && ballot > .lowest && trial.promise(ballot) == nil && trial != acceptor
        case .accept(let base, _, _): return base == version && base > 0
        case .fetch, .learn, .survey: return false
        }
    }

    /// A host votes only on the version after its own ◆.
    private func refusal(after base: UInt64) -> DirectoryAnswer? {
        version > base ? directory.map(DirectoryAnswer.newer) : version < base ? .behind : nil
    }
}
