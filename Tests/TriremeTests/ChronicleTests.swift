// What a replica's log says of changes between two reports, and reports as counters.
import Testing
import TriremeAdmin
import TriremeCore
import TriremeReports
import TriremeRuntime

private let second: UInt64 = 1_000_000_000

/// Three replicas; this one is 0, and all is well.
private func wellReport() -> ReplicaReport {
    var report = ReplicaReport(members: 3)
    report.readiness = .ready
    report.sequencer = 1
    report.round = 4
    report.members[0].silentNanoseconds = 0
    for member in 1..<3 { report.members[member].silentNanoseconds = 1_000_000 }
    return report
}

@Suite struct ChronicleTests {
    private var chronicle = Chronicle(members: 3)
    private var now: UInt64 = 100 * second

    /// The lines that a report brings, some time after the one before.
    private mutating func lines(_ report: ReplicaReport, after seconds: Double = 0.01) -> [LogLine] {
        now += UInt64(seconds * 1e9)
        chronicle.take(report, now: now)
        var lines: [LogLine] = []
        while let line = chronicle.next() { lines.append(line) }
        return lines
    }

    @Test mutating func nothingIsSaidWhileNothingChanges() {
        #expect(lines(wellReport()).map(\.text) == ["sequencer: replica 1 orders from now on, in round 4"])
        for _ in 0..<1_000 { #expect(lines(wellReport()).isEmpty) }
    }

    @Test mutating func anOverloadIsToldWhenItBeginsAndEnds() {
        _ = lines(wellReport())
        var report: ReplicaReport = wellReport()
        report.isOverloaded = true
        let told: [LogLine] = lines(report) + lines(report) + lines(wellReport())
        #expect(told.map { $0.text.prefix(14) } == ["overload: clie", "overload: over"])
    }

    @Test func theStatusInJSONHasTheCountersOfSlowModes() {
        var report: ReplicaReport = wellReport()
        (report.isOverloaded, report.slowModes) = (true, 1)
        (report.awaitedMembers, report.faultyLinks) = (MemberSet([1]), MemberSet([2]))
        let json = ReportText.json(report)
        let found = ["isOverloaded", "slowModes", "awaitedMembers", "faultyLinks"].map { name in
            json.first { $0.name == name }?.value
        }
        #expect(found == [.bool(true), .unsigned(1), .unsigned(2), .unsigned(4)])
    }

    @Test func aFormerSequencerDoesNotFollowItself() {
        var report: ReplicaReport = wellReport()
        report.sequencer = 0
        #expect(ReportText.headline("replica 0", report) == "replica 0 is ready: it follows no sequencer")
    }

    @Test mutating func writesThatWaitOnAndOffForOneCatchUpAreToldOnce() {
        _ = lines(wellReport())
        var report: ReplicaReport = wellReport()
        report.awaitedMembers = MemberSet([2])
        var told: [LogLine] = []
        for _ in 0..<4 { told += lines(report) + lines(report, after: 1) + lines(wellReport(), after: 2) }
        #expect(told.map { $0.text.prefix(27) } == ["catch-up: writes are slowed"])
        #expect(lines(wellReport(), after: 4).map(\.text) == ["catch-up: writes no longer wait for replica 2"])
    }

    @Test mutating func aWrongClockIsToldOnceItLastsAndWhenItIsRight() {
        _ = lines(wellReport())
        var report = wellReport()
        report.members[2].clockOffsetNanoseconds = -8 * 3_600 * Int64(second)
        #expect(lines(report).isEmpty)
        #expect(lines(report, after: 1).map(\.text).joined().contains("replica 2 is 8.0 h behind the members' median"))
        #expect(lines(report, after: 100).isEmpty)
        report.members[2].clockOffsetNanoseconds = 5_000
        #expect(lines(report).map(\.text) == ["clock: the clock of replica 2 agrees with the others again"])
    }

    @Test mutating func aDifferenceIsToldAtOnceWithItsSlots() {
        _ = lines(wellReport())
        var report = wellReport()
        report.members[0].state = Comparison(lastEqualSlot: 20, firstUnequalSlot: 31)
        let told = lines(report)
        #expect(told.count == 1 && told[0].isWarning)
        #expect(told[0].text.contains("from the majority's (last equal after slot 20, first unequal after slot 31)"))
    }

    @Test mutating func anElectionThatLastsNamesItsObstacle() {
        _ = lines(wellReport())
        var report = wellReport()
        (report.sequencer, report.readiness, report.obstacle) = (nil, .noSequencer, .ownDisk)
        #expect(lines(report).isEmpty)
        #expect(
            lines(report, after: 1) == [
                .warning("election: no member is the sequencer at present: the election waits for this replica's disk")
            ])
        #expect(lines(report, after: 1).isEmpty)
        // Clients are refused by now, for the same cause.
        (report.readiness, report.obstacle) = (.undecided, .promises)
        #expect(lines(report, after: 1) == [.warning("election: \(report.reason)")])
        #expect(report.reason.text.hasSuffix("the other members' disks, or for the network"))
    }
    @Test mutating func aOneWayLinkAndASlowMemberAreNamedOnceTheyLast() {
        _ = lines(wellReport())
        var report = wellReport()
        (report.members[1].isDeaf, report.members[2].isSlow) = (true, true)
        #expect(lines(report).isEmpty)
        #expect(
            lines(report, after: 3).map(\.text) == [
                "network: replica 1 is heard here, but does not hear this replica; check the link from here to it",
                "member: replica 2 is slow; check its CPUs and its disk, and the network between the two",
            ])
        #expect(
            lines(wellReport()).map(\.text) == [
                "network: replica 1 hears this replica again", "member: replica 2 keeps up again",
            ])
    }

    // A start finds the level as it was left, which is no news.
    @Test mutating func aNewLevelIsSaidOnce() {
        var report = wellReport()
        report.versions = Versions(level: 2, machine: 1)
        #expect(lines(report).map(\.text) == ["sequencer: replica 1 orders from now on, in round 4"])
        report.versions.machine = 3
        #expect(
            lines(report).map(\.text) == [
                "level: the cluster has level 2, version 3 of the state machine from now on; releases that lack it do not start here any more"
            ])
        #expect(lines(report).isEmpty)
    }

    @Test(arguments: [
        (ElectionCause.silence, "was silent"), (.handOver, "let go"), (.stuck, "nothing was decided any more"),
    ])
    mutating func anElectionHasItsReason(_ cause: ElectionCause, _ words: String) throws {
        _ = lines(wellReport())
        var report = wellReport()
        report.sequencer = 0
        report.electionCause = cause
        let line = try #require(lines(report).first)
        #expect(line.text.hasPrefix("sequencer: this replica orders") && line.text.contains("replica 1"))
        #expect(line.text.contains(words) && !line.isWarning)
    }

    @Test mutating func aMemberIsLostAndReturnsOnce() {
        _ = lines(wellReport())
        var report = wellReport()
        report.members[2].silentNanoseconds = 600_000_000
        #expect(
            lines(report) == [
                .warning(
                    "member: replica 2 has fallen silent: its process, its state machine or the network has stopped, and its own log says which"
                )
            ])
        report.members[2].silentNanoseconds += 10_000_000
        #expect(lines(report).isEmpty)
        #expect(lines(wellReport(), after: 3).map(\.text) == ["member: replica 2 is heard again, after 3.6 s"])
    }

    @Test mutating func whoeverWasNeverHeardHasThreeSeconds() {
        var report = wellReport()
        report.members[2].silentNanoseconds = .max
        #expect(lines(report).count == 1, "only the sequencer")
        #expect(lines(report, after: 2.9).isEmpty)
        #expect(
            lines(report, after: 0.2).map(\.text) == ["member: replica 2 has not been heard since this one started"])
    }

    @Test mutating func aQuorumIsLostAndBack() {
        _ = lines(wellReport())
        var report = wellReport()
        report.readiness = .noQuorum
        #expect(lines(report).isEmpty, "it may be a pause")
        let lost = lines(report, after: 0.6)
        #expect(lost.count == 1 && lost[0].isWarning && lost[0].text.contains("quorum: lost"))
        #expect(lines(wellReport(), after: 2).map(\.text) == ["quorum: enough replicas are heard again, after 2.6 s"])
    }

    @Test mutating func catchingUpHasItsProgressAndItsEnd() {
        _ = lines(wellReport())
        var report = wellReport()
        report.readiness = .needsSnapshot
        (report.progressBytes, report.progressTotalBytes) = (0, 200 << 20)
        _ = lines(report)
        #expect(lines(report, after: 1).map(\.text) == ["catching up: 0 % of a snapshot of 200 MiB"])
        report.readiness = .noQuorum
        #expect(lines(report, after: 0).isEmpty, "it is not done")
        report.readiness = .needsSnapshot
        report.progressBytes = 50 << 20
        #expect(lines(report, after: 5).isEmpty)
        #expect(lines(report, after: 5).map(\.text) == ["catching up: 25 % of a snapshot of 200 MiB"])
        report = wellReport()
        report.executedSlot = 77
        #expect(lines(report).map(\.text) == ["catching up: done after 11 s, at slot 77"])
    }

    @Test mutating func aDiskThatStandsStillIsNamed() {
        _ = lines(wellReport())
        var report = wellReport()
        report.members[0].diskNanoseconds = 2 * second
        #expect(lines(report) == [.warning("disk: the disk of this replica has written nothing for 2.0 s")])
        #expect(
            lines(wellReport(), after: 1).map(\.text) == ["disk: the disk of this replica writes again, after 3.0 s"])
    }

    @Test mutating func whatChangesTimeAndAgainDoesNotFillTheLog() throws {
        _ = lines(wellReport())
        var silent = wellReport()
        silent.members[2].silentNanoseconds = 600_000_000
        var said = 0
        for _ in 0..<500 { said += lines(silent).count + lines(wellReport()).count }
        #expect(said == 10)
        let line = try #require(lines(silent, after: 61).first)
        #expect(line.text.hasSuffix("(495 lines like this one were left out before it)"))
    }

    @Test(arguments: [3, 9]) mutating func theLastLineOnAQuorumIsTrue(losses: Int) {
        var lost: ReplicaReport = wellReport()
        lost.readiness = .noQuorum
        var told: [LogLine] = []
        for _ in 0..<losses { told += lines(lost) + lines(lost, after: 1) + lines(wellReport()) }
        #expect(told.last?.text.hasPrefix("quorum: enough") == true)
        for _ in 0..<60 { told += lines(lost, after: 1) }
        #expect(told.last?.text.hasPrefix("quorum: lost") == true)
        #expect(lines(wellReport()).map { $0.text.prefix(14) } == ["quorum: enough"])
    }

    @Test mutating func noWaitingLineNamesASequencerThatHasFailed() {
        var report: ReplicaReport = wellReport()
        for change in 0..<6 {
            report.sequencer = change % 3
            _ = lines(report)
        }
        (report.sequencer, report.readiness) = (nil, .noSequencer)
        let told: [LogLine] = lines(report) + lines(report, after: 1) + lines(report, after: 90)
        #expect(told.map { $0.text.prefix(9) } == ["election:"])
    }

    @Test mutating func aPassingSuspicionDoesNotAnnounceTheSequencerAgain() {
        _ = lines(wellReport())
        var report: ReplicaReport = wellReport()
        report.sequencer = nil
        #expect(lines(report) + lines(wellReport()) == [])
        // A warning gets its end, also if a catch-up comes in between.
        report.readiness = .noSequencer
        #expect((lines(report) + lines(report, after: 1)).count == 1)
        report.readiness = .behind
        #expect((lines(report) + lines(wellReport())).map { $0.text.prefix(10) } == ["sequencer:"])
    }
}

@Suite struct ReplicaReportTests {
    @Test func aReportSurvivesThePageOfCounters() throws {
        var report = wellReport()
        report.readiness = .needsSnapshot
        (report.progressBytes, report.progressTotalBytes) = (5, 9)
        report.members[1].slotsBehind = 12
        report.members[1].diskNanoseconds = 13
        (report.members[1].link.lossPerMillion, report.members[1].link.roundTripNanoseconds) = (14, 15)
        (report.members[1].link.windowBytes, report.members[1].link.isMulticastLossy) = (16, true)
        report.members[2].isLinkSlow = true
        report.members[2].isByUnicast = true
        report.members[2].silentNanoseconds = .max
        report.members[1].knows = Versions(level: 2, machine: 5)
        var values: [UInt64] = []
        report.forEachValue { values.append($0) }
        let names = ReplicaReport.names(members: 3)
        #expect(names.count == values.count && names.allSatisfy(ReplicaReport.holds))
        let counters = Array(zip(names, values)) + [("ballotRound", 4)]
        #expect(ReplicaReport(counters, isLive: true) == report)
        #expect(ReplicaReport(counters, isLive: false)?.readiness == .ended)
    }

    @Test func aPageOfAnEarlierVersionHasNone() {
        #expect(ReplicaReport([("commitIndex", 7), ("isSequencer", 1)], isLive: true) == nil)
        #expect(!ReplicaReport.holds("membersByUnicast"))
    }

    @Test func slotsAloneAreNoChange() {
        var report = wellReport()
        report.commitIndex += 1
        report.members[1].slotsBehind = 5
        #expect(!report.differs(from: wellReport()))
        report.members[1].isByUnicast = true
        #expect(report.differs(from: wellReport()))
    }
}
