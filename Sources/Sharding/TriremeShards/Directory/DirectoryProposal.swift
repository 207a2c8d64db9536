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

    private let base: UInt64
    private let ballot: DirectoryBallot
    private var wanted: Directory
    private var round: PaxosRound<DirectoryBallot, Directory>

    /// A majority of the keepers of one version decides the next ◆.
    package init(_ wanted: Directory, after former: Directory, _ ballot: DirectoryBallot) {
        self.init(wanted, former.version, KeeperQuorum(majoritiesOf: [former.records.keepers]), ballot)
    }
    /// All founders decide the first version ◆.
    package init(founding wanted: Directory, by founders: [Directory.Incarnation], _ ballot: DirectoryBallot) {
        self.init(wanted, 0, KeeperQuorum(majoritiesOf: founders.map { [$0] }), ballot)
    }
    private init(_ wanted: Directory, _ base: UInt64, _ quorum: KeeperQuorum, _ ballot: DirectoryBallot) {
        (self.wanted, self.base, self.ballot, round) = (wanted, base, ballot, PaxosRound(quorum))
        self.wanted.records.version = base + 1
    }

    package var voters: [Int] { round.quorum.hosts }
    package var question: DirectoryQuestion {
        round.isPrepared ? .accept(after: base, ballot, value) : .prepare(after: base, ballot)
    }
    private var value: Directory { round.highest?.value ?? wanted }

    package mutating func note(_ answer: DirectoryAnswer, from host: Int) -> Step {
        switch answer {
        case .newer(let decided): .decided(decided)
        case .outbid(let other): .outbid(other)
        case .promise(let incarnation, let vote):
            round.notePromise(of: Keeper(host: host, number: incarnation), with: vote) ? .proceed : .wait
        case .accepted(let incarnation) where round.isPrepared:
            round.noteVote(of: Keeper(host: host, number: incarnation)) ? .decided(value) : .wait
        default: .wait
        }
    }
}
