// The test kit with a state on disk, and with a state machine that fails.
import DiskTables
import Testing
import Trireme
import TriremeTesting

struct StateFileKitTests {
    private static let commands: [[UInt8]] = (0..<12).map { [$0 % 3] }

    private struct Failing: StateMachine {
        var digest: UInt64 = 0

        mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
            batch.forEach(replies: &replies) { command, _ in
                if command.load(UInt8.self, at: 0) == 2 { failReplica(because: "the disk is gone") }
            }
        }
        func snapshot(to writer: inout SnapshotWriter) {}
        func restore(from reader: inout SnapshotReader) {}
    }

    @Test func aCorrectDatabasePasses() throws {
        try checkDeterminism({ Tables() }, commands: Self.commands, inSecondProcess: false)
        try checkDeterminism({ _ in Tables() }, partitions: 2, commands: Self.commands, inSecondProcess: false)
    }

    @Test(arguments: [
        (Tables.Mistake.savesLate, "the reply"), (.linksTheList, "\"list\" has changed"),
        (.savesFolder, "no regular file"),
    ])
    func findsTheMistake(mistake: Tables.Mistake, text: String) {
        let failure = #expect(throws: (any Error).self) {
            try checkDeterminism({ Tables(mistake: mistake) }, commands: Self.commands, inSecondProcess: false)
        }
        #expect(failure.map { "\($0)" }?.contains(text) == true, "\(String(describing: failure))")
    }

    @Test func aSeedRepeatsWhateverTheSizeOfTheFiles() throws {
        let histories = try [0, 100_000].map { padding in
            var history: [String] = []
            try simulate({ Tables(paddingBytes: padding) }, seeds: 1...2) { cluster in
                for count in 1...30 {
                    #expect(try cluster.submit([7]).first == UInt8(count))
                    if count % 10 == 3 { try cluster.snapshot() }
                    if count % 10 == 5 { try cluster.restart(.any) }
                }
                history += cluster.history
            }
            return history
        }
        #expect(histories[0] == histories[1] && histories[0].contains { $0.contains("starts from its snapshot") })
    }

    @Test func aStateMachineThatFailsItsReplicaFailsTheTest() {
        let inCheck = #expect(throws: TriremeError.self) {
            try checkDeterminism({ Failing() }, commands: Self.commands, inSecondProcess: false)
        }
        #expect(inCheck?.message == "the state machine has failed: the disk is gone")
        let inCluster = #expect(throws: SimulationFailure.self) {
            try simulate(Failing.init, seeds: 1...1) { _ = try $0.submit([2]) }
        }
        #expect(inCluster?.description.contains("the state machine has failed: the disk is gone") == true)
        #expect(!failReplica(because: "nobody has called"))
    }
}
