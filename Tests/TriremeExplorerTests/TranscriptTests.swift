// Paths on which two replicas once decided different entries for one slot. Each is followed to the step that did it.
import Testing
import TriremeCore
import TriremeExplorer

/// A replay whose steps name messages by what they say.
private final class Story {
    private let replay: Replay
    /// Every message that was sent, by its number: "{1, 2}: prepare 1.0 from slot 1".
    private var messages: [Substring] = []

    init(_ bounds: Bounds) { replay = Replay(bounds) }

    /// What the last step did.
    var lastLine: String { replay.lines.last ?? "" }
    var holds: Bool { replay.finding == nil }
    var text: Comment { "\((replay.lines + [replay.finding ?? ""]).joined(separator: "\n"))" }

    func take(_ words: String...) throws {
        for word in words.flatMap({ $0.split(whereSeparator: \.isWhitespace) }) where holds {
            try replay.follow(String(word))
            messages += lastLine.split(separator: "; sends #").dropFirst().map { $0.drop { $0 != "{" } }
        }
    }
    /// The number of the last message that has these words.
    func last(_ words: String) throws -> Int { try #require(messages.lastIndex { $0.contains(words) }, text) }
    func give(_ message: Int, to replicas: Int...) throws {
        for replica in replicas { try take("\(message)>\(replica)") }
    }
    func flush(_ replica: Int) { while holds, (try? take("durable@\(replica)")) != nil {} }

    /// Acceptors answer a prepare, and its candidate gets their promises.
    func ask(_ prepare: Int, for candidate: Int, _ acceptors: Int...) throws {
        for acceptor in acceptors {
            try give(prepare, to: acceptor)
            flush(acceptor)
            try give(last(": promise"), to: candidate)
        }
    }
    /// A replica takes a ballot and gets the promises of these acceptors.
    func elect(_ candidate: Int, by acceptors: Int..., step: String = "candidacy") throws {
        try take("\(step)@\(candidate)")
        flush(candidate)
        let prepare = try last(": prepare")
        for acceptor in acceptors { try ask(prepare, for: candidate, acceptor) }
    }
    /// The others answer both questions of replica 0.
    func readmit(by others: Int...) throws {
        for other in others {
            try give(last("{\(other)}: question: close"), to: other)
            flush(other)
        }
        for other in others { try give(last("{\(other)}: question: tell"), to: other) }
        flush(0)
    }
}

@Suite struct MeetingTranscripts {
    @Test func votesOfAnEndedEpochDecideNothingInTheNextOne() throws {
        let story = Story(
            try Bounds(
                quorums: quorums(4, 3, 2), candidacies: 2, crashes: 0, batches: 2, rounds: .mixed, replacements: 1))
        // Only replica 1 votes for the members in slot 1. A fast round that does not know of it fills slot 2.
        try story.elect(1, by: 0, 2, step: "replacement")
        try story.elect(0, by: 2, 3)
        // Replica 3's clock has reached the due times of both its batches.
        try story.give(story.last(": status"), to: 3)
        try story.take("batch@3", "batch@3")
        let sent = try ["half 0 slot 2 cut", "batch 3/g1.1:1", "batch 3/g1.1:2"].map(story.last)
        var statuses = [try story.last(": status")]
        for replica in 0...2 {
            for message in sent { try story.give(message, to: replica) }
            if replica < 2 { statuses.append(try story.last(": status")) }
        }
        for status in statuses { try story.give(status, to: 2) }
        // Replica 1 picks its members again, and replica 2 enters epoch 2 with a QF of votes for slot 2 in hand.
        try story.elect(1, by: 0, 2)
        let status = try story.last(": status")
        try story.give(story.last("propose 3.1 slot 1 members"), to: 2)
        try story.give(status, to: 2)
        #expect(story.holds && story.lastLine.contains("slot 1 is decided: members"), story.text)
        #expect(!story.lastLine.contains("slot 2 is decided"), story.text)
    }

    @Test func aCandidateDoesNotSurviveASnapshotIntoTheNextEpoch() throws {
        let story = Story(
            try Bounds(quorums: quorums(3, 2, 2), candidacies: 1, crashes: 0, batches: 1, replacements: 1, snapshots: 1)
        )
        // Replica 0 decides the members with the vote of replica 1, which does not hear of that.
        try story.elect(0, by: 1, step: "replacement")
        try story.give(story.last("slot 1 members"), to: 1)
        try story.give(story.last(": status"), to: 0)
        try story.take("snapshot@0", "candidacy@2")
        try story.give(story.last(": prepare 1.2"), to: 1)
        for message in [": snapshot", ": promise", ": members"] { try story.give(story.last(message), to: 2) }
        #expect(story.lastLine.contains("logs members of epoch 2"), story.text)
        try story.take("batch@2")
        #expect(story.holds && !story.lastLine.contains("propose"), story.text)
    }

    @Test func aThawedProcessIsRefusedAndEnds() throws {
        let story = Story(try Bounds(quorums: quorums(3, 2, 2), candidacies: 2, crashes: 0, batches: 1, freezes: 1))
        try story.elect(0, by: 1)
        try story.take("freeze@0")
        try story.readmit(by: 1, 2)
        // It still takes itself for the sequencer. Replica 1 has not seen a higher ballot, and votes.
        try story.take("batch@0old")
        for message in [": batch", ": propose"] { try story.give(story.last(message), to: 1) }
        let vote = try story.last(": status: votes")
        try story.take("candidacy@0old")
        try story.give(story.last(": prepare 2.0"), to: 2)
        #expect(!story.lastLine.contains("promise"), story.text)
        try story.take("\(vote)>0old")
        #expect(story.holds && story.lastLine.hasSuffix("ends, since it was replaced"), story.text)
    }

    /// The voters are 1 and 2. Replica 1 freezes, and its successor is readmitted. The path ends before replica 2 hears of that.
    private func storyOfAFrozenVoter(hearsOfTheLoss: Bool) throws -> Story {
        let story = Story(
            try Bounds(
                quorums: quorums(3, 2, 2), candidacies: 15, crashes: 0, batches: 6, rounds: .fast, announced: 2,
                losses: 3, replacements: 3, freezes: 1, isGathered: true, hasChanges: true))
        let path = """
            candidacy@0 durable@0 0>1 durable@1 1>0 2>2 candidacy@0 durable@0 candidacy@2 durable@2 5>0 durable@0
            6>2 7>1 remove0@1 durable@1 8>0 durable@0 9>1 durable@1 10>0 durable@0 11>2 12>1 durable@1 durable@1
            durable@1 17>2 19>1 20>2 durable@2 durable@2 durable@2 heartbeat@1 18>2 durable@2 24>2 25>1 26>2
            durable@2 28>1 durable@1 30>2 durable@2 31>1 durable@1 32>2 durable@2 33>1 durable@1 34>1 durable@1
            durable@1 35>2 durable@2 durable@2 durable@2 42>1 durable@1 43>2 addVoter3@2 freeze@1 durable@1
            durable@2 48>2 50>1 51>1 heartbeat@2 52>2 54>1 durable@1 durable@1 durable@1 durable@1
            \(hearsOfTheLoss ? "56>2" : "") 55>2 durable@2 57>1 58>2 59>1 durable@1 durable@1 durable@1 durable@1
            53>1 durable@1 62>2 durable@2
            """
        try story.take(path)
        return story
    }

    /// The thawed process learns of the epoch from entries, which name no incarnation.
    @Test(arguments: ["remove2", "quorums2"]) func aThawedProcessDoesNotBecomeAQuorumByItself(change: String) throws {
        let story = try storyOfAFrozenVoter(hearsOfTheLoss: true)
        try story.take("63>1 \(change)@1 durable@1 67>2 durable@2 68>1 durable@1 70>2 69>2 durable@2")
        try story.give(story.last(": status: no votes, decided to 3"), to: 1)
        try story.give(story.last(": entryRequest"), to: 2)
        try story.take("\(story.last(": entries"))>1old")
        #expect(
            story.lastLine.contains("quorums (1, ") && story.lastLine.contains("ends, since it was replaced"),
            story.text)
    }

    @Test func aStatusOfAFrozenProcessMakesNobodyTheOnlyVoter() throws {
        let story = try storyOfAFrozenVoter(hearsOfTheLoss: false)
        try story.take("remove2@2 durable@2 durable@2 64>1 durable@1 65>2")
        #expect(story.lastLine.contains("is sequencer") && !story.lastLine.contains("propose"), story.text)
    }

    /// Replica 4 is asked to move a member that only the next epoch has. It hears of that epoch before it hears of a higher ballot.
    @Test func aSequencerThatKnowsOfTheNextEpochProposesNoMembers() throws {
        let story = Story(
            try Bounds(
                quorums: quorums(5, 3, 3), candidacies: 15, crashes: 0, batches: 4, rounds: .fast, losses: 3,
                replacements: 3, snapshots: 3, freezes: 2, isGathered: true, isLate: true, hasChanges: true))
        try story.take(
            """
            candidacy@1 durable@1 0>4 durable@4 0>2 durable@2 0>0 durable@0 replacement@4 durable@4 4>0 durable@0
            4>2 durable@2 4>3 durable@3 6>4 5>4 4>1 durable@1 candidacy@2 durable@2 9>3 durable@3 9>1 durable@1 11>2
            10>2 9>0 batch@4 addWitness5@2 durable@0 durable@2 13>1 durable@1 13>3 durable@3 13>2 durable@2 17>1
            durable@1 17>0 durable@0 19>2 18>2 durable@2 durable@2 20>3 durable@3 21>3 durable@3 20>1 21>1 23>1 25>1
            durable@1 durable@1 34>4 28>4
            """)
        #expect(story.lastLine.contains("4 receives members") && !story.lastLine.contains("propose"), story.text)
    }

    @Test func aForgottenVoteDoesNotCountThroughAPromise() throws {
        let story = Story(try Bounds(quorums: quorums(4, 3, 2), candidacies: 2, crashes: 1, batches: 1, losses: 1))
        try story.elect(0, by: 1, 3)
        try story.take("batch@2")
        try story.give(story.last(": batch"), to: 0, 1)
        story.flush(0)
        let proposal = try story.last(": propose")
        // Candidate 2 holds a promise with the vote of replica 0, which then loses its disk.
        try story.elect(2, by: 0)
        let prepare = try story.last(": prepare")
        try story.take("loss@0")
        try story.readmit(by: 1, 2, 3)
        try story.give(proposal, to: 1)
        try story.ask(prepare, for: 2, 1)
        #expect(story.holds && !story.lastLine.contains("is decided:"), story.text)
    }

    @Test func closedIncarnationsStayClosedAfterASecondDiskIsLost() throws {
        let story = Story(try Bounds(quorums: quorums(3, 2, 2), candidacies: 1, crashes: 0, batches: 1, losses: 2))
        try story.elect(0, by: 2)
        try story.take("batch@0")
        story.flush(0)
        let (batch, proposal, forgotten) = try (story.last(": batch"), story.last(": propose"), story.last(": status"))
        try story.take("loss@0")
        try story.readmit(by: 1, 2)
        // Replica 2 votes late. Then replica 1 loses its disk and gets all the old datagrams.
        for message in [batch, proposal] { try story.give(message, to: 2) }
        story.flush(2)
        let late = try story.last(": status")
        try story.take("loss@1")
        for message in [proposal, forgotten, late] { try story.give(message, to: 1) }
        #expect(story.holds && !story.lastLine.contains("is decided:"), story.text)
    }
}
