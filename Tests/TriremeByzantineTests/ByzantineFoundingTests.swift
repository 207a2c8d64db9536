// Real members that are formatted more than once.
import Foundation
import Testing
import TriremeByzantine
import TriremeByzantineCore
import TriremeEncryption

@Suite struct ByzantineFoundingTests {
    private typealias Member = ByzantineReplica<Accounts>

    @Test func formatRestartsAUsedDirectoryAndRepeatsAnInterruptedFirstStart() async throws {
        let firms: Firms = try Firms()
        for member in try await firms.format(0..<3) {
            #expect(member.status.isRecovering && member.status.description.contains("is not ready (it waits for"))
            member.stop()
        }
        #expect(await refusal { try await firms.start(1, joins: true) }.contains("formatted already"))
        for round in 1...2 {
            let members: [Member] = try await firms.format(0..<3) + [firms.start(3, format: round == 1)]
            defer { for member in members { member.stop() } }
            for member in members { #expect(try await member.submit(.book(1)) == round) }
        }
        #expect(!firms.hasLogged("lost"))
    }

    /// Member 0 leads a founding.
    @Test(arguments: [0, 2]) func aMemberThatIsFormattedAgainRecoversBeforeItVotes(id: Int) async throws {
        let firms: Firms = try Firms()
        var members: [Member] = try await firms.found()
        defer { for member in members { member.stop() } }
        try await members[id].submit(.book(5))
        members[id].stop()
        try firms.erase(id)
        members[id] = try await firms.start(id, format: true)
        #expect(try await members[id].submit(.book(1)) == 6)
        try await eventually { firms.hasLogged("the cluster exists already") && !members[id].status.isRecovering }
        #expect(members.allSatisfy { $0.status.liars.isEmpty })
    }

    @Test func threeMembersThatAreFormattedAgainWaitAndTheSurvivorKeepsItsData() async throws {
        let firms: Firms = try Firms()
        var members: [Member] = try await firms.found()
        defer { for member in members { member.stop() } }
        try await members[3].submit(.book(5))
        try await eventually { members[3].status.stableSlot > 0 }
        for member in members[..<3] { member.stop() }
        try firms.erase(0, 1, 2)
        members[..<3] = try await firms.format(0..<3)[...]
        try await eventually { firms.hasLogged("only member 3 has the cluster's data") }
        try await eventually { members.allSatisfy { $0.status.description.contains("allowStale at each survivor") } }
        #expect(members[3].status.description.contains("member 1 has an empty directory"))
        #expect(try await members[3].query(3, .local) == 5)
        #expect(try await members[3].backup(to: firms.folder + "/backup", allowStale: true) > 0)
    }

    @Test func aDirectoryOfAFormerHistoryIsRefusedKeepsItsDataAndMisleadsNobody() async throws {
        let firms: Firms = try Firms()
        var members: [Member] = try await firms.found()
        defer { for member in members { member.stop() } }
        try await members[3].submit(.book(5))
        // The command is then in this member's stored snapshot.
        for _ in 0..<5 { try await members[3].submit(.book(0)) }
        try await members[3].backup(to: firms.folder + "/backup")
        var events = members[3].events(after: nil).makeAsyncIterator()
        let position: FeedPosition? = try await events.next()?.position
        for member in members { member.stop() }
        try firms.erase(0, 1, 2)
        try firms.move("3", to: "former")

        members = try await firms.found()
        try await members[1].submit(.book(7))
        events = members[1].events(after: position).makeAsyncIterator()
        #expect(await refusal { try await events.next() }.contains("founded again"))
        try await eventually { members[1].status.stableSlot > 0 }
        try await members[1].backup(to: firms.folder + "/later", allowStale: true)
        let backups = try ["/backup", "/later"].map {
            try ByzantineBackup(path: firms.folder + $0, of: firms.configuration)
        }
        #expect(backups[1].isNewer(than: backups[0]) && !backups[0].isNewer(than: backups[1]))
        members[3].stop()
        try firms.move("3", to: "present")
        try firms.move("former", to: "3")
        members[3] = try await firms.start(3, format: true)
        try await eventually { members[3].status.description.contains("the others have another history") }
        try await eventually { firms.hasLogged("member 3 has another history") }
        #expect(try await [members[3].query(3, .local), members[3].query(1, .local)] == [5, 0])
        #expect(try await members[0].query(3) == 0)

        // An empty member hears the false history first.
        for member in members[..<3] { member.stop() }
        try firms.erase(0)
        members[0] = try await firms.start(0, joins: true)
        try await eventually { members[0].status.description.contains("waits for members 1, 2,") }
        members[0].stop()
        members[0] = try await firms.start(0, joins: true)
        for id in 1...2 { members[id] = try await firms.start(id) }
        try await eventually { members[1].status.description.contains("member 0 recovers") }
        members[3].stop()
        try firms.erase(3)
        try firms.move("present", to: "3")
        members[3] = try await firms.start(3)
        #expect(try await members[0].query(1) == 7)
    }

    @Test func aSignatureOfAFormerHistoryDoesNotCount() async throws {
        let firms: Firms = try Firms()
        var heads: [MemberCoding.Head] = []
        for round in 0..<2 {
            let (members, path): ([Member], String) = (try await firms.found(), "\(firms.folder)/backup\(round)")
            try await eventually { members[0].status.stableSlot > 0 }
            try await members[0].backup(to: path, allowStale: true)
            for member in members { member.stop() }
            try firms.erase(0, 1, 2, 3)
            let bytes: [UInt8] = Array(try Data(contentsOf: URL(filePath: path)))
            let start = try #require(bytes.firstRange(of: Array("trireme-byzantine-snapshot/1".utf8))).lowerBound
            heads.append(try #require(MemberCoding.split(snapshot: Array(bytes[start...]))).head)
        }
        let keys: ClusterKeys = ClusterKeys(
            try firms.configuration.members.map { try #require(MemberPublicKey($0.publicKey ?? "")) }, own: nil)
        #expect(heads.map { heads[0].stable.isValid(Signer(keys, $0.terms)) } == [true, false])
    }
}
