// How a new directory gets its history, with liars and without I/O.
import Testing
import TriremeByzantine
import TriremeCore

@Suite struct HistoryPollTests {
    /// Members that store at once what they decide. Member n's nonce is 100 + n, so member 0 draws the ID 100.
    private struct Founders {
        var polls: [HistoryPoll]
        var stored: [ClusterHistory]
        var joiners: Set<Int> = []
        private var nonce: UInt64 = 200

        init(_ count: Int = 4) {
            stored = Array(repeating: ClusterHistory(.empty), count: count)
            polls = (0..<count).map {
                HistoryPoll(stored: ClusterHistory(.empty), me: $0, members: count, base: 1, nonce: 100 + UInt64($0))
            }
        }

        mutating func restart(_ id: Int, with history: ClusterHistory? = nil, base: UInt64 = 1) {
            stored[id] = history ?? stored[id]
            nonce += 1
            polls[id] = HistoryPoll(stored: stored[id], me: id, members: polls.count, base: base, nonce: nonce)
        }

        mutating func tell(_ id: Int, _ message: FoundingMessage, from member: Int) {
            polls[id].take(message, from: member, now: 0)
            guard let history = polls[id].unstored else { return }
            if polls[id].joins(history) { joiners.insert(id) }
            polls[id].noteStored(history)
            stored[id] = history
        }

        mutating func talk(among ids: [Int]? = nil, rounds: Int = 8) {
            let ids: [Int] = ids ?? Array(polls.indices)
            for _ in 0..<rounds {
                for from in ids { for to in ids where to != from { tell(to, polls[from].message(to: to), from: from) } }
            }
        }

        /// The member says this to another one, and echoes that one's nonce.
        mutating func lie(_ history: ClusterHistory, from member: Int, to id: Int) {
            let echo: UInt64 = polls[id].message(to: member).nonce
            tell(id, FoundingMessage(history, base: 1, nonce: 9, echo: echo), from: member)
        }
    }

    @Test(arguments: [4, 7]) func allFoundersAreNeededAndNoneHasToRecover(count: Int) {
        var founders: Founders = Founders(count)
        founders.talk(among: Array(0..<count - 1))
        #expect(founders.stored.allSatisfy { $0 == ClusterHistory(.empty) })
        #expect(founders.polls[1].obstacle(dropsDatagrams: false).contains("waits for member \(count - 1),"))
        founders.talk()
        #expect(founders.stored.allSatisfy { $0 == ClusterHistory(.settled, id: 100) })
        #expect(founders.polls.allSatisfy { $0.isConfirmed } && founders.joiners.isEmpty)
    }

    @Test(arguments: 0..<4, 1...4) func aFounderMayRestartAtAnyStep(id: Int, rounds: Int) {
        var founders: Founders = Founders()
        founders.talk(rounds: rounds)
        founders.restart(id)
        founders.talk()
        #expect(founders.stored.allSatisfy { $0 == founders.stored[0] })
        #expect(founders.polls.allSatisfy { $0.isConfirmed } && founders.joiners.isEmpty)
    }

    @Test func oneFounderWithAnotherStateOrWithJoinsPreventsEveryPledge() {
        for (stage, base): (ClusterHistory.Stage, UInt64) in [(.empty, 2), (.joining, 1)] {
            var founders: Founders = Founders()
            founders.restart(3, with: ClusterHistory(stage), base: base)
            founders.talk()
            #expect(founders.stored.allSatisfy { $0.id == 0 && !$0.isSettled })
            #expect(founders.polls[1].obstacle(dropsDatagrams: false).contains("member 3 cannot found"))
        }
    }

    @Test(arguments: [4, 7], [ClusterHistory.Stage.empty, .joining])
    func liarsThatNameAFalseHistoryNeitherMisleadNorDelay(count: Int, stage: ClusterHistory.Stage) {
        var founders: Founders = Founders(count)
        let (faults, me): (Int, Int) = (count / 3, count - 1)
        founders.restart(me, with: ClusterHistory(stage))
        for liar in 0..<faults { founders.lie(ClusterHistory(.settled, id: 666), from: liar, to: me) }
        for honest in faults...2 * faults {
            #expect(founders.stored[me] == ClusterHistory(stage))
            founders.tell(me, FoundingMessage(ClusterHistory(.settled, id: 7)), from: honest)
        }
        #expect(founders.stored[me] == ClusterHistory(.settled, id: 7) && founders.joiners == [me])
        #expect(founders.polls[me].isConfirmed)
    }

    @Test func aLyingMemberZeroCannotMakeAFounderOfALostDirectory() {
        var founders: Founders = Founders()
        // The network delays messages of the others from before the founding.
        let old: [FoundingMessage] = founders.polls.map { $0.message(to: 3) }
        founders.talk()
        founders.restart(3, with: ClusterHistory(.empty))
        for member in 1...2 { founders.tell(3, old[member], from: member) }
        founders.lie(ClusterHistory(.pledged, id: 100), from: 0, to: 3)
        founders.lie(ClusterHistory(.settled, id: 100), from: 0, to: 3)
        #expect(founders.stored[3] == ClusterHistory(.empty))
        founders.talk(among: [1, 2, 3])
        #expect(founders.stored[3] == ClusterHistory(.settled, id: 100) && founders.joiners == [3])
    }

    @Test func memberZeroAloneNeitherSettlesAFounderNorLetsItVote() {
        var founders: Founders = Founders()
        founders.talk(among: [1, 2, 3])
        founders.lie(ClusterHistory(.pledged, id: 5), from: 0, to: 3)
        founders.lie(ClusterHistory(.settled, id: 5), from: 0, to: 3)
        #expect(founders.stored[3] == ClusterHistory(.pledged, id: 5))
        for id in 1...2 { founders.tell(3, FoundingMessage(ClusterHistory(.pledged, id: 5), base: 1), from: id) }
        #expect(founders.stored[3] == ClusterHistory(.settled, id: 5) && !founders.polls[3].isConfirmed)
    }

    @Test func aPledgeThatIsLostBeforeTheLastOneComesIsGivenAgain() {
        var founders: Founders = Founders()
        for id in 0...2 { founders.restart(id, with: ClusterHistory(.pledged, id: 5)) }
        founders.talk(among: [0, 1, 2])
        founders.restart(1, with: ClusterHistory(.empty))
        founders.talk(among: [0, 1])
        founders.restart(3, with: ClusterHistory(.pledged, id: 5))
        founders.talk(among: [0, 3])
        founders.restart(1)
        founders.talk()
        #expect(founders.polls.allSatisfy { $0.isConfirmed } && founders.joiners.isEmpty)
    }
}
