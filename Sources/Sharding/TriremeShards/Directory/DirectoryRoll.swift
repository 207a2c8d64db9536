// What the keepers of one version of the directory have answered to a roll call (PROTOCOL §22). Pure.

package struct DirectoryRoll: Sendable {
    package let records: Directory.Records
    package private(set) var voters: Set<Keeper> = []
    /// The highest of their promises and of their votes for the next version.
    private var promised: DirectoryBallot = .lowest
    private var vote: DirectoryVote?

    package init(of records: Directory.Records) { self.records = records }

    package mutating func note(_ keeper: Keeper, promised: DirectoryBallot, _ vote: DirectoryVote?) {
        voters.insert(keeper)
        self.promised = max(self.promised, promised)
        if let vote, self.vote.map({ vote.ballot > $0.ballot }) != false { self.vote = vote }
    }

    /// A host that has lost its data answers as another incarnation, and does not count ◆.
    package func hasAllKeepers(besides host: Int) -> Bool {
        records.keepers.allSatisfy { $0.host == host || voters.contains($0) }
    }

    /// An old copy may have lost a vote and a promise, which another keeper has too. These messages give it both back ◆.
    package var repairs: [DirectoryQuestion] {
        (vote.map { [.accept(after: records.version, $0.ballot, $0.value)] } ?? [])
            + [.prepare(after: records.version, promised)]
    }
}
