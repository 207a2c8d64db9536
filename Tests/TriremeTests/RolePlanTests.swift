// Changes of members, roles and quorums are checked first, and the configuration in force describes their result.
import Testing
import Trireme
import TriremeControl
import TriremeCore
import TriremeReports
import TriremeRuntime

/// A report of member 0 that takes changes as a cluster would. Member `id` is at 10.0.0.(`id` + 1).
private struct Members {
    var configuration: Configuration
    var report: ReplicaReport
    private let founding: Quorums

    init(_ count: Int, quorums: Configuration.QuorumSystem? = nil) throws {
        configuration = Configuration(
            clusterID: .random(), members: (0..<count).map { .init(id: $0, address: "10.0.0.\($0 + 1)") },
            interface: "eth0", quorums: quorums)
        configuration.allowSingleCopy = count < 3
        founding = try configuration.validatedQuorums()
        report = ReplicaReport(members: count)
        try show()
    }
    static func address(_ id: Int) -> IPAddress { IPAddress(v4: 0x0A00_0001).advanced(by: id) }

    private mutating func show() throws {
        report.quorums = try report.shape.checkedQuorums(founding: founding)
        while report.members.count < report.shape.members.width { report.members.append(ReplicaReport.Member()) }
        for id in report.members.indices {
            let (member, role) = (ReplicaID(id), report.shape.role(of: ReplicaID(id)))
            let promoted: SeatRole = report.shape.stateless.contains(member) ? .witness : .voter
            report.members[id].role = role
            report.members[id].seat.address = Self.address(id)
            report.members[id].nextRole =
                report.shape.leaving.contains(member)
                ? .vacant : report.shape.joining.contains(member) ? promoted : role
            report.members[id].address = Self.address(id)
            report.members[id].isVoting = report.shape.acceptors.contains(member)
            report.members[id].silentNanoseconds = role == .vacant ? .max : 1
        }
    }
    mutating func stop(_ ids: Int...) {
        for id in ids { (report.members[id].isVoting, report.members[id].silentNanoseconds) = (false, .max) }
    }

    func plan(_ request: ChangeRequest, force: Bool = false) throws -> MemberChangePlan {
        try RolePlanner(report, quorums: #require(report.quorums), configuration, force: force).plan(request)
    }
    /// The verdict and the sentence, or the refusal.
    func answer(_ request: ChangeRequest, force: Bool = false) -> String {
        do {
            let plan = try plan(request, force: force)
            return "\(plan.verdict.rawValue): \(plan.sentence)"
        } catch {
            return "refused: \(error)"
        }
    }
    /// Takes one step for each request.
    mutating func take(_ requests: ChangeRequest..., force: Bool = false) throws {
        for request in requests {
            guard case .shape(let change) = try plan(request, force: force).change else {
                Issue.record("\(request) holds already")
                return
            }
            try take(step: change)
            if report.shape.leaving.contains(change.member) {
                try take(step: .assign(.vacant, to: change.member, in: report.shape))
            }
        }
    }
    private mutating func take(step: ShapeChange) throws {
        report.shape = try step.applied(to: report.shape, quorums: #require(report.quorums))
        report.epoch += 1
        report.newestEpoch = report.epoch
        try show()
    }
}

extension ChangeRequest {
    fileprivate static func add(_ id: Int, _ role: MemberRole = .voter) -> Self {
        .add(address: Members.address(id), role: role, id: nil)
    }
    fileprivate static func remove(_ id: Int) -> Self { .assign(nil, to: id, quorums: nil) }
    fileprivate static func role(_ id: Int, _ role: MemberRole) -> Self { .assign(role, to: id, quorums: nil) }
    fileprivate static func sizes(_ phase1: Int, _ classic: Int, _ fast: Int) -> Self {
        .quorums(.init(phase1: phase1, classic: classic, fast: fast))
    }
}

@Suite struct RolePlanTests {
    @Test func growingAndShrinkingNeedNoForce() throws {
        var members = try Members(1)
        for id in 1..<5 { try members.take(.add(id), .role(id, .voter)) }
        try members.take(.remove(1), .remove(2))
        #expect(members.report.ids == [0, 3, 4])
        #expect(try members.plan(.add(9)).member == 1)
        members.stop(4)
        #expect(members.answer(.remove(4)).hasPrefix("goes"))
    }

    @Test func survivingLessNeedsForce() throws {
        var five = try Members(5)
        #expect(five.answer(.sizes(4, 2, 4)).contains("survives 2 failures now, and would survive 1 failure"))
        #expect(five.answer(.sizes(4, 2, 4), force: true).hasSuffix("Any one replica may fail, and the others go on."))
        #expect(five.answer(.remove(1)).hasPrefix("asks"))
        five.stop(4)
        #expect(five.answer(.remove(1)).contains("would survive no failure"))
        five.stop(3)
        #expect(five.answer(.remove(1)).contains("that would vote (0, 2) are not a quorum"))
        five.stop(2)
        #expect(five.answer(.add(5)).contains("that vote (0, 1) are not a quorum"))

        var three = try Members(3)
        #expect(three.answer(.role(2, .learner)).contains("would survive no failure"))
        try three.take(.remove(2), force: true)
        #expect(three.answer(.remove(1)).contains("only copy"))
    }

    @Test func aMemberThatIsJoiningDoesNotMakeUpForOneThatLeaves() throws {
        var members = try Members(3)
        try members.take(.add(3))
        #expect(members.answer(.remove(1)).contains("would survive no failure"))
        try members.take(.role(3, .voter))
        #expect(members.answer(.remove(1)).hasPrefix("asks"))
    }

    @Test func onlyTheUsualLoopbackAddressIsSharedWithoutANumber() throws {
        var members = try Members(3)
        for id in 0..<3 { members.report.members[id].address = IPAddress(v4: 0x7F00_0001).advanced(by: id) }
        #expect(members.answer(.add(address: 0x7F00_0002, role: .voter, id: nil)).contains("1 is at 127.0.0.2 already"))
        #expect(members.answer(.add(address: 0x7F00_0002, role: .learner, id: nil)).hasPrefix("refused"))
        #expect(try members.plan(.add(address: 0x7F00_0002, role: .learner, id: 3)).member == 3)
        #expect(try members.plan(.add(address: 0x7F00_0001, role: .voter, id: nil)).member == 3)
    }

    @Test func aHealthyLearnerIsNotReplacedInPlace() throws {
        var members = try Members(3)
        try members.take(.add(3, .learner))
        members.report.members[3].isSeated = true
        #expect(members.answer(.seat(SeatChange(ReplicaID(3)))).hasPrefix("refused"))
    }

    @Test func aNewMachineTakesNoDeviceOfARemovedOne() throws {
        var members = try Members(5)
        members.configuration.members[1].logDevice = "/dev/nvme0n1"
        try members.take(.remove(1), .add(1))
        members.report.members[1].awaitsSuccessor = true
        #expect(try #require(members.configuration.inForce(members.report).member(1)).logDevice == nil)
    }

    @Test func aMemberThatHasMovedKeepsTheNameThatItGives() throws {
        var members = try Members(3)
        members.configuration.members[1].address = "db1.example"
        func address(told name: String?) -> String? {
            members.configuration.inForce(members.report, hostName: { _ in name }).member(1)?.address
        }
        #expect(address(told: "db1.example") == "db1.example" && address(told: nil) == "10.0.0.2")
    }

    @Test func witnessesAloneSurviveNothing() throws {
        #expect(try Members(2).answer(.add(2, .witness)).hasSuffix("Any one replica may fail, and the others go on."))
        var members = try Members(1)
        try members.take(.add(1, .witness), .role(1, .witness))
        #expect(members.answer(.add(2, .witness)).hasSuffix("No further replica may fail."))
        #expect(members.answer(.remove(0), force: true).contains("last voter"))
        #expect(members.answer(.role(1, .voter), force: true).contains("has no state"))
    }

    @Test func repetitionsHold() throws {
        var members = try Members(3)
        try members.take(.add(3, .learner), .sizes(3, 2, 3), force: true)
        for request in [.add(3, .learner), .role(3, .learner), ChangeRequest.sizes(3, 2, 3)] {
            #expect(members.answer(request, force: true).hasPrefix("holds"))
        }
        try members.take(.remove(3))
        #expect(members.answer(.remove(3)).hasPrefix("holds"))
        #expect(try Members(3).answer(.sizes(2, 2, 3)).hasPrefix("holds"))
    }

    @Test func forceDoesNotAllowTheImpossible() throws {
        var members = try Members(3)
        func refuses(_ request: ChangeRequest, _ reason: String) -> Bool {
            let answer = members.answer(request, force: true)
            return answer.hasPrefix("refused") && answer.contains(reason)
        }
        #expect(
            refuses(.remove(7), "not a member") && refuses(.remove(15), "0 to 14") && refuses(.remove(-1), "0 to 14"))
        #expect(refuses(.add(address: Members.address(8), role: .voter, id: 1), "exists already"))
        #expect(refuses(.add(1, .learner), "at 10.0.0.2 already"))
        #expect(refuses(.sizes(1, 2, 3), "do not meet") && refuses(.role(1, .witness), "has a state"))
        try members.take(.add(3))
        #expect(refuses(.sizes(3, 2, 3), "member 3 is joining"))
        members.report.members[3].slotsBehind = 100_000
        #expect(refuses(.role(3, .voter), "has not caught up"))

        members = try Members(4, quorums: .grid(rows: 2, columns: 2))
        #expect(refuses(.remove(3), "not majorities") && refuses(.add(4), "not majorities"))
        members = try Members(4)
        members.configuration.announcedMembers = 2
        #expect(refuses(.add(4), "announcedMembers is 2"))
        members.configuration.durability = .memory
        #expect(refuses(.add(4, .witness), "needs a disk"))
    }

    @Test func rulesNameMembersByID() throws {
        var members = try Members(5)
        try members.take(.remove(1))
        #expect(
            members.answer(.quorums(.groups([[0, 1], [3, 4]], ofEach: 1))).contains("the members are 0, 2, 3, 4"))
        try members.take(.quorums(.groups([[0, 4], [2, 3]], ofEach: 1)), force: true)
        let quorums = try #require(members.report.quorums)
        #expect(quorums.isPhase1(MemberSet([0, 4])) && !quorums.isPhase1(MemberSet([0, 2])))

        let file = members.configuration.inForce(members.report)
        #expect(file.members.map(\.id) == [0, 2, 3, 4] && file.founded?.members == 5 && file.epoch == 4)
        #expect(try file.listedQuorums.checked(among: file.acceptors).quorums == quorums)
        #expect(try file.validatedQuorums() == members.configuration.validatedQuorums())
    }

    @Test func theConfigurationInForceTrustsNoForeignAdminAddress() throws {
        var members = try Members(3)
        #expect(members.configuration.inForce(members.report) == members.configuration)
        try members.take(.add(3, .witness))
        let file = members.configuration.inForce(
            members.report, adminAddress: { HostPort(address: Members.address($0 | 1), port: 1) })
        #expect(file.members.map(\.adminAddress) == [nil, "10.0.0.2:1", nil, "10.0.0.4:1"])
        #expect(file.member(3)?.role == .witness)
    }

    @Test func theFileTakesAMembersWordUnlessItIsInvalid() throws {
        var (file, told) = (try Members(3).configuration, Introduction())
        (told.respPort, told.site) = (7_000, "east")
        file.take(told, of: 1)
        told.site = "follow"
        file.take(told, of: 2)
        #expect(file.members.map(\.respPort) == [nil, 7_000, nil] && file.members.map(\.site) == [nil, "east", nil])
    }

    @Test func aNewMemberIsNotMissedAtOnce() throws {
        var members = try Members(3)
        var (chronicle, warnings) = (Chronicle(members: 3), [Int]())
        for second in 100..<110 {
            if second == 105 {
                try members.take(.add(3))
                members.stop(3)
            }
            chronicle.take(members.report, now: UInt64(second) * 1_000_000_000)
            while let line = chronicle.next() { if line.text.contains("not been heard") { warnings.append(second) } }
        }
        #expect(warnings == [108])
    }

    @Test func theLogTellsOfRolesAndMissesNoVacantNumber() throws {
        var members = try Members(3)
        var (chronicle, lines, now) = (Chronicle(members: 3), [String](), UInt64(0))
        for request in [nil, .add(3), .role(3, .voter), ChangeRequest.remove(1), nil] {
            if let request { try members.take(request) }
            now += 10_000_000_000
            chronicle.take(members.report, now: now)
            while let line = chronicle.next() { lines.append(line.text) }
        }
        #expect(
            lines == [
                "members: member 3 was added, and becomes a voter once it has caught up",
                "members: member 3 was promoted to voter",
                "members: the quorums are (3, 2, 3) of the members {0, 1, 2, 3} from now on",
                "members: member 1 was removed",
                "members: the quorums are (2, 2, 3) of the members {0, 2, 3} from now on",
            ])
    }

    @Test func anOutvotedMemberIsNotHealthy() throws {
        var members = try Members(3)
        try members.take(.add(3))
        for id in [1, 3] { members.report.members[id].isOutvoted = true }
        #expect(members.answer(.role(3, .voter), force: true).contains("member 3 cannot vote"))
        #expect(members.answer(.remove(2)).contains("Member 1 does not count, since it has a state that differs"))
        #expect(members.answer(.remove(1)).hasPrefix("asks"))
    }
}
