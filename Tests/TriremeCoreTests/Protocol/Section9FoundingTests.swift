// PROTOCOL §9, founding: the rules one by one, and every interleaving of three founders that restart and lose their disks.
import Testing
import TriremeCore

private func founder(_ id: Int, of founders: Int = 3, _ stored: ClusterHistory = .init(.empty), nonce: UInt64)
    -> HistoryAgreement
{
    HistoryAgreement(stored: stored, me: ReplicaID(id), founders: founders, nonce: nonce)
}

@Suite struct Section9Founding {
    @Test func theLeaderSettlesOnlyWhenEveryFounderHasPledged() {
        var leader = founder(0, nonce: 7)
        leader.noteStored(leader.wanted)
        leader.take(FoundingMessage(.init(.pledged, id: 7), nonce: 1), from: ReplicaID(1))
        leader.take(FoundingMessage(.init(.pledged, id: 6), nonce: 2), from: ReplicaID(2))
        leader.take(FoundingMessage(.init(.joining), nonce: 2), from: ReplicaID(2))
        #expect(!leader.isDecided)
        leader.take(FoundingMessage(.init(.pledged, id: 7), nonce: 2), from: ReplicaID(2))
        #expect(leader.wanted == .init(.settled, id: 7))
    }

    @Test func aFounderPledgesOnlyToAMessageThatIsYoungerThanItsProcess() {
        var member = founder(1, nonce: 5)
        member.take(FoundingMessage(.init(.pledged, id: 7), nonce: 7, echo: 4), from: ReplicaID(0))
        #expect(member.wanted == .init(.empty))
        member.noteHistory(7)
        #expect(member.existing == 7)
    }

    @Test func aFounderPledgesOnlyToALeaderThatBeginsWithTheSameState() {
        var member = founder(1, nonce: 5)
        member.take(FoundingMessage(.init(.pledged, id: 7), base: 9, nonce: 7, echo: 5), from: ReplicaID(0))
        #expect(member.wanted == .init(.empty))
        member.take(FoundingMessage(.init(.pledged, id: 7), nonce: 7, echo: 5), from: ReplicaID(0))
        #expect(member.wanted == .init(.pledged, id: 7))
    }

    @Test func aFounderThatJoinsAnotherHistoryDoesNotVote() throws {
        var core = ReplicaCore(
            CoreConfiguration(quorums: try .standard(members: 3), me: ReplicaID(0)), isForgetful: false, seed: 1)
        core.finishRecovery(generation: Generation(epoch: 1, counter: 1))
        let wasForgetful = core.isForgetful
        core.note(.joins(as: Generation(epoch: 9, counter: 1)))
        let isForgetful = core.isForgetful
        #expect(!wasForgetful && isForgetful)
    }

    @Test func aPledgeOutlastsARestart() {
        var member = founder(1, .init(.pledged, id: 7), nonce: 5)
        member.noteHistory(7)
        #expect(member.wanted == .init(.settled, id: 7) && member.existing == nil)
    }

    @Test func anOnlyFounderListensFirst() {
        var (silent, called) = (founder(0, of: 1, nonce: 7), founder(0, of: 1, nonce: 7))
        #expect(!silent.isDecided)
        called.noteHistory(0)
        silent.noteSilence()
        called.noteSilence()
        #expect(silent.wanted == .init(.settled, id: 7) && called.existing == 0 && !called.wanted.isSettled)
    }

    @Test func aJoinerNeverFounds() {
        var joiner = founder(0, of: 1, .init(.joining), nonce: 7)
        joiner.noteSilence()
        #expect(joiner.wanted == .init(.joining))
    }

    /// A link keeps the last message that it was given, and may deliver it at any later time, again and again.
    private struct World: Hashable {
        /// `nil`: the member has joined, and takes no further part.
        var members: [HistoryAgreement?] = (0..<3).map { founder($0, nonce: UInt64($0) + 1) }
        /// From the leader to members 1 and 2, and from those to the leader.
        var links: [FoundingMessage?] = Array(repeating: nil, count: 4)
        var faults: UInt64 = 0
        /// The histories in which each member has got a vote as a founder, on any of its disks.
        var votes: [Set<UInt64>] = [[], [], []]
        var isBroken = false

        static func ends(_ link: Int) -> (from: Int, to: Int) { link < 2 ? (0, link + 1) : (link - 1, 0) }

        func successors(faults limit: UInt64) -> [World] {
            var all: [World] = []
            func step(_ change: (inout World) -> Void) {
                all.append(self)
                change(&all[all.count - 1])
            }
            for link in links.indices {
                let (from, to) = Self.ends(link)
                if let sender = members[from] { step { $0.links[link] = sender.message(to: ReplicaID(to)) } }
                if let message = links[link] { step { $0.members[to]?.take(message, from: ReplicaID(from)) } }
            }
            for id in members.indices {
                let member = members[id]
                if member?.existing != nil {
                    step { $0.members[id] = nil }
                } else if let member, member.wanted != member.stored {
                    step { $0.store(member.wanted, at: id) }
                }
                for stored in [member?.stored, .init(.empty)] where faults < limit && stored?.isSettled == false {
                    step {
                        $0.faults += 1
                        $0.members[id] = founder(id, stored!, nonce: 10 + $0.faults)
                    }
                }
            }
            return all
        }

        private mutating func store(_ history: ClusterHistory, at id: Int) {
            if history.isSettled, !votes[id].insert(history.id).inserted { isBroken = true }
            members[id]?.noteStored(history)
        }
    }

    @Test func noInterleavingGivesAMemberTwoFoundersVotesInOneHistory() {
        var (seen, open) = (Set([World()]), [World()])
        while let world = open.popLast(), !world.isBroken {
            open += world.successors(faults: 1).filter { seen.insert($0).inserted }
        }
        #expect(!seen.contains { $0.isBroken })
        #expect(seen.contains { $0.faults == 1 && $0.members.allSatisfy { $0?.stored.isSettled == true } })
        #expect(seen.contains { $0.members.contains { $0 == nil } })
    }
}
