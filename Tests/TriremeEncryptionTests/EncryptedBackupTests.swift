// Encrypted backups: what opens them, and which changes are refused.
import CTrireme
import Foundation
import Glibc
import Testing
import Trireme
import TriremeCore
import TriremeEncryption
import TriremeStorage

@Suite final class EncryptedBackupTests {
    private static let headerBytes: Int = 52
    private static let chunkBytes: Int = 65_536 + 16
    private let folder: String = "/var/tmp/trireme-backups-\(UUID())"
    private let keys: KeyFile = KeyFile()
    private let geometry: LogGeometry = LogGeometry(segmentBytes: 1 << 20, segments: 4)

    init() throws { try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true) }
    deinit { try? FileManager.default.removeItem(atPath: folder) }

    private func place(_ name: String, _ keys: KeyFile?) -> BackupPlace {
        keys.map { .encrypted(.file("\(folder)/\(name)"), BackupKeys($0, path: "K")) } ?? .file("\(folder)/\(name)")
    }
    private func contents(_ name: String) throws -> Data { try Data(contentsOf: URL(filePath: "\(folder)/\(name)")) }
    private func save(_ bytes: Data, as name: String) throws { try bytes.write(to: URL(filePath: "\(folder)/\(name)")) }
    private func refusal(_ body: () throws -> Any) -> String {
        do { _ = try body() } catch { return "\(error)".replacing(folder + "/", with: "") }
        return ""
    }
    @discardableResult private func copy(_ from: BackupPlace, to: BackupPlace? = nil) throws -> BackupDescription {
        try Backup.check(from, copyingTo: to) { _, _ in true }
    }

    /// Writes the files "plain" and "encrypted", with a state of so many letters s.
    @discardableResult private func write(stateBytes: Int) throws -> BackupDescription {
        let superblock = Superblock(
            identity: LogIdentity(clusterLow: 1, clusterHigh: 2, replica: ReplicaID(0)), geometry: geometry,
            generation: Generation(epoch: 1, counter: 1))
        _ = try Backup.write(to: folder + "/plain", of: superblock, slot: 9, cut: Cut(epoch: 1)) {
            memset($0.baseAddress!, 0x73, stateBytes)
            return (stateBytes, true)
        }
        return try copy(place("plain", nil), to: place("encrypted", keys))
    }
    private func restore(_ backup: BackupPlace, checksum: UInt32) throws -> BackupDescription {
        try Backup.restore(
            backup, to: folder + "/data",
            identity: LogIdentity(clusterLow: UInt64(checksum), clusterHigh: 3, replica: ReplicaID(0)),
            geometry: geometry, epoch: 1, partitions: 1
        ) { _, _ in true }
    }

    /// With 61,000 bytes the plain backup fills one chunk exactly, so the last chunk is empty.
    @Test(arguments: [100, 61_000, 200_000]) func itHoldsThePlainBackupAndShowsNothingOfIt(stateBytes: Int) throws {
        try write(stateBytes: stateBytes)
        try copy(place("encrypted", keys), to: place("decrypted", nil))
        #expect(try contents("decrypted") == contents("plain"))
        #expect(try contents("encrypted").range(of: Data("ssssssss".utf8)) == nil)
        try copy(place("plain", nil), to: place("second", keys))
        #expect(try contents("second").suffix(16) != contents("encrypted").suffix(16))
    }

    @Test func everyChangedByteAndEveryCutIsRefusedAsDamage() throws {
        try write(stateBytes: 100)
        let whole = Array(try contents("encrypted"))
        let keys = BackupKeys(keys, path: "K")
        func verdict(_ bytes: [UInt8]) -> StorageError.Code? {
            var ends: [Int32] = [0, 0]
            socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0, &ends)
            defer { close(ends[0]) }
            _ = Glibc.write(ends[1], bytes, bytes.count)
            close(ends[1])
            do { _ = try Backup.check(.encrypted(.stream(ends[0], name: "B"), keys)) { _, _ in true } } catch {
                return error.code
            }
            return nil
        }
        #expect(verdict(whole) == nil)
        let passed = whole.indices.filter { index in
            var changed = whole
            changed[index] ^= 1 << (index % 8)
            return verdict(changed) != .damaged || verdict(Array(whole[..<index])) != .damaged
        }
        #expect(passed == [])
    }

    @Test func aRefusedRestoreLeavesNothing() throws {
        // The plain backup fills three chunks exactly.
        let found = try write(stateBytes: 192_000)
        let whole = try contents("encrypted")
        let header = whole.prefix(Self.headerBytes)
        let chunks = (0..<4).map { whole.dropFirst(Self.headerBytes + $0 * Self.chunkBytes).prefix(Self.chunkBytes) }
        try #require(chunks[3].count == 16)
        func joined(_ order: Int...) -> Data { order.reduce(into: Data(header)) { $0 += chunks[$1] } }
        var renumbered = whole
        renumbered[6] = 2
        let checksum = renumbered.withUnsafeBytes { trm_crc32c(0, $0.baseAddress!, 48) }
        withUnsafeBytes(of: checksum.littleEndian) { renumbered.replaceSubrange(48..<52, with: $0) }
        for (bytes, reason) in [
            (joined(0, 2, 1, 3), "chunk 1 was changed or moved"), (joined(0, 1, 1, 3), "chunk 2 was changed or moved"),
            (joined(0, 1, 2), "it ends early"), (joined(0, 1, 3), "chunk 2 was changed, cut or extended"),
            (whole + [0], "chunk 3 was changed, cut or extended"), (renumbered, "chunk 0 was changed or moved"),
        ] {
            try save(bytes, as: "damaged")
            #expect(refusal { try restore(place("damaged", keys), checksum: found.checksum) }.contains(reason))
            #expect(access(folder + "/data", F_OK) != 0)
        }
        #expect(try restore(place("encrypted", keys), checksum: found.checksum) == found)
    }

    @Test func eachMistakeWithAKeyHasItsSentence() throws {
        try write(stateBytes: 100)
        let start = "encrypted is encrypted with secret 1 (fingerprint \(keys.newest.fingerprint))"
        #expect(refusal { try copy(place("encrypted", nil)) } == "\(start): name its key file with --key")
        #expect(
            refusal { try copy(place("encrypted", KeyFile())) }.hasPrefix(
                "\(start), and the key file K has another secret with that number"))
        #expect(refusal { try copy(place("plain", keys)) }.hasPrefix("plain is not encrypted"))
        try keys.create(at: folder + "/key")
        let both = try KeyFile.addSecret(to: folder + "/key", cipher: .chaCha)
        try copy(place("encrypted", both), to: place("newer", both))
        #expect(refusal { try copy(place("newer", keys)) }.hasSuffix("(it has 1): name a newer copy of the key file"))
        let rotated = try KeyFile.removeSecret(1, from: folder + "/key")
        try copy(place("newer", rotated))
        #expect(refusal { try copy(place("encrypted", rotated)) }.hasSuffix("from before that secret was removed"))
    }

    /// Never write these files again: every release must open what the first one wrote.
    @Test(arguments: ["aes", "chacha"]) func theFirstVersionStillOpens(name: String) async throws {
        let fixtures = URL(filePath: #filePath).deletingLastPathComponent().path + "/../Fixtures/encrypted-backup-1"
        // A checkout leaves the key file open to other users.
        try save(Data(contentsOf: URL(filePath: fixtures + "/test.key")), as: "key")
        chmod(folder + "/key", 0o600)
        let summary = try await Replica.verifyBackup(at: "\(fixtures)/\(name).backup", keyFile: folder + "/key")
        #expect(summary.slot == 9)
    }
}
