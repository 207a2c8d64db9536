// Changes of members are checked, can be repeated, and end for certain.
import Testing
import Trireme
import TriremeControl
import TriremeCore
import TriremeRuntime

@Suite(.serialized) struct MemberChangeTests {
    /// Member `id` is at 10.0.0.(`id` + 1), and this replica is member 0.
    private func plan(
        _ change: SeatChange, down: [Int] = [], force: Bool = false, _ edit: (inout ReplicaReport) -> Void = { _ in }
    ) -> String {
        var report = ReplicaReport(members: 3)
        for id in 0..<3 {
            report.members[id].address = IPAddress(v4: 0x0A00_0001).advanced(by: id)
            report.members[id].isVoting = !down.contains(id)
            report.members[id].silentNanoseconds = down.contains(id) ? .max : 1
        }
        edit(&report)
        do {
            return try MemberChangePlan(change, report, quorums: Quorums.standard(members: 3), force: force).verdict
                .rawValue
        } catch {
            return "\(error)"
        }
    }
    private let two = ReplicaID(2)
    private let spare: IPAddress = 0x0A00_0009

    @Test func slipsAreRefused() {
        #expect(plan(SeatChange(two)).contains("is healthy"))
        #expect(plan(SeatChange(two), force: true) == "goes")
        #expect(plan(SeatChange(two), down: [2]) == "goes")
        #expect(plan(SeatChange(two, address: spare)) == "asks")
        for reason in [\ReplicaReport.Member.isLagging, \.isLinkSlow] {
            let verdict = plan(SeatChange(two, address: spare)) {
                $0.members[2].isVoting = false
                $0.members[2][keyPath: reason] = true
            }
            #expect(verdict == "asks")
        }
        for keepsData in [false, true] {
            #expect(plan(SeatChange(two, address: spare, keepsData: keepsData), down: [1]).contains("not a quorum"))
        }
        for address: IPAddress in [.loopback(v6: true), 0xEF4D_0101, 0x7F00_0001, 0xFFFF_FFFF, 0x0A00_0002] {
            #expect(plan(SeatChange(two, address: address), down: [2]).contains("cannot be the address"))
        }
    }

    @Test func aRepetitionHolds() {
        func replaced(_ report: inout ReplicaReport) {
            report.members[2].seat = Seat(since: Generation(epoch: 2, counter: 0), address: spare)
            report.members[2].address = spare
        }
        #expect(plan(SeatChange(two, address: spare), replaced) == "holds")
        #expect(plan(SeatChange(two, address: spare, keepsData: true), down: [1, 2], replaced) == "holds")
        func catchingUp(isSeated: Bool) -> (inout ReplicaReport) -> Void {
            { ($0.members[2].isVoting, $0.members[2].isNewcomer, $0.members[2].isSeated) = (false, true, isSeated) }
        }
        #expect(plan(SeatChange(two), catchingUp(isSeated: true)) == "holds")
        #expect(plan(SeatChange(two), catchingUp(isSeated: false)) == "goes")
        #expect(plan(SeatChange(two, address: 0x0A00_0003), catchingUp(isSeated: false)).contains("for good"))
        // The new machine has run, and is lost, too.
        #expect(plan(SeatChange(two, address: spare), down: [2], replaced) == "goes")
    }

    @Test(.timeLimit(.minutes(5))) func aChangeEndsAsDoneOrWithdrawn() async throws {
        let cluster = TestCluster()
        for id in 0..<3 { try await cluster.start(id, format: true) }
        let replica = cluster.replicas[0]!
        while try await !replica.isOkToStop(2) || replica.status.level < 4 {}
        cluster.stop(2)
        #expect(try await !replica.isOkToStop(1))
        let mistyped = Task { () async -> TriremeError.Code? in
            do throws(TriremeError) { try await replica.replace(1, force: true) } catch { return error.code }
            return nil
        }
        try await Task.sleep(for: .seconds(1))
        mistyped.cancel()
        #expect([.unavailable, .stopped].contains(await mistyped.value))
        try await cluster.start(2)
        while try await !replica.isOkToStop(1) {}
        try await eventually { replica.members[1].isVoting }
        #expect(cluster.replicas[1]!.failure == nil)

        cluster.stop(2)
        while try await !replica.isOkToStop(2) {}
        try await replica.replace(2)
        // It needs no quorum to say that this holds.
        cluster.stop(1)
        try await replica.replace(2)
    }
}
