// Real replicas whose state is on disk, and state machines that end their replica.
import DiskTables
import Foundation
import Synchronization
import TestSupport
import Testing
import Trireme
import TriremeStorage

struct DiskStateTests {
    /// A table has three blocks.
    private static func tables() -> Tables { Tables(paddingBytes: 2_500_000) }

    private func raise(_ key: UInt8, at replica: Replica?) async throws -> UInt8? {
        try await #require(replica).submit([key]).first
    }
    private func names(_ folder: String) -> Set<String> {
        Set((try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? [])
    }
    private func refusal(_ body: () async throws -> Void) async -> String {
        do { try await body() } catch { return "\(error)" }
        return ""
    }

    private func started(members: Int) async throws -> TestCluster {
        let cluster = TestCluster(members: members)
        for id in 0..<members { try await cluster.start(id, format: true, Self.tables()) }
        try await eventually { cluster.replicas.values.allSatisfy { $0.status.level >= 20 } }
        return cluster
    }
    /// Founds a cluster with a backup, and returns the next value of key 1 there.
    private func nextValue(after backup: String, pool: String? = nil) async throws -> UInt8? {
        let cluster = TestCluster(
            members: 1, clusterID: try await Replica.verifyBackup(at: backup, pool: pool).drawClusterID())
        try await Replica.restore(
            cluster.configuration, id: 0, dataDirectory: cluster.directory + "/0", from: backup, pool: pool)
        try await cluster.start(0, Self.tables())
        return try await raise(1, at: cluster.replicas[0])
    }

    private func size(_ path: String) -> Int { FileManager.default.contents(atPath: path)?.count ?? 0 }

    @Test func aStartReopensTheSnapshotAndExecutesEachCommandOnce() async throws {
        let cluster = try await started(members: 1)
        for round: UInt8 in 0..<3 {
            #expect(try await raise(1, at: cluster.replicas[0]) == 2 * round + 1)
            let before = names(cluster.directory + "/0/state/files")
            try await cluster.replicas[0]?.snapshot()
            // A table and the list are new, and the former list goes.
            try await eventually { names(cluster.directory + "/0/state/files").count == Int(round) + 2 }
            #expect(names(cluster.directory + "/0/state/files").intersection(before).count == Int(round))
            #expect(try await raise(1, at: cluster.replicas[0]) == 2 * round + 2)
            cluster.stop(0)
            try await cluster.start(0, Self.tables())
        }
    }

    @Test func aMemberWithADamagedFileFetchesAnothersSnapshot() async throws {
        let cluster = try await started(members: 3)
        _ = try await raise(1, at: cluster.replicas[2])
        try await cluster.replicas[2]?.snapshot()
        cluster.stop(2)
        let folder = cluster.directory + "/2/state/files"
        for name in names(folder) { try Data([1]).write(to: URL(fileURLWithPath: "\(folder)/\(name)")) }
        #expect(try StateFolder.damage(in: cluster.directory + "/2").count == 2)
        try await cluster.start(2, Self.tables())
        try await eventually {
            try cluster.replicas[2]?.counter("snapshotsInstalled") == 1 && cluster.replicas[2]?.status.isReady == true
        }
        #expect(try await raise(1, at: cluster.replicas[2]) == 2)
        #expect(try StateFolder.damage(in: cluster.directory + "/2") == [])
        cluster.stop(2)
        try FileManager.default.removeItem(atPath: cluster.directory + "/2/state")
        #expect(try StateFolder.damage(in: cluster.directory + "/2") != [])
    }

    @Test func aStartRemovesAFileWhoseNameIsNoText() async throws {
        let cluster = try await started(members: 1)
        cluster.stop(0)
        let folder = cluster.directory + "/0/state/saving/0"
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        let name = (Array(folder.utf8) + [0x2F, 0xE9, 0xFF, 0]).map(CChar.init(bitPattern:))
        #expect(close(creat(name, 0o600)) == 0)
        try await cluster.start(0, Self.tables())
        #expect(try await raise(1, at: cluster.replicas[0]) == 1)
    }

    @Test func aBackupHasAllFilesAndAPoolGetsOnlyTheNewOnes() async throws {
        let cluster = try await started(members: 1)
        let (replica, folder) = (try #require(cluster.replicas[0]), cluster.directory)
        _ = try await raise(1, at: replica)
        try await replica.backup(to: folder + "/first", pool: folder + "/pool")
        let first = names(folder + "/pool")
        _ = try await raise(1, at: replica)
        let table = try #require(first.map { "\(folder)/pool/\($0)" }.max { size($0) < size($1) })
        #expect(truncate(table, 100) == 0)
        try await replica.backup(to: folder + "/second", pool: folder + "/pool")
        #expect(first.count == 2 && names(folder + "/pool").count == 4)
        let _: WrittenBackup = try await replica.backup(to: folder + "/whole")

        #expect(try await nextValue(after: folder + "/first", pool: folder + "/pool") == 2)
        #expect(try await nextValue(after: folder + "/second", pool: folder + "/pool") == 3)
        #expect(try await nextValue(after: folder + "/whole") == 3)
        #expect(
            await refusal { _ = try await nextValue(after: folder + "/first") }.contains("keeps its files in a pool"))
        #expect(await refusal { _ = try await nextValue(after: folder + "/first", pool: "") }.contains("path is empty"))
        #expect(
            await refusal { try await Replica.verifyBackup(at: folder + "/whole", stateMachine: Tables()) }.contains(
                "spare host"))

        for path in [folder + "/whole"] + first.map({ "\(folder)/pool/\($0)" }) {
            var bytes = try Data(contentsOf: URL(fileURLWithPath: path))
            bytes[bytes.count - 1] ^= 1
            try bytes.write(to: URL(fileURLWithPath: path))
        }
        for name in ["/whole", "/second"] {
            #expect(
                await refusal { _ = try await Replica.verifyBackup(at: folder + name, pool: folder + "/pool") }
                    .contains("does not match its checksum"))
        }
    }

    @Test(arguments: [0, 40, -1, nil] as [Int?])
    func aBackupRepairsADamagedFileOfItsPool(flipsByte offset: Int?) async throws {
        let cluster = try await started(members: 1)
        let (replica, folder) = (try #require(cluster.replicas[0]), cluster.directory)
        let pool = folder + "/pool"
        _ = try await raise(1, at: replica)
        try await replica.backup(to: folder + "/first", pool: pool)
        let table = try #require(names(pool).map { "\(pool)/\($0)" }.max { size($0) < size($1) })
        var bytes = try Data(contentsOf: URL(fileURLWithPath: table))
        if let offset { bytes[(bytes.count + offset) % bytes.count] ^= 1 } else { bytes.append(0) }
        try bytes.write(to: URL(fileURLWithPath: table))
        let found = await refusal { _ = try await Replica.verifyBackup(at: folder + "/first", pool: pool) }
        #expect(found.contains("damaged"))

        _ = try await raise(1, at: replica)
        try await replica.backup(to: folder + "/second", pool: pool)
        #expect(names(pool).count == 4)
        #expect(try await nextValue(after: folder + "/first", pool: pool) == 2)
        #expect(try await nextValue(after: folder + "/second", pool: pool) == 3)

        func inode() -> ino_t {
            var facts = stat()
            return stat(table, &facts) == 0 ? facts.st_ino : 0
        }
        let repaired = inode()
        try await replica.backup(to: folder + "/third", pool: pool)
        #expect(inode() == repaired, "a sound file was written again")
    }

    @Test func laterSnapshotsDoNotOvertakeASlowBackup() async throws {
        let cluster = try await started(members: 1)
        let (replica, folder) = (try #require(cluster.replicas[0]), cluster.directory)
        _ = try await raise(1, at: replica)
        try await replica.snapshot()
        let copied = names(folder + "/0/state/files")
        let step = Mutex("copying")
        Thread.detachNewThread {
            // It pauses after the first block of a file.
            _ = try? Backup.write(from: folder + "/0", to: .file(folder + "/backup")) { _, total in
                step.withLock { if total > 2_000_000, $0 == "copying" { $0 = "paused" } }
                while step.withLock({ $0 == "paused" }) { usleep(1_000) }
                return true
            }
            step.withLock { $0 = "done" }
        }
        try await eventually { step.withLock { $0 == "paused" } }
        for _ in 0..<3 {
            _ = try await raise(1, at: replica)
            try await replica.snapshot()
        }
        step.withLock { $0 = "going on" }
        try await eventually {
            step.withLock { $0 == "done" } && !copied.isSubset(of: names(folder + "/0/state/files"))
        }
        #expect(try await nextValue(after: folder + "/backup") == 2)
    }

    @Test func aRecoveryWorksBesideItsOutput() async throws {
        let cluster = try await started(members: 1)
        _ = try await raise(1, at: cluster.replicas[0])
        try await cluster.replicas[0]?.snapshot()
        _ = try await raise(1, at: cluster.replicas[0])
        cluster.stop(0)
        let before = FileManager.default.subpaths(atPath: cluster.directory + "/0")
        try await Replica.recover(
            cluster.configuration, dataDirectory: cluster.directory + "/0", stateMachine: Tables(),
            to: cluster.directory + "/backup"
        ) { _ in true }
        #expect(
            names(cluster.directory) == ["0", "backup"]
                && FileManager.default.subpaths(atPath: cluster.directory + "/0") == before)
        #expect(try await nextValue(after: cluster.directory + "/backup") == 3)
    }

    @Test func whatDoesNotWorkIsRefusedByName() async throws {
        let changes: [(String, (inout Configuration) -> Void)] = [
            ("durability is \"memory\"", { $0.durability = .memory }),
            ("execution is \"fused\"", { $0.execution = .fused }),
            ("without witnesses", { $0.members[2].role = .witness }),
        ]
        for (text, change) in changes {
            let cluster = TestCluster()
            change(&cluster.configuration)
            #expect(await refusal { try await cluster.start(0, format: true, Tables()) }.contains(text))
        }
        let cluster = try await started(members: 1)
        #expect(
            await refusal { _ = try await cluster.replicas[0]?.addMember(address: "127.0.0.1", role: .witness) }
                .contains("without witnesses"))
        _ = try await raise(1, at: cluster.replicas[0])
        try await cluster.replicas[0]?.snapshot()
        cluster.stop(0)
        #expect(
            await refusal { try await cluster.start(0) }.contains("it has files, and this state machine opens none"))
    }

    /// Its reply says whether it has failed.
    private struct Failing: StateMachine {
        let fails: Bool
        var digest: UInt64 = 0

        mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
            batch.forEach(replies: &replies) { command, reply in
                digest += 1
                let hasFailed = fails && command.byteCount == 1 && failReplica(because: "no space left")
                reply.append(UInt8(hasFailed ? 0 : digest))
            }
        }
        func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(digest) }
        mutating func restore(from reader: inout SnapshotReader) throws { digest = try reader.read(UInt64.self) }
    }

    @Test(arguments: [Configuration.Execution.fused, .split]) func aFailureEndsOneReplicaAndIsNoResult(
        execution: Configuration.Execution
    ) async throws {
        let cluster = TestCluster()
        cluster.configuration.execution = execution
        for id in 0..<3 { try await cluster.start(id, format: true, Failing(fails: id == 1)) }
        let failing = try #require(cluster.replicas[1])
        #expect(try await failing.submit([0, 0]) == [1])
        let error = await #expect(throws: TriremeError.self) { try await failing.submit([0]) }
        #expect(error?.code == .outcomeUnknown)
        try await eventually { failing.hasEnded }
        #expect(failing.failure?.hasPrefix("the state machine has failed: no space left") == true)

        cluster.stop(1)
        try await cluster.start(1, Failing(fails: false))
        #expect(try await cluster.replicas[1]?.submit([0]) == [3])
    }
}
