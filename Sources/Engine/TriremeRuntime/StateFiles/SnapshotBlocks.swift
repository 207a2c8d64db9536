// A snapshot as members pull it: the blocks of its payload, and then those of its files (PROTOCOL §8, state files). Pure.
import TriremeStorage

struct SnapshotBlocks {
    let payload: SnapshotFile
    let manifest: FileManifest?

    var blocks: UInt64 { payload.blocks + (manifest?.blockCount ?? 0) }

    /// `nil` for a block of the payload.
    func fileBlock(_ block: UInt64) -> FileManifest.Block? {
        block < payload.blocks ? nil : manifest?.block(block - payload.blocks)
    }
    /// As it is sent. A file's block has no header, since the manifest has its checksum.
    func bytes(_ block: UInt64) -> Int { fileBlock(block)?.bytes ?? payload.bytes(block) }
}
