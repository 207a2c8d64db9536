// `simulate` with a raw state machine.
import Testing
import Trireme
import TriremeTesting

struct SimulationTests {
    /// Returns the sum of the amounts.
    @discardableResult private static func work(_ cluster: SimulatedCluster<Tally>, commands: Int = 30) throws -> UInt64
    {
        let sessions = try (0..<2).map { _ in try cluster.openSession() }
        var total: UInt64 = 0
        for _ in 0..<commands {
            let amount = UInt64.random(in: 1...100, using: &cluster.random)
            let sent = sessions.randomElement(using: &cluster.random)!.send(Tally.add(amount, to: amount % 5))
            if amount % 3 > 0 { try sent.reply() }
            total += amount
        }
        return total
    }

    @Test(arguments: [1, 2, 3, 5]) func eachCommandIsExecutedOnceUnderAllFaults(members: Int) throws {
        try simulate(Tally.maker(), members: members, seeds: 1...8) { cluster in
            let total = try Self.work(cluster)
            try cluster.settle()
            #expect(try cluster.inspect { $0.total } == total, "seed \(cluster.seed)")
            #expect(cluster.events.count == 30, "seed \(cluster.seed)")
        }
    }

    @Test func everyChosenFaultStrikesAndNoOther() throws {
        let signs: [(SimulatedFaults, String)] = [
            (.crash, "crashes"), (.loss, "the network loses"), (.partition, "a partition"), (.pause, "pauses"),
        ]
        for (fault, _) in signs {
            try simulate(Tally.maker(), seed: 1, faults: fault) { cluster in
                try Self.work(cluster)
                #expect(signs.filter { sign in cluster.history.contains { $0.contains(sign.1) } }.map(\.0) == [fault])
            }
        }
        var history: [String] = []
        try simulate(Tally.maker(), seeds: 1...10, faults: [.crash, .snapshot]) { cluster in
            try Self.work(cluster)
            try cluster.settle()
            history += cluster.history
        }
        #expect(history.contains { $0.contains("starts from its snapshot") })
        #expect(history.contains { $0.contains("installs another member's snapshot") })
    }

    @Test func theSameSeedGivesTheSameRun() throws {
        func story(_ seed: UInt64) throws -> [String] {
            var story: [String] = []
            try simulate(Tally.maker(), seed: seed) { cluster in
                try Self.work(cluster)
                try cluster.advance(by: .seconds(3))
                story =
                    cluster.history + [
                        "\(cluster.events) \(cluster.now) \(try cluster.send(Tally.add(1, to: 1)).position())"
                    ]
            }
            return story
        }
        #expect(try story(5) == story(5))
        #expect(try story(5) != story(6))
    }

    @Test func partitionsKeepAnInvariantTogether() throws {
        try simulate(Tally.maker(), partitions: 3, seeds: 1...5) { cluster in
            try cluster.submit(Tally.add(1_000, to: 0))
            cluster.invariant("transfers keep the sum", of: { $0.total }) { $0.reduce(0, &+) == 1_000 }
            // It passes through the states before the deposit again.
            try cluster.restart(.any)
            for account: UInt64 in [2, 101, 1, 0, 101] { try cluster.send(Tally.add(account / 100, to: account)) }
            try cluster.settle()
            #expect(try cluster.inspect(partition: 1) { $0.balances } == [1: 2])
            #expect(number(try cluster.query(bytes(0))) == 998)
            #expect(cluster.events.map(number).sorted() == [0, 0, 1, 2, 101, 101])
        }
    }

    @Test func eventsOfPartitionsFollowTheOrderOfTheirCommands() throws {
        try simulate(Tally.maker(), partitions: 3, seed: 1, faults: []) { cluster in
            let accounts: [UInt64] = [2, 1, 101, 1, 0, 2, 0]
            for account in accounts { try cluster.send(Tally.add(0, to: account)) }
            try cluster.settle()
            #expect(cluster.events.map(number) == accounts)
        }
    }

    // MARK: Faults by hand

    @Test func aKilledSequencerIsReplacedAndCatchesUpFromASnapshot() throws {
        try simulate(Tally.maker(), seeds: 1...3, faults: []) { cluster in
            let killed = try cluster.kill(.sequencer)
            for _ in 0..<3 {
                try cluster.submit(Tally.add(1, to: 1))
                try cluster.snapshot()
            }
            #expect(try cluster.find(.sequencer) != killed)
            try cluster.restart(.member(killed))
            #expect(number(try cluster.query(bytes(1), at: .member(killed))) == 3)
            #expect(cluster.history.contains { $0.contains("member \(killed) installs") })
        }
    }

    @Test func aSnapshotIsWrittenAlsoBesideThoseOfTheBackground() throws {
        try simulate(Tally.maker(), seeds: 1...6) { cluster in
            for _ in 0..<8 {
                try Self.work(cluster, commands: 2)
                try cluster.snapshot()
            }
        }
    }

    @Test func anIsolatedMemberAnswersOnlyLocalQueries() throws {
        try simulate(Tally.maker(), seed: 1, faults: []) { cluster in
            try cluster.submit(Tally.add(1, to: 1))
            try cluster.settle()
            let isolated = SimulatedMember.member(try cluster.isolate(.follower))
            let position = try cluster.send(Tally.add(1, to: 1)).position()
            #expect(throws: SimulationFailure.self) { try cluster.query(bytes(1), at: isolated) }
            #expect(number(try cluster.query(bytes(1), .local, at: isolated)) == 1)
            try cluster.heal()
            #expect(number(try cluster.query(bytes(1), .atLeast(position), at: isolated)) == 2)
        }
    }

    @Test func timersDoNotProlongAStuckCall() throws {
        try simulate(Tally.maker(), seed: 1, faults: []) { cluster in
            for seconds: UInt64 in [5, 15] { try cluster.submit(Tally.command(.timer, seconds * 1_000_000)) }
            let isolated = SimulatedMember.member(try cluster.isolate(.follower))
            let failure = #expect(throws: SimulationFailure.self) { try cluster.query(bytes(1), at: isolated) }
            #expect(failure?.reason.contains("after 10 s") == true)
        }
    }

    @Test func aCallWithoutAQuorumSaysWhyAndFinishesAfterHealing() throws {
        try simulate(Tally.maker(), seed: 1, faults: []) { cluster in
            let session = try cluster.openSession()
            try cluster.kill(.member(0))
            try cluster.kill(.member(2))
            let sent = session.send(Tally.add(5, to: 1))
            let failure = #expect(throws: SimulationFailure.self) { try sent.reply() }
            #expect(failure?.reason.contains("has no outcome") == true)
            #expect(failure?.reason.contains("member 0 is down, member 2 is down") == true)
            try cluster.heal()
            #expect(number(try sent.reply()) == 5)
        }
    }

    // MARK: Time

    @Test func timersFireAtTheirTimesWhileAYearPasses() throws {
        try simulate(Tally.maker(), seeds: 1...5, faults: []) { cluster in
            let due = try [50_000, 60_000_000, 86_400_000_000].map {
                number(try cluster.submit(Tally.command(.timer, $0)))
            }
            let start = cluster.now
            try cluster.advance(by: .seconds(59))
            #expect(cluster.events.count == 1)
            try cluster.advance(by: .seconds(365 * 86_400))
            let fired = cluster.events.map(number)
            #expect(
                fired.count == 3 && zip(due, fired).allSatisfy { ($0..<$0 + 5_000).contains($1) }, "\(due) \(fired)")
            #expect((cluster.now - start) / 1_000_000 == 59 + 365 * 86_400)
        }
    }

    @Test func sessionsExpireAndCloseUnderFaults() throws {
        try simulate(Tally.maker(), seeds: 1...10) { cluster in
            let (idle, closed) = (try cluster.openSession(idle: .seconds(30)), try cluster.openSession())
            closed.send(Tally.add(1, to: 1))
            try closed.close()
            try cluster.advance(by: .seconds(60))
            let texts = cluster.events.map { String(decoding: $0, as: UTF8.self) }
            #expect(texts.contains("session \(closed.id) closed") && texts.contains("session \(idle.id) expired"))
            let error = #expect(throws: TriremeError.self) { try idle.submit(Tally.add(1, to: 1)) }
            #expect(error?.code == .sessionEnded)
            #expect(number(try cluster.query(bytes(1))) == 1)
        }
    }

    @Test(arguments: [true, false]) func aLateCommandExpires(isolates: Bool) throws {
        try simulate(Tally.maker(), seeds: 1...4, faults: []) { cluster in
            let session = try cluster.openSession()
            for member in [SimulatedMember.member(0), .member(1)] {
                _ = try isolates ? cluster.isolate(member) : cluster.kill(member)
            }
            let sent = session.send(Tally.add(1, to: 1), deadline: .seconds(5))
            try cluster.advance(by: .seconds(60))
            try cluster.heal()
            #expect(#expect(throws: TriremeError.self) { try sent.reply() }?.code == .expired)
        }
    }

    @Test func commandsHaveTheClustersTimeAfterAJump() throws {
        try simulate(Tally.maker(), seeds: 1...10) { cluster in
            for round in 1...6 {
                let due = number(try cluster.submit(Tally.command(.timer, 1_000_000)))
                let before = cluster.now
                try cluster.advance(by: .seconds(2))
                try #require(due > before && cluster.events.count == round)
            }
        }
    }

    @Test func takesManyCommandsAtOnceAndLargeOnes() throws {
        try simulate(Tally.maker(), seeds: 1...2) { cluster in
            let sent = try (0..<3_000).map { _ in try cluster.send(Tally.add(1, to: 1)) }
            try cluster.submit(Tally.add(1, to: 2) + [UInt8](repeating: 0, count: 100_000))
            #expect(try sent.map { number(try $0.reply()) }.sorted() == Array(1...3_000))
        }
    }

    // MARK: Failures

    @Test func aBrokenInvariantNamesItsSeedAndReplays() throws {
        func run(seed: UInt64?) throws {
            try simulate(Tally.maker(), seeds: 1...50, seed: seed) { cluster in
                cluster.invariant("no account has over 400") { $0.balances.values.allSatisfy { $0 <= 400 } }
                // A test cannot swallow the failure.
                _ = try? Self.work(cluster, commands: 14)
            }
        }
        let failure = try #require(throws: SimulationFailure.self) { try run(seed: nil) }
        #expect(failure.reason.hasPrefix("the invariant \"no account has over 400\" is broken at member"))
        #expect(failure.seed > 1 && failure.description.contains("TRIREME_SEED=\(failure.seed)"))
        #expect(
            #expect(throws: SimulationFailure.self) { try run(seed: failure.seed) }?.description == failure.description)
    }

    @Test(arguments: [
        (Tally.Mistake.wallClock, "members differ in the reply to the command [66 00"),
        (.isOwn, "members differ in the reply"), (.forgottenField, "members differ in the reply"),
        (.forgottenTimer, "members differ in the events of slot"), (.restoreAdds, "after it has restored the snapshot"),
        (.isOwnInDigest, "members differ in the digest"), (.snapshotThrows, "cannot write its snapshot"),
        (.skipsReply, "replies for"),
    ])
    func findsAPlantedMistake(mistake: Tally.Mistake, reason: String) {
        let failure = #expect(throws: SimulationFailure.self) {
            try simulate(Tally.maker(mistake), seeds: 1...30, faults: [.crash, .snapshot]) { cluster in
                try cluster.submit(Tally.command(.timer, 10_000_000))
                try Self.work(cluster)
                for command in [Tally.command(.trigger), Tally.add(1, to: 1)] { try cluster.send(command) }
                try cluster.advance(by: .seconds(11))
            }
        }
        #expect(failure?.reason.contains(reason) == true, "\(failure as Any)")
    }

    @Test(arguments: ["after the command", "after it has restored a snapshot", "at the end"])
    func invariantsAreChecked(when: String) {
        let failure = #expect(throws: SimulationFailure.self) {
            try simulate(Tally.maker(), partitions: 2, seed: 1, faults: []) { cluster in
                try cluster.submit(Tally.add(1, to: 1))
                try cluster.snapshot()
                cluster.invariant("planted") { $0.total == 0 }
                if when.contains("command") { try cluster.submit(Tally.add(0, to: 0)) }
                if when.contains("snapshot") { try cluster.restart(.any) }
            }
        }
        #expect(failure?.reason.contains(when) == true, "\(failure as Any)")
    }

    @Test func anErrorOfTheBodyGetsItsSeed() {
        struct Planted: Error {}
        let failure = #expect(throws: SimulationFailure.self) {
            try simulate(Tally.maker(), seeds: 3...9) { if $0.seed == 4 { throw Planted() } }
        }
        #expect(failure?.seed == 4 && failure?.cause is Planted)
    }

    @Test func refusesBadArguments() throws {
        #expect(throws: TriremeError.self) { try simulate(Tally.maker(), members: 0) { _ in } }
        try simulate(Tally.maker(), seed: 1) { cluster in
            #expect(throws: TriremeError.self) { try cluster.kill(.member(3)) }
            #expect(throws: TriremeError.self) { try cluster.inspect(partition: 1) { $0.total } }
            #expect(throws: TriremeError.self) { try cluster.openSession(idle: .zero) }
            #expect(throws: TriremeError.self) { try cluster.query([UInt8](repeating: 0, count: 5_000)) }
        }
    }
}
