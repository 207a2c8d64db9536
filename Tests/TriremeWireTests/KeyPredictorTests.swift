// The predictor learns which fields of a command are keys, by watching a service that has no prefetch hook.
import Testing
import TriremeWire

private struct Payment { var payer: Int, amount: Int, payee: Int }
private enum Operation {
    case open(Int)
    case close(flag: Bool, Int)
}
private enum Command {
    case pay(id: Int, Payment)
    case greet(name: String, isFormal: Bool, text: String)
    indirect case later(Int)
    case nothing
    case wrapped(Operation, Int?)
}

private struct Bank {
    struct Books { var accounts: LargeDictionary<Int, Int>, payments: LargeDictionary<Int, Int> }
    static let large = LargeDictionary(uniqueKeysWithValues: (0..<KeyPredictor.leastEntries).map { ($0, 0) })

    var readsPayee = true
    /// Keeps the compiler from dropping lookups.
    var found = 0
    /// Both have the same keys, so only the lookups tell which field belongs to which.
    var books = Books(accounts: large, payments: large)
    var names: LargeDictionary<String, Int> = [:]

    mutating func execute(_ command: Command) {
        switch command {
        case .pay(let id, let payment):
            books.payments[id] = payment.amount
            books.accounts[payment.payer]? -= 1
            if readsPayee { found += books.accounts[payment.payee] == nil ? 0 : 1 }
        case .greet(let name, _, _): found += names[name] ?? 1
        case .wrapped(.close(_, let account), let id?):
            found += (books.accounts[account] ?? 1) + (books.payments[id] ?? 1)
        case .later, .nothing, .wrapped: break
        }
    }
}

private final class Trial {
    var bank = Bank()
    private let predictor: KeyPredictor
    private var dice = Seeded(state: 1)

    init() throws { predictor = try #require(try KeyPredictor(Wire<Command>(), Wire<Bank>())) }

    func number() -> Int { Int(dice.next() % UInt64(KeyPredictor.leastEntries)) }
    func payment() -> Command { .pay(id: number(), Payment(payer: number(), amount: number(), payee: number())) }

    func learn(_ next: () -> Command) {
        for _ in 0..<8 * KeyPredictor.roundsPerTrace {
            let commands = (0..<6).map { _ in next() }
            withUnsafePointer(to: &bank) { bank in
                guard predictor.beginRound(for: bank) else { return }
                for command in commands { withUnsafePointer(to: command) { predictor.watch($0, for: bank) } }
            }
            for command in commands { bank.execute(command) }
        }
    }

    func prefetches(for command: Command) -> Int {
        var queue = PrefetchQueue()
        withUnsafePointer(to: command) { command in
            withUnsafePointer(to: &bank) { predictor.prefetch(command, for: $0, in: &queue) }
        }
        let count = queue.count
        queue.run()
        return count
    }
}

@Suite struct KeyPredictorTests {
    @Test func itLearnsTheKeysAndFollowsAChange() throws {
        let trial = try Trial()
        #expect(trial.prefetches(for: trial.payment()) == 0)
        trial.learn(trial.payment)
        #expect(trial.prefetches(for: trial.payment()) == 3)
        #expect(trial.prefetches(for: .later(7)) == 0 && trial.prefetches(for: .nothing) == 0)

        trial.bank.readsPayee = false
        trial.learn(trial.payment)
        #expect(trial.prefetches(for: trial.payment()) == 2)
    }

    @Test func itFindsKeysInInnerCasesThatNeverComeFirst() throws {
        let trial = try Trial()
        var count = 0
        trial.learn {
            count += 1
            return [
                .nothing, .wrapped(.open(trial.number()), nil),
                .wrapped(.close(flag: true, trial.number()), trial.number()),
            ][(count - 1) % 3]
        }
        #expect(trial.prefetches(for: .wrapped(.close(flag: false, 1), 2)) == 2)
        #expect(trial.prefetches(for: .wrapped(.close(flag: false, 1), nil)) == 1)
        #expect(trial.prefetches(for: .wrapped(.open(1), nil)) == 0)
    }

    @Test func itLeavesSmallTablesAlone() throws {
        let trial = try Trial()
        trial.learn(trial.payment)
        trial.bank.books.accounts = LargeDictionary(uniqueKeysWithValues: (0..<1_000).map { ($0, 0) })
        trial.learn(trial.payment)
        #expect(trial.prefetches(for: trial.payment()) == 1)
        trial.bank.books.payments.removeAll()
        #expect(trial.prefetches(for: trial.payment()) == 0)
    }

    @Test func itHashesOnlyShortTexts() throws {
        let trial = try Trial()
        // Keys that share a tag do not count.
        let names = (0..<KeyPredictor.leastEntries + 8).map { ("\($0)", 0) }
        trial.bank.names = LargeDictionary(uniqueKeysWithValues: names)
        var number = 0
        trial.learn {
            number += 1
            return .greet(name: "a name that is not inline \(number)", isFormal: true, text: "\(number)")
        }
        #expect(trial.prefetches(for: .greet(name: "Ada", isFormal: false, text: "")) == 1)
        #expect(trial.prefetches(for: .greet(name: String(repeating: "a", count: 65), isFormal: false, text: "")) == 0)
    }

    @Test func aServiceWithoutCandidatesHasNone() throws {
        struct Sorted { var table: LargeSortedDictionary<Int, Int> }
        #expect(try KeyPredictor(Wire<UInt8>(), Wire<Bank>()) == nil)
        #expect(try KeyPredictor(Wire<Int>(), Wire<Sorted>()) == nil)
        #expect(try KeyPredictor(Wire<Int>(), Wire<Bank>()) != nil)
    }

    @Test func itRunsNoCodeOfTheUser() throws {
        struct Odd: Hashable, WireRepresentable { var representation: Int }
        struct Key: Hashable { var odd: Odd }
        #expect(try KeyPredictor(Wire<Key>(), Wire<LargeDictionary<Key, Int>>()) == nil)
    }
}
