import Testing
import TriremeTesting

@testable import ledger

@Test func balancesSurviveTheSequencer() throws {
    try simulate(Ledger.init, seeds: 1...5) { cluster in
        try cluster.submit(.book(account: 7, amount: 100))
        try cluster.kill(.sequencer)
        #expect(try cluster.submit(.book(account: 7, amount: -130)) == -30)
        #expect(cluster.events.count == 1)
    }
}
