// The list of a state's files, which may come from a peer or a backup.
import Testing
import TriremeCore
import TriremeStorage

struct FileManifestTests {
    private func manifest(names: [String], ids: [UInt128]? = nil) -> FileManifest {
        let files = names.enumerated().map { (place: Int, name: String) -> FileManifest.File in
            let length: Int = place * 5_000
            let (id, blocks): (UInt128, Int) = (UInt128(place) << 70 | 5, (length + 4_095) / 4_096)
            return .init(
                id: ids?[place] ?? id, partition: 0, name: name, length: UInt64(length),
                checksums: Array(repeating: 7, count: blocks))
        }
        return FileManifest(blockBytes: 4_096, files: files)
    }
    private func read(_ bytes: [UInt8], pieceBytes: Int = .max, level: UInt8 = Versions.fileLevel) throws -> (
        FileManifest?, rest: [UInt8]
    ) {
        var (reader, rest) = (ManifestReader(level: level), [UInt8]())
        for start in stride(from: 0, to: bytes.count, by: min(pieceBytes, bytes.count)) {
            let piece = bytes[start...].prefix(pieceBytes)
            try piece.withUnsafeBytes {
                rest += try reader.take($0, isLast: piece.endIndex == bytes.count).map(Array.init) ?? []
            }
        }
        return (reader.manifest, rest)
    }

    @Test(arguments: [8, 9, 33, 4_096]) func itComesOffTheFrontOfASnapshot(pieceBytes: Int) throws {
        let written = manifest(names: ["EMPTY", "000012.sst", "é ü"])
        let (found, rest) = try read(written.encoded + [1, 2, 3], pieceBytes: pieceBytes)
        #expect(found == written && rest == [1, 2, 3])
        #expect((0..<written.blockCount).map { written.block($0).bytes } == [4_096, 904, 4_096, 4_096, 1_808])
    }

    @Test func otherSnapshotsPassUnchanged() throws {
        let bytes = manifest(names: ["a"]).encoded
        #expect(try read(bytes, level: Versions.fileLevel - 1) == (nil, bytes))
        #expect(try read([0] + bytes) == (nil, [0] + bytes))
    }

    @Test(arguments: ["", ".", "..", "../superblock", "/etc/passwd", "a/b", "a\0b"]) func noNameLeadsOutOfTheFolder(
        name: String
    ) {
        let error = #expect(throws: StorageError.self) { try read(manifest(names: ["a", name]).encoded) }
        #expect(error?.message.contains("no plain file name") == true)
    }

    @Test func noFileComesTwice() {
        #expect(throws: StorageError.self) { try read(manifest(names: ["a", "a"]).encoded) }
        #expect(throws: StorageError.self) { try read(manifest(names: ["a", "b"], ids: [1, 1]).encoded) }
    }

    @Test func changedBytesAreRefusedOrStayWithinTheirFiles() throws {
        let bytes = manifest(names: ["a", "b", "c"]).encoded
        for end in 8..<bytes.count { #expect(throws: StorageError.self) { try read(Array(bytes[..<end])) } }
        for place in bytes.indices {
            var changed = bytes
            changed[place] ^= 0xFF
            guard let found = try? read(changed).0 else { continue }
            #expect((0..<found.blockCount).reduce(0) { $0 + UInt64(found.block($1).bytes) } == found.bytes)
        }
    }
}
