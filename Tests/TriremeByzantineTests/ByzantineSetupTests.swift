// What a start refuses, and the members' keys.
import Foundation
import Testing
import TriremeByzantine
import TriremeByzantineCore
import TriremeEncryption
import TriremeStorage

@Suite struct ByzantineSetupTests {
    private static let mistakes: [(String, @Sendable (inout Configuration) -> Void)] = [
        ("setting durability ", { $0.durability = .memory }), ("setting partitions ", { $0.partitions = 2 }),
        ("setting compression ", { $0.compression = .on }), ("setting sessions.maximum ", { $0.sessions.maximum = 1 }),
        ("setting feeds.holdBytes ", { $0.feeds.holdBytes = 1 }), ("setting operable ", { $0.isOperable = true }),
        ("setting respPort of member 2 ", { $0.members[2].respPort = 6_379 }),
        ("setting encryption ", { $0.encryption = .off }),
        ("four or seven", { $0.members.removeLast() }),
        ("publicKey of member 1 is missing", { $0.members[1].publicKey = nil }),
        ("members 1 and 2 have the same", { $0.members[2].publicKey = $0.members[1].publicKey }),
        ("publicKey of member 1 is none", { $0.members[1].publicKey = String(repeating: "0", count: 128) }),
        ("keyFile is missing", { $0.keyFile = nil }),
        ("has the key of member 1", { $0.keyFile = $0.keyFile?.replacing("/0.key", with: "/1.key") }),
        ("needs 8 segments and 16 MiB", { $0.batchBytes = 8_192 }), ("group.port is 65500", { $0.group.port = 65_500 }),
    ]

    @Test func aStartNamesWhatItDoesNotOfferAndLeavesNothingBehind() async throws {
        let firms = try Firms()
        for (words, mistake) in Self.mistakes {
            let message = await refusal { try await firms.start(0, format: true, mistake) }
            #expect(message.contains(words))
        }
        #expect(!FileManager.default.fileExists(atPath: firms.folder + "/0"))
    }

    @Test(arguments: [false, true]) func anEmptyPathIsNamed(format: Bool) async throws {
        let firms = try Firms()
        var configuration = firms.configuration
        configuration.keyFile = firms.folder + "/0.key"
        let message = await refusal {
            try await ByzantineReplica(configuration, id: 0, dataDirectory: "", format: format, service: Accounts())
        }
        #expect(message.contains("the data directory is \"\"; a path is needed"))
        extendLifetime(firms)
    }

    @Test(.enabled(if: FileSystem.inMemory(beneath: "/dev/shm") != nil))
    func aDirectoryInMemoryIsToldOnlyOfOfferedSettings() async throws {
        let (firms, directory) = (try Firms(), "/dev/shm/trireme-firms-\(UUID().uuidString)")
        defer { try? FileManager.default.removeItem(atPath: directory) }
        var configuration = firms.configuration
        configuration.keyFile = firms.folder + "/0.key"
        let message = await refusal {
            try await ByzantineReplica(
                configuration, id: 0, dataDirectory: directory, format: true, service: Accounts())
        }
        #expect(message.contains("choose a directory on a disk; allowMemoryFileSystem"))
        extendLifetime(firms)
    }

    private struct Sharded: ShardedService {
        static func key(of command: Int) -> ShardKey { "" }
        mutating func execute(_ command: Int, in context: inout Context) -> Int { command }
    }

    @Test func neitherKindOfReplicaTakesTheOthersPart() async throws {
        let firms = try Firms()
        #expect(await refusal { try await firms.start(0, Sharded(), format: true) }.contains("is a ShardedService"))
        let message = await refusal {
            try await ServiceReplica(
                firms.configuration, id: 0, dataDirectory: firms.folder + "/0", format: true, service: Accounts())
        }
        #expect(message.contains("run a ByzantineReplica"))
    }

    @Test func onlyTwoMembersKnowTheSecretOfTheirLink() throws {
        let keys = (0..<3).map { _ in MemberKey() }
        func secret(_ one: Int, _ other: Int) throws -> Secret {
            try #require(keys[one].secret(with: keys[other].publicKey, purpose: [1]))
        }
        #expect(try secret(0, 1).isSame(as: secret(1, 0)))
        #expect(try !secret(0, 1).isSame(as: secret(2, 1)))
    }

    @Test func aKeyFileWorksAsAnEditorSavesIt() throws {
        let firms = try Firms()
        let url = URL(filePath: firms.folder + "/0.key")
        let text = try String(contentsOf: url, encoding: .utf8)
        try Data(("\u{FEFF}" + text.uppercased().replacing("\n", with: " \r\n")).utf8).write(to: url)
        #expect(try MemberKey(path: url.path).publicKey.description == firms.configuration.members[0].publicKey)
    }
}
