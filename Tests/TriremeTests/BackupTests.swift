// A cluster's state in a file, and new clusters that begin with it.
import Foundation
import Testing
import Trireme

@Suite(.serialized) struct BackupTests {
    private func command(_ account: UInt64, _ amount: Int64) -> [UInt8] {
        withUnsafeBytes(of: (account.littleEndian, amount.littleEndian)) { Array($0) }
    }
    private func balance(_ account: UInt64, at replica: Replica) async throws -> Int64 {
        let reply = try await replica.submit(command(account, 0))
        return reply.withUnsafeBytes { Int64(littleEndian: $0.loadUnaligned(as: Int64.self)) }
    }
    private func refusal(_ body: () async throws -> Void) async -> String {
        do {
            try await body()
            return ""
        } catch {
            return "\(error)"
        }
    }

    /// The identity that a refusal proposes for clusters which begin with a backup.
    private func belonging(to file: String, _ old: Configuration) async throws -> ClusterID {
        var other = old
        other.clusterID = .random()
        let refusal = await refusal {
            try await Replica.restore(other, id: 0, dataDirectory: file + "-nowhere", from: file)
        }
        #expect(refusal.contains("does not belong to"))
        return try #require(refusal.firstMatch(of: /"([0-9a-f]{32})"/).flatMap { ClusterID(String($0.1)) })
    }

    /// One member becomes three, which begin with its state, and keep it over a restart.
    @Test func aNewClusterBeginsWithABackup() async throws {
        let old = TestCluster(members: 1)
        try await old.start(0, format: true)
        let replica = try #require(old.replicas[0])
        for account in 1...20 { _ = try await replica.submit(command(UInt64(account), 5)) }
        let file = old.directory + "/backup"
        try await replica.backup(to: file)
        // This comes too late for it.
        _ = try await replica.submit(command(7, 100))
        #expect(await refusal { try await replica.backup(to: file) }.contains("exists"))

        let new = TestCluster(members: 3, clusterID: try await belonging(to: file, old.configuration))
        try FileManager.default.createDirectory(atPath: new.directory, withIntermediateDirectories: true)
        #expect(
            await refusal {
                try await Replica.restore(old.configuration, id: 0, dataDirectory: new.directory + "/0", from: file)
            }.contains("clusterID"))
        #expect(await refusal { try await new.start(1, format: false) }.contains("begins with a backup"))
        // With format it waits to join, and never founds that cluster empty.
        try await new.start(1, format: true)
        #expect(new.replicas[1]?.host.board.report.readiness == .joining)
        new.stop(1)
        try FileManager.default.removeItem(atPath: new.directory + "/1")
        for id in 0..<3 {
            try await Replica.restore(new.configuration, id: id, dataDirectory: "\(new.directory)/\(id)", from: file)
        }
        #expect(
            await refusal {
                try await Replica.restore(new.configuration, id: 0, dataDirectory: new.directory + "/0", from: file)
            }.contains("formatted already"))
        for id in 0..<3 { try await new.start(id) }
        #expect(try await balance(7, at: new.replicas[2]!) == 5)
        _ = try await new.replicas[0]!.submit(command(7, 1))
        // All have it, so that all go on from the same place.
        for id in 1..<3 { #expect(try await balance(7, at: new.replicas[id]!) == 6) }
        for id in 0..<3 { new.stop(id) }
        for id in 0..<3 { try await new.start(id) }
        #expect(try await balance(7, at: new.replicas[1]!) == 6)
        #expect(try await balance(20, at: new.replicas[1]!) == 5)
    }

    @Test func aBackupIsEncryptedWithAKeyFile() async throws {
        let old = TestCluster(members: 1)
        try await old.start(0, format: true)
        _ = try await old.replicas[0]!.submit(command(1, 5))
        let (file, key) = (old.directory + "/backup", old.directory + "/key")
        try String(repeating: "a", count: 64).write(toFile: key, atomically: false, encoding: .utf8)
        chmod(key, 0o600)
        let written = try await old.replicas[0]!.backup(to: file, keyFile: key)
        #expect(await refusal { _ = try await Replica.verifyBackup(at: file) }.hasSuffix("its key file with keyFile:"))
        let new = TestCluster(members: 1, clusterID: written.newClusterID)
        try await Replica.restore(
            new.configuration, id: 0, dataDirectory: new.directory + "/0", from: file, keyFile: key)
        try await new.start(0)
        #expect(try await balance(1, at: new.replicas[0]!) == 5)
    }

    @Test func aDamagedBackupIsRefused() async throws {
        let old = TestCluster(members: 1)
        try await old.start(0, format: true)
        _ = try await old.replicas[0]!.submit(command(1, 5))
        let file = old.directory + "/backup"
        try await old.replicas[0]!.backup(to: file)
        let whole = try Data(contentsOf: URL(fileURLWithPath: file))
        let new = TestCluster(members: 1, clusterID: try await belonging(to: file, old.configuration))
        try FileManager.default.createDirectory(atPath: new.directory, withIntermediateDirectories: true)
        // The header, the content of a block, and an end that is missing.
        for (byte, count) in [(45, whole.count), (4_096 + 70, whole.count), (0, whole.count - 4_096)] {
            var damaged = whole.prefix(count)
            if byte > 0 { damaged[byte] ^= 1 }
            try damaged.write(to: URL(fileURLWithPath: file))
            let refusal = await refusal {
                try await Replica.restore(new.configuration, id: 0, dataDirectory: new.directory + "/0", from: file)
            }
            #expect(refusal.hasPrefix("\(file) is a damaged backup"), "byte \(byte), \(count) bytes")
            #expect(await self.refusal { _ = try await Replica.verifyBackup(at: file) } == refusal)
            #expect(await self.refusal { try await new.start(0) } != "")
        }
        // What an interrupted restore has left is no hindrance.
        try whole.write(to: URL(fileURLWithPath: file))
        try await Replica.restore(new.configuration, id: 0, dataDirectory: new.directory + "/0", from: file)
        try await new.start(0)
        #expect(try await balance(1, at: new.replicas[0]!) == 5)
    }

    /// Two of three members are lost. What the third one holds founds a new cluster, once somebody accepts the loss.
    @Test func aNewClusterBeginsWithTheLastMember() async throws {
        let old = TestCluster()
        for id in 0..<3 { try await old.start(id, format: true) }
        for account in 1...20 { _ = try await old.replicas[account % 3]!.submit(command(UInt64(account), 5)) }
        #expect(try await balance(20, at: old.replicas[2]!) == 5)
        // Its disk has that, too, once it has a later command: all three members hold this one.
        _ = try await old.replicas[2]!.submit(command(21, 0), durability: .quorumPlus(1))
        try await eventually {
            try old.replicas[2]!.counter("logDurableIndex") == old.replicas[2]!.counter("logAppendedIndex")
        }
        let (last, file) = (old.directory + "/2", old.directory + "/rescue")
        @Sendable func recover(
            _ configuration: Configuration, from directory: String, accepting isAccepted: Bool = true
        ) async throws -> ClusterID? {
            try await Replica.recover(configuration, dataDirectory: directory, stateMachine: Ledger(), to: file) {
                #expect($0.member == 2 && $0.slot > 0 && $0.slotsBehindGap == 0 && !$0.isDamaged)
                return isAccepted
            }
        }
        let configuration = old.configuration
        #expect(await refusal { _ = try await recover(configuration, from: last) }.contains("a replica runs in it"))
        for id in 0..<3 { old.stop(id) }
        var other = configuration
        other.clusterID = .random()
        #expect(await refusal { _ = try await recover(other, from: last) }.contains("belongs to cluster"))
        #expect(await refusal { _ = try await recover(configuration, from: last + "-none") }.contains("absent"))
        #expect(try await recover(configuration, from: last, accepting: false) == nil)
        #expect(!FileManager.default.fileExists(atPath: file))

        let new = TestCluster(clusterID: try #require(try await recover(configuration, from: last)))
        #expect(await refusal { _ = try await recover(configuration, from: last) }.contains("exists"))
        for id in 0..<3 {
            try await Replica.restore(new.configuration, id: id, dataDirectory: "\(new.directory)/\(id)", from: file)
        }
        for id in 0..<3 { try await new.start(id) }
        for account in 1...20 { #expect(try await balance(UInt64(account), at: new.replicas[account % 3]!) == 5) }
    }

    /// One replica is left of three. It has the state, and nobody can say whether that is all.
    @Test(arguments: [Configuration.Durability.disk, .memory])
    func aReplicaWithoutAQuorumGivesAStaleBackupOnly(durability: Configuration.Durability) async throws {
        let old = TestCluster(durability: durability)
        for id in 0..<3 { try await old.start(id, format: true) }
        _ = try await old.replicas[0]!.submit(command(7, 5))
        let (replica, file) = (old.replicas[2]!, old.directory + "/stale")
        try await replica.backup(to: old.directory + "/current")
        for id in 0..<2 { old.stop(id) }
        #expect(await refusal { try await replica.backup(to: file) }.contains("too few members"))
        #expect(!FileManager.default.fileExists(atPath: file))
        try await replica.backup(to: file, allowStale: true)
        let summary = try await Replica.verifyBackup(at: file)
        #expect(summary.clusterID == old.configuration.clusterID && summary.slot == replica.status.executedSlot)

        var onDisk = old.configuration
        onDisk.durability = .disk
        let new = TestCluster(members: 1, clusterID: try await belonging(to: file, onDisk))
        try await Replica.restore(new.configuration, id: 0, dataDirectory: new.directory + "/0", from: file)
        try await new.start(0)
        #expect(try await balance(7, at: new.replicas[0]!) == 5)
    }
}
