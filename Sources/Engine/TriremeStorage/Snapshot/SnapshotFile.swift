// How a snapshot lies in its file: one header page, then blocks of equal size, each with a header and a checksum of its own.
import CTrireme
import TriremeCore

/// A whole snapshot in one of the two files: what the superblock says of it, its name, and the size of its blocks.
public struct SnapshotFile: Equatable, Sendable {
    public var description: SnapshotDescription
    public var name: SnapshotName
    /// Bytes of a block, its header included: whole pages.
    public var blockBytes: Int
    /// Of the state that it holds; `nil` below ``Versions/digestLevel``.
    public var digest: UInt64?
    /// They follow the digest.
    public var members: SnapshotMembers?

    public init(description: SnapshotDescription, name: SnapshotName, blockBytes: Int, digest: UInt64? = nil) {
        self.digest = digest
        self.description = description
        self.name = name
        self.blockBytes = blockBytes
    }
    public var blocks: UInt64 {
        let each = UInt64(SnapshotBlock.capacity(blockBytes))
        return (description.lengthBytes + each - 1) / each
    }
    /// Bytes of state in a block: all are full but the last.
    public func contentBytes(_ block: UInt64) -> Int {
        let each = UInt64(SnapshotBlock.capacity(blockBytes))
        return Int(min(each, description.lengthBytes - min(description.lengthBytes, block * each)))
    }
    /// Bytes of a block with its header, as it is sent.
    public func bytes(_ block: UInt64) -> Int { SnapshotBlock.headerBytes + contentBytes(block) }
    func offset(_ block: UInt64) -> UInt64 { UInt64(Limits.pageBytes) + block * UInt64(blockBytes) }
    /// Bytes of a file whose blocks hold so many.
    static func bytes(ofContent bytes: UInt64, blockBytes: Int) -> UInt64 {
        let each = UInt64(SnapshotBlock.capacity(blockBytes))
        let last = bytes % each
        return UInt64(Limits.pageBytes) + bytes / each * UInt64(blockBytes)
            + (last == 0 ? 0 : UInt64(roundedToPages(SnapshotBlock.headerBytes + Int(last))))
    }
}

extension SnapshotFile {
    /// Reads all blocks in their order, and checks them.
    ///
    /// - Parameters:
    ///   - damaged: makes the error for what is wrong; `nil`: that for a snapshot in a data directory.
    ///   - read: reads whole pages at an offset of the file; returns how many bytes there were.
    ///   - body: gets each block's number, its pages, and how many bytes of content they hold. The last one comes after the checksum of all.
    func forEachBlock(
        damaged: ((String) -> StorageError)?,
        read: (UInt64, UnsafeMutableRawBufferPointer) throws(StorageError) -> Int,
        _ body: (UInt64, UnsafeMutableRawBufferPointer, Int) throws(StorageError) -> Void
    ) throws(StorageError) {
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: blockBytes, alignment: Limits.pageBytes)
        defer { memory.deallocate() }
        let damaged = damaged ?? description.unreadable
        var checksum: UInt32 = 0
        for block in 0..<blocks {
            let content = contentBytes(block)
            let pages = UnsafeMutableRawBufferPointer(
                rebasing: memory[..<roundedToPages(SnapshotBlock.headerBytes + content)])
            guard try read(offset(block), pages) == pages.count else { throw damaged("it ends early") }
            guard let sum = SnapshotBlock.checked(memory.baseAddress!, name, number: block, contentBytes: content)
            else {
                throw damaged("block \(block) does not match its checksum")
            }
            checksum = SnapshotBlock.chain(checksum, sum)
            // The whole is checked before the last piece is believed.
            if block + 1 == blocks, checksum != description.checksum {
                throw damaged("its blocks do not match its checksum")
            }
            try body(block, pages, content)
        }
    }
}

/// A block:
///
///     +0   u32 magic "TRMK"    +8   u64 slot                  +24  u64 number of the block, from 0
///     +4   u32 checksum        +16  u64 origin's generation   +32  u32 bytes of content
///                                                             +36  u8  origin, then zeros to +64, then the content
///
/// The checksum (CRC32C) covers everything from +8 to the end of the content; behind it are zeros up to a whole page.
public enum SnapshotBlock {
    public static let headerBytes = 64
    public static let magic: UInt32 = 0x4B4D_5254  // "TRMK"
    public static func capacity(_ blockBytes: Int) -> Int { blockBytes - headerBytes }

    /// Writes the header of a block whose content is in its place. Returns the checksum.
    public static func seal(
        _ base: UnsafeMutableRawPointer, _ name: SnapshotName, number: UInt64, contentBytes: Int
    ) -> UInt32 {
        base.initializeMemory(as: UInt8.self, repeating: 0, count: headerBytes)
        base.put(magic, at: 0)
        base.put(name.slot, at: 8)
        base.put(name.generation.rawValue, at: 16)
        base.put(number, at: 24)
        base.put(UInt32(contentBytes), at: 32)
        base.put(name.origin.rawValue, at: 36)
        let checksum = trm_crc32c(0, base + 8, headerBytes - 8 + contentBytes)
        base.put(checksum, at: 4)
        let used = headerBytes + contentBytes
        (base + used).initializeMemory(as: UInt8.self, repeating: 0, count: roundedToPages(used) - used)
        return checksum
    }
    /// The checksum of the block if it is whole and the one that is meant; nil for anything else.
    static func checked(
        _ base: UnsafeRawPointer, _ name: SnapshotName, number: UInt64, contentBytes: Int
    ) -> UInt32? {
        guard base.get(UInt32.self, at: 0) == magic, base.get(UInt64.self, at: 8) == name.slot,
            base.get(UInt64.self, at: 16) == name.generation.rawValue, base.get(UInt64.self, at: 24) == number,
            base.get(UInt32.self, at: 32) == UInt32(contentBytes), base.get(UInt8.self, at: 36) == name.origin.rawValue
        else { return nil }
        let stored = base.get(UInt32.self, at: 4)
        return trm_crc32c(0, base + 8, headerBytes - 8 + contentBytes) == stored ? stored : nil
    }
    /// The checksum of a whole snapshot, one block further: chained over those of its blocks, which cover the content.
    public static func chain(_ checksum: UInt32, _ block: UInt32) -> UInt32 {
        withUnsafeBytes(of: block.littleEndian) { trm_crc32c(checksum, $0.baseAddress!, 4) }
    }
}

/// The first page of a snapshot file, written last, so that it is there only when the blocks are. It says what the superblock
/// says, whose file it is, who took the snapshot, and how large the blocks are.
public enum SnapshotHeader {
    public static let magic: UInt32 = 0x534D_5254  // "TRMS"
    public static let version: UInt32 = 2

    public static func encode(_ file: SnapshotFile, _ identity: LogIdentity, to page: UnsafeMutableRawPointer) {
        page.initializeMemory(as: UInt8.self, repeating: 0, count: Limits.pageBytes)
        var out = WireWriter(UnsafeMutableRawBufferPointer(start: page, count: Limits.pageBytes))
        out.put(magic)
        out.put(version)
        out.put(UInt32(0))  // checksum
        out.put(UInt32(identity.group))
        out.put(identity.clusterLow)
        out.put(identity.clusterHigh)
        out.put(UInt64(identity.replica.rawValue))
        out.put(file.description.slot)
        out.put(file.description.lengthBytes)
        out.put(file.description.checksum)
        out.put(Entry(file.description.cut), members: Limits.members)
        out.put(UInt32(file.blockBytes))
        out.put(UInt64(file.name.origin.rawValue))
        out.put(file.name.generation.rawValue)
        // A program of level 1 leaves these bytes at zero.
        if file.description.cut.versions != .first { out.put(file.description.cut.versions) }
        if file.description.cut.versions.level >= Versions.digestLevel, let digest = file.digest {
            out.put(UInt8(1))
            out.put(digest)
            file.members?.encode(into: &out)
        }
        page.put(trm_crc32c(0, page, Limits.pageBytes), at: 8)
    }
    /// The snapshot whose header this page is, whoever took it: a backup has no superblock beside it.
    static func decode(_ page: UnsafeRawPointer) -> (owner: LogIdentity, file: SnapshotFile)? {
        var reader = WireReader(UnsafeRawBufferPointer(start: page, count: Limits.pageBytes))
        _ = reader.take(UInt64.self)
        _ = reader.take(UInt32.self)
        let group: UInt32 = reader.take()
        let low: UInt64 = reader.take()
        let high: UInt64 = reader.take()
        let replica: UInt64 = reader.take()
        let slot: UInt64 = reader.take()
        let length: UInt64 = reader.take()
        let checksum: UInt32 = reader.take()
        let cut = reader.takeCut(members: Limits.members)
        guard !reader.failed, replica < Limits.members, group <= UInt16.max else { return nil }
        let owner = LogIdentity(
            clusterLow: low, clusterHigh: high, replica: ReplicaID(Int(replica)), group: UInt16(group))
        let description = SnapshotDescription(file: 0, slot: slot, cut: cut, lengthBytes: length, checksum: checksum)
        return read(page, description, owner).map { (owner, $0) }
    }
    /// The snapshot whose header this page is, if it is that of exactly the one that the superblock names. The versions of its slot stand here
    /// alone.
    public static func read(
        _ page: UnsafeRawPointer, _ snapshot: SnapshotDescription, _ identity: LogIdentity
    ) -> SnapshotFile? {
        var reader = WireReader(UnsafeRawBufferPointer(start: page, count: Limits.pageBytes))
        // What stands before the blocks' size is known: it is compared below, whole.
        for _ in 0..<7 { _ = reader.take(UInt64.self) }
        _ = reader.take(UInt32.self)
        _ = reader.takeEntry(members: Limits.members)
        let blockBytes: UInt32 = reader.take()
        let origin: UInt64 = reader.take()
        let generation: UInt64 = reader.take()
        var snapshot = snapshot
        snapshot.cut.versions = reader.takeVersions()
        let digest = reader.take(UInt8.self) == 0 ? nil : reader.take(UInt64.self)
        let members = SnapshotMembers.decode(&reader)
        guard !reader.failed, blockBytes >= UInt32(Limits.pageBytes), blockBytes < 1 << 24, origin < Limits.members,
            Int(blockBytes) % Limits.pageBytes == 0
        else { return nil }
        var file = SnapshotFile(
            description: snapshot,
            name: SnapshotName(
                origin: ReplicaID(Int(origin)), generation: Generation(rawValue: generation), slot: snapshot.slot),
            blockBytes: Int(blockBytes), digest: digest)
        file.members = members
        return withUnsafeTemporaryAllocation(byteCount: Limits.pageBytes, alignment: 16) { expected in
            encode(file, identity, to: expected.baseAddress!)
            return UnsafeRawBufferPointer(expected).elementsEqual(
                UnsafeRawBufferPointer(start: page, count: Limits.pageBytes)) ? file : nil
        }
    }
}
