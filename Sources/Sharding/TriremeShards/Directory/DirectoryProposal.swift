// One attempt to decide the directory's next version (PROTOCOL §22). Pure.

package struct DirectoryProposal: Sendable {
    package enum Step: Sendable {
        case wait
        /// All voters get the next ``question``.
        case proceed
        /// It may be an earlier proposal's.
        case decided(Directory)
        case outbid(DirectoryBallot)
    }

    package let voters: [Directory.Incarnation]
    private let quorum: Int
    private let base: UInt64
    private let ballot: DirectoryBallot
    private var value: Directory
    private var highest: DirectoryBallot?
    private var isAccepting: Bool = false
    private var counted: Set<Int> = []

    /// A majority of the keepers of one version decides the next ◆.
    package init(_ wanted: Directory, after former: Directory, _ ballot: DirectoryBallot) {
        self.init(wanted, former.version, former.records.keepers, quorum: former.records.keepers.count / 2 + 1, ballot)
    }
    /// All founders decide the first version ◆.
    package init(founding wanted: Directory, by founders: [Directory.Incarnation], _ ballot: DirectoryBallot) {
        self.init(wanted, 0, founders, quorum: founders.count, ballot)
    }
    private init(
        _ wanted: Directory, _ base: UInt64, _ voters: [Directory.Incarnation], quorum: Int, _ ballot: DirectoryBallot
    ) {
        (value, self.base, self.voters, self.quorum, self.ballot) = (wanted, base, voters, quorum, ballot)
        value.records.version = base + 1
    }

    package var question: DirectoryQuestion {
        isAccepting ? .accept(after: base, ballot, value) : .prepare(after: base, ballot)
    }

    package mutating func note(_ answer: DirectoryAnswer, from host: Int) -> Step {
        switch answer {
        case .newer(let decided): return .decided(decided)
        case .outbid(let other): return .outbid(other)
        case .promise(let incarnation, let vote) where !isAccepting && isVoter(host, incarnation):
            // ◆ The earlier proposal may be decided.
            if let vote, highest.map({ vote.ballot > $0 }) != false { (highest, value) = (vote.ballot, vote.directory) }
            counted.insert(host)
            guard counted.count >= quorum else { return .wait }
            (isAccepting, counted) = (true, [])
            return .proceed
        case .accepted(let incarnation) where isAccepting && isVoter(host, incarnation):
            counted.insert(host)
            return counted.count >= quorum ? .decided(value) : .wait
        default: return .wait
        }
    }

    private func isVoter(_ host: Int, _ incarnation: UInt64) -> Bool {
        voters.contains(.init(host: host, number: incarnation))
    }
}
