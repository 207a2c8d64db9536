// The kit's checks for services with home shards.
import Testing
import Trireme
import TriremeTesting

private struct Visits: CommutingService {
    enum Command {
        case count(Int)
        case double
        case note(Int)
        case rename(String)
        case bill, forget
    }
    enum Query { case count, nameLength, misdeclared }
    var share = 0
    var name = ""

    static func key(of command: Command) -> ShardKey { "" }
    static func key(ofQuery query: Query) -> ShardKey { "" }
    static func commutes(_ command: Command) -> Bool {
        switch command {
        case .count, .double, .note: true
        default: false
        }
    }
    static func readsShare(_ query: Query) -> Bool { query == .count }

    mutating func execute(_ command: Command, in context: inout Context) -> Int {
        switch command {
        case .count(let amount): share += amount
        case .double: share *= 2
        case .note(let amount): share = max(share, amount)
        case .rename(let new): name = new
        case .bill: return share
        case .forget: share = 0
        }
        return 0
    }
    func answer(_ query: Query) -> Int { query == .nameLength ? name.count : share }
}

@Suite struct CommutingKitTests {
    private func failure(_ commands: [Visits.Command], _ query: Visits.Query = .nameLength) -> String? {
        do {
            try checkCommutativity(Visits.init, commands: commands, queries: [.count, query], into: 0) { $0 += $2 }
            return nil
        } catch { return "\(error)" }
    }

    @Test func aCommandThatIsDeclaredToCommuteAndDoesNotIsRefused() throws {
        let counts: [Visits.Command] = [.count(1), .rename("a"), .count(2)]
        #expect(failure(counts) == nil)
        #expect(failure(counts + [.double])?.contains("commands 0 and 3, count(1) and double") == true)
        #expect(failure([.note(1), .note(2)])?.contains("in separate shares") == true)
        try checkCommutativity(Visits.init, commands: [.note(1), .note(2)], queries: [.count], into: 0) {
            $0 = max($0, $2)
        }
        #expect(failure([.bill] + counts)?.contains("the reply to command 0") == true)
        #expect(failure(counts, .misdeclared)?.contains("the query misdeclared") == true)
        #expect(failure([.forget] + counts)?.contains("keyed commands change the views") == true)
        #expect(failure([.count(1)])?.contains("give up to 64 commands") == true)
    }

    @Test func sumsAreExactWhileEachSiteDiesInTurn() throws {
        try simulate(Visits.init, sites: 3, seeds: 1...4) { sites in
            var sum = 0
            for victim in 0..<3 {
                let sent = try (0..<12).map { try sites.send(.count(1 << $0), from: $0 % 3) }
                try sites.advance(by: .microseconds(Int.random(in: 0...600, using: &sites.homes[0].random)))
                try sites.kill(site: victim)
                for command in sent { try command.reply() }
                sum += 4_095
                try #require(try sites.view(.count, into: 0) { $0 += $2 } == sum)
                try sites.heal()
            }
        }
    }
}
