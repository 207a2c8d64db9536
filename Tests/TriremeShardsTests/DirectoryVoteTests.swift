// Five hosts change their directory and its keepers, while messages are lost, repeated and late, and hosts lose their disks.
import Testing
import TriremeShards

private struct Voting {
    private enum Letter {
        case question(DirectoryQuestion, to: Int, proposal: Int)
        case answer(DirectoryAnswer, from: Int, proposal: Int)
    }
    private var copies = (0..<5).map { DirectoryCopy(incarnation: UInt64($0)) }
    private var proposals: [(host: Int, proposal: DirectoryProposal?)] = []
    private var letters: [Letter] = []
    private var dice: Dice
    private(set) var decided: [UInt64: Directory] = [:]

    init(seed: UInt64, first: Directory) {
        dice = Dice(state: seed)
        for host in copies.indices { copies[host].learn(first) }
    }

    /// Returns false when two hosts have decided one version differently.
    mutating func step() -> Bool {
        let host = dice.below(5)
        switch dice.below(100) {
        case 0..<4: propose(at: host)
        case 4..<10: if let known = copies[dice.below(5)].directory { copies[host].learn(known) }
        case 10 where dice.below(3) == 0:
            // It loses its disk, and gets some older or newer version again.
            copies[host] = DirectoryCopy(incarnation: dice.next())
            if let known = copies[dice.below(5)].directory { copies[host].learn(known) }
        case let chance where !letters.isEmpty:
            let place = dice.below(letters.count)
            let letter = chance < 20 ? letters[place] : letters.remove(at: place)
            return chance >= 92 || deliver(letter)
        default: break
        }
        return true
    }

    private mutating func propose(at host: Int) {
        guard let base = copies[host].directory else { return }
        var wanted = base
        wanted.records.hosts[host]?.incarnation = dice.next()
        wanted.records.keepers = copies.indices.shuffled(using: &dice).prefix(3 + 2 * dice.below(2)).map {
            .init(host: $0, number: copies[$0].incarnation)
        }
        let ballot = DirectoryBallot(round: UInt64(proposals.count / 2 + dice.below(3)), salt: dice.next())
        proposals.append((host, DirectoryProposal(wanted, after: base, ballot)))
        ask(proposals.count - 1)
    }
    private mutating func ask(_ number: Int) {
        guard let proposal = proposals[number].proposal else { return }
        letters += proposal.voters.map { .question(proposal.question, to: $0, proposal: number) }
    }

    private mutating func deliver(_ letter: Letter) -> Bool {
        switch letter {
        case .question(let question, let host, let number):
            letters.append(.answer(copies[host].answer(question), from: host, proposal: number))
        case .answer(let answer, let host, let number):
            switch proposals[number].proposal?.note(answer, from: host) {
            case .proceed: ask(number)
            case .decided(let directory):
                proposals[number].proposal = nil
                // Otherwise its host dies first.
                if dice.below(2) == 0 { copies[proposals[number].host].learn(directory) }
                return decided.updateValue(directory, forKey: directory.version)?.records ?? directory.records
                    == directory.records
            case .outbid, .wait, nil: break
            }
        }
        return true
    }
}

@Suite struct DirectoryVoteTests {
    @Test func noVersionIsDecidedTwice() {
        let first = Directory(started: Configuration(hosts: 5, shards: [[0, 1, 2]]))
        var versions = 0
        for seed: UInt64 in 1...300 {
            var voting = Voting(seed: seed, first: first)
            let agrees = (0..<1_200).allSatisfy { _ in voting.step() }
            #expect(agrees, "seed \(seed)")
            versions += voting.decided.count
        }
        #expect(versions > 600)
    }

    @Test func theFirstVersionNeedsAllFounders() {
        let first = Directory(started: Configuration(hosts: 3, shards: [[0, 1, 2]]))
        var proposal = DirectoryProposal(founding: first, by: first.records.keepers, DirectoryBallot(round: 1, salt: 0))
        let steps = (0..<3).map { host in "\(proposal.note(.promise(incarnation: UInt64(host), nil), from: host))" }
        #expect(steps == ["wait", "wait", "proceed"])
    }
}
