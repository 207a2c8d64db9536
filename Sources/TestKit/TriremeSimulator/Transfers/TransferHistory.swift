// What the clients of the transfers mix were told, and whether one serial order fits that and the accounts.

struct TransferHistory {
    struct Operation {
        let begin: Int
        /// When its client was answered.
        var end: Int = .max
        var written: [Int]
        /// The earlier operations of its pipeline.
        var follows: Range<Int> = 0..<0
        /// By account, how many writes it has seen.
        var seen: [Int: Int] = [:]
        /// `nil` where its client does not know.
        var hasEffect: Bool?
    }
    /// An operation's place here is its number as an author.
    var operations: [Operation] = []

    /// The accounts of all shards by number, or what is wrong with them.
    static func join(_ states: [[Int: SimulatedBank.Account]]) -> (accounts: [SimulatedBank.Account], fault: String?) {
        let copies = SimulatedBank.numbers.map { number in states.compactMap { $0[number] } }
        let accounts = copies.map { $0.first ?? .init() }
        if copies.contains(where: { $0.count > 1 }) { return (accounts, "two shards have one account") }
        if accounts.contains(where: \.hasTimeFallen) { return (accounts, "an account's time has fallen") }
        let isRight =
            accounts.reduce(0) { $0 + $1.balance } == 100 * accounts.count && accounts.allSatisfy { $0.balance >= 0 }
        return (accounts, isRight ? nil : "the sum has changed")
    }

    /// The first promise that the history breaks.
    func fault(_ accounts: [SimulatedBank.Account]) -> String? {
        var later = [Set<Int>](repeating: [], count: operations.count)
        for authors in accounts.map(\.authors) {
            for (a, b) in zip(authors, authors.dropFirst()) { later[a].insert(b) }
        }
        for (number, operation) in operations.enumerated() {
            let writes = Set(operation.written.map { account in accounts[account].authors.count { $0 == number } })
            guard
                writes.isEmpty || writes == [1] && operation.hasEffect != false
                    || writes == [0] && operation.hasEffect != true
            else {
                return "operation \(number) has not taken effect as its client was told"
            }
            for (account, count) in operation.seen {
                let authors = accounts[account].authors
                guard count <= authors.count else { return "operation \(number) has seen writes that are lost" }
                if count > 0 { later[authors[count - 1]].insert(number) }
                if count < authors.count, authors[count] != number { later[number].insert(authors[count]) }
            }
            for earlier in operation.follows { later[earlier].insert(number) }
            later[number].formUnion(operations.indices.filter { operations[$0].begin > operation.end })
        }
        return Self.hasCycle(later) ? "no serial order fits the history" : nil
    }

    private static func hasCycle(_ later: [Set<Int>]) -> Bool {
        var waiting = [Int](repeating: 0, count: later.count)
        for number in later.joined() { waiting[number] += 1 }
        var free = waiting.indices.filter { waiting[$0] == 0 }
        while let number = free.popLast() {
            for next in later[number] {
                waiting[next] -= 1
                if waiting[next] == 0 { free.append(next) }
            }
        }
        return waiting.contains { $0 > 0 }
    }
}
