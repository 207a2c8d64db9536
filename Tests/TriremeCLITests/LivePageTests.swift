// What the live page says in words.
import Testing
import Trireme
import TriremeAdmin
import TriremeControl
import TriremeCore
import TriremeRuntime

@Suite struct LivePageTests {
    private func sentence(_ quorums: Quorums, _ heard: [Int]) -> String {
        Survival.sentence(quorums, heard: MemberSet(heard))
    }

    @Test func whatAClusterSurvivesIsSaid() throws {
        let three = try Quorums.standard(members: 3)
        #expect(sentence(three, [0, 1, 2]) == "Any one replica may fail, and the others go on.")
        #expect(sentence(three, [0, 2]) == "1 of 3 replicas is missing. No further replica may fail.")
        #expect(
            sentence(three, [1])
                == "2 of 3 replicas are missing. Nothing can be decided until more of them are back.")
        #expect(
            sentence(try Quorums.standard(members: 5), [0, 1, 2, 3, 4])
                == "Any 2 replicas may fail, and the others go on.")
        // A small Q2 decides where no Q1 is left.
        let uneven = try Quorums(members: 5, phase1: 4, classic: 2, fast: 4)
        #expect(
            sentence(uneven, [0, 1, 2])
                == "2 of 5 replicas are missing. Commands are decided, but if the sequencer fails no other can be elected."
        )
        #expect(sentence(uneven, [0, 1, 2, 3, 4]) == "Any one replica may fail, and the others go on.")
    }

    @Test func whatBindsIsSaid() {
        var figures = LiveFigures()
        #expect(figures.binds == "Nothing is asked of it.")
        figures.executedPerSecond = 1_000
        #expect(figures.binds == "No bottleneck: its clients ask for no more.")
        // A replica that has sent little yet has a pace, too.
        figures.paceBytesPerSecond = 118_000_000
        #expect(figures.binds == "No bottleneck: its clients ask for no more.")
        figures.sentBytesPerSecond = 117_000_000
        #expect(figures.binds == "The network is the bottleneck: the links allow it 118 MB/s.")
        figures.processors = 1.9
        figures.threads = 2
        // It polls, and finds nothing.
        #expect(figures.binds.hasPrefix("The network is the bottleneck"))
        figures.workingTurns = 0.9
        #expect(figures.binds == "Its CPUs are the bottleneck: it keeps 1.90 of them busy.")
        figures.waitingForLog = 30
        #expect(figures.binds == "The disk is the bottleneck: 30.0 batches wait for the log.")
        var report = ReplicaReport(members: 3)
        report.readiness = .noSequencer
        #expect(figures.binds(report) == "It does not serve its clients at present.")
    }
}
