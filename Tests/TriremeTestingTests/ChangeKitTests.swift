// The kit's upgrades, transactions and moves, and its report of hooks.
import Testing
import Trireme
import TriremeTesting

struct Till: ReplicatedService {
    enum Currency { case eur }
    enum Command { case book(cents: Int, Currency) }
    struct Reply { var total: Int }
    var total = 0

    mutating func execute(_ command: Command, in context: inout Context) -> Reply {
        if case .book(let cents, _) = command { total += cents }
        return Reply(total: total)
    }
}

struct NewTill: ReplicatedService, Evolving {
    enum Currency { case eur, chf }
    enum Command: Evolving {
        case book(cents: Int, Currency, memo: String?)
        static var edits: [TypeEdit] { [.added("book.memo")] }
    }
    struct Reply: Evolving {
        var total: Int
        var isLarge: Bool?
        static var edits: [TypeEdit] { [.addedAsZero("isLarge")] }
    }
    struct Event { var cents: Int }
    var sum = 0
    static var edits: [TypeEdit] { [.renamed("sum", from: "total")] }

    mutating func execute(_ command: Command, in context: inout Context) -> Reply {
        if case .book(let cents, _, _) = command {
            sum += cents
            context.emit(Event(cents: cents))
        }
        return Reply(total: sum, isLarge: sum > 3)
    }
}

private struct Accounts: MovableService, TimedService {
    struct Change { var account: Int, amount: Int, later = false }
    var balances: [Int: Int] = [:]

    static func key(of change: Change) -> ShardKey { ShardKey(change.account) }
    static func key(ofQuery account: Int) -> ShardKey { ShardKey(account) }
    func keys(ofTimer timer: UInt64) -> [ShardKey]? { [ShardKey(timer)] }
    func prepare(_ change: Change, in context: borrowing Context) -> Vote {
        answer(change.account) + change.amount < 0
            ? .no(answer(change.account)) : .yes(answer(change.account) + change.amount)
    }
    mutating func commit(_ change: Change, replies: [Int], in context: inout Context) {
        _ = execute(change, in: &context)
    }
    mutating func execute(_ change: Change, in context: inout Context) -> Int {
        if change.later { context.schedule(UInt64(change.account), after: .seconds(600)) }
        balances[change.account, default: 0] += change.amount
        return answer(change.account)
    }
    mutating func fire(_ timer: UInt64, in context: inout Context) { balances[Int(timer), default: 0] += 1_000 }
    func answer(_ account: Int) -> Int { balances[account] ?? 0 }
    func contents(of ranges: KeyRanges, in context: borrowing Context) -> [Int: Int] {
        balances.filter { ranges.contains(ShardKey($0.key)) }
    }
    mutating func remove(_ ranges: KeyRanges) { balances = balances.filter { !ranges.contains(ShardKey($0.key)) } }
    mutating func insert(_ contents: [Int: Int]) { balances.merge(contents) { $1 } }
}

@Test func theTillSurvivesItsUpgrade() throws {
    try simulate(upgradeFrom: Till.init, to: NewTill.init) { upgrade in
        var booked = 0
        try upgrade.roll {
            booked += 1
            try #require(try upgrade.old.submit(.book(cents: 1, .eur)).total == booked)
        }
        try #require(try upgrade.new.submit(.book(cents: 5, .chf, memo: "tip")).total == booked + 5)
    }
}

@Test func aTransferSurvivesAMove() throws {
    try simulate(Accounts.init, shards: 2, seeds: 1...5) { shards in
        try shards.submit(.init(account: 1, amount: 10))
        try shards.transact([.init(account: 1, amount: -4), .init(account: 2, amount: 4)])
        try shards.move(ranges: [ShardKey(1).range], to: 1 - shards.shard(of: ShardKey(1)))
        try #require(try shards.query(1) == 6 && shards.query(2) == 4)
    }
}

@Suite struct ChangeKitTests {
    @Test func anAdditionIsExecutedEverywhereOrNowhereWhileReleasesChange() throws {
        try simulate(upgradeFrom: Till.init, to: NewTill.init, seeds: 1...10) { upgrade in
            var sent: [SimulatedCommand<NewTill.Reply>] = []
            try upgrade.roll { for _ in 0..<3 { sent.append(try upgrade.new.send(.book(cents: 1, .chf, memo: "m"))) } }
            let executed = sent.count { (try? $0.reply()) != nil }
            try #require((3..<sent.count).contains(executed) && upgrade.new.events.count == executed)
            try #require(try upgrade.new.inspect { $0.sum } == executed)
        }
    }

    @Test func aMigrationRunsOnceUnderFaults() throws {
        struct Bonus: MigratingService {
            var total = 0
            static var newestVersion: Int { 2 }
            static var migrations: [Int: StateMigration] { [2: { $0.total += 1_000 }] }
            mutating func execute(_ command: Till.Command, in context: inout Context) -> Till.Reply {
                total += 1
                return Till.Reply(total: total)
            }
        }
        try simulate(upgradeFrom: Till.init, to: Bonus.init, seeds: 1...10) { upgrade in
            var booked = 0
            try upgrade.roll { (_, booked) = (try upgrade.old.submit(.book(cents: 1, .eur)), booked + 1) }
            try upgrade.new.restart(.member(0))
            try #require(try upgrade.new.inspect { $0.total } == booked + 1_000)
        }
    }

    @Test func aChangeOfBehaviorWithoutAVersionIsFound() {
        struct Greedy: ReplicatedService {
            var total = 0
            mutating func execute(_ command: Till.Command, in context: inout Context) -> Till.Reply {
                total += 2
                return Till.Reply(total: total)
            }
        }
        let failure = #expect(throws: SimulationFailure.self) {
            try simulate(upgradeFrom: Till.init, to: Greedy.init, seeds: 1...1) { upgrade in
                try upgrade.roll { try upgrade.old.submit(.book(cents: 1, .eur)) }
            }
        }
        #expect("\(failure as Any)".contains("members differ"))
    }

    @Test func typesThatDoNotFitAndALateRollbackAreRefused() {
        #expect(throws: TriremeError.self) { try simulate(upgradeFrom: NewTill.init, to: Till.init) { _ in } }
        let failure = #expect(throws: SimulationFailure.self) {
            try simulate(upgradeFrom: Till.init, to: NewTill.init, seeds: 1...1) { upgrade in
                try upgrade.roll {}
                try upgrade.rollBack(0)
            }
        }
        #expect("\(failure as Any)".contains("is missing"))
    }

    @Test func transfersAndMovesKeepTheSumAndTheTimers() throws {
        try simulate(Accounts.init, shards: 2, seeds: 1...6) { shards in
            let (first, second) = (0, (1...).first { shards.shard(of: ShardKey($0)) != shards.shard(of: ShardKey(0)) }!)
            try shards.submit(.init(account: first, amount: 10, later: true))
            var wasLocked = false
            let outcome = try shards.transact([.init(account: first, amount: -4), .init(account: second, amount: 4)]) {
                wasLocked =
                    #expect(throws: TriremeError.self) { try shards.submit(.init(account: first, amount: 1)) }?.code
                    == .conflict
            }
            try #require(outcome == .committed([6, 4]) && wasLocked)
            try #require(
                try shards.transact([.init(account: first, amount: 9), .init(account: second, amount: -9)])
                    == .declined(command: 1, 4))
            let (source, target) = (shards.shard(of: ShardKey(first)), shards.shard(of: ShardKey(second)))
            try shards.move(ranges: [ShardKey(first).range], to: target)
            try shards.advance(by: .seconds(601))
            try #require(try shards.query(first) == 1_006 && shards[source].inspect { $0.balances } == [:])
        }
    }

    @Test func aMistypedHookIsReported() throws {
        struct Locks: ReplicatedService {
            mutating func execute(_ command: Int, in context: inout Context) {}
            mutating func sessionEnded(_ session: Int, reason: SessionEnd, in context: inout Context) {}
        }
        try simulate(Locks.init, seeds: 1...1) { cluster in
            let session = try cluster.openSession()
            try #require(cluster.defaultedHooks == [])
            try session.close()
            try #require(cluster.defaultedHooks.first?.contains("sessionEnded(_ session: UInt64") == true)
        }
    }
}
