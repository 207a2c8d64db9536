// The predictor learns which fields of a command are keys, by watching a service that has no prefetch hook.
import Testing
import TriremeWire

private struct Payment { var payer: Int, amount: Int, payee: Int }
private enum Command {
    case pay(id: Int, Payment)
    case greet(name: String, isFormal: Bool, text: String)
    indirect case later(Int)
    case nothing
}

private struct Bank {
    struct Books { var accounts: LargeDictionary<Int, Int>, payments: LargeDictionary<Int, Int> }
    static let large = LargeDictionary(uniqueKeysWithValues: (0..<KeyPredictor.leastEntries).map { ($0, 0) })

    var readsPayee = true
    /// Both have the same keys, so only the lookups tell which field belongs to which.
    var books = Books(accounts: large, payments: large)
    var names: LargeDictionary<String, Int> = [:]

    mutating func execute(_ command: Command) {
        switch command {
        case .pay(let id, let payment):
            books.payments[id] = payment.amount
            books.accounts[payment.payer]? -= 1
            if readsPayee { _ = books.accounts[payment.payee] }
        case .greet(let name, _, _): _ = names[name]
        case .later, .nothing: break
        }
    }
}

private final class Trial {
    var bank = Bank()
    private let predictor: KeyPredictor
    private var dice = Seeded(state: 1)

    init() throws { predictor = try #require(try KeyPredictor(Wire<Command>(), Wire<Bank>())) }

    private func number() -> Int { Int(dice.next() % UInt64(KeyPredictor.leastEntries)) }
    func payment() -> Command { .pay(id: number(), Payment(payer: number(), amount: number(), payee: number())) }

    func learn(_ next: () -> Command) {
        for _ in 0..<8 * KeyPredictor.roundsPerTrace {
            var command = next()
            withUnsafePointer(to: &command) { command in
                withUnsafePointer(to: &bank) { predictor.beginRound(with: command, for: $0) }
            }
            bank.execute(command)
            // Their lookups fill the rest of a trace.
            for _ in 0..<4 { bank.execute(next()) }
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
        trial.bank.names = LargeDictionary(uniqueKeysWithValues: (0..<KeyPredictor.leastEntries).map { ("\($0)", 0) })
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
