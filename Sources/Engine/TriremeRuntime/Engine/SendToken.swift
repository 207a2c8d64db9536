// What a payload that the network is sending belongs to. The network hands the token back when it has left.
import TriremeCore

enum SendToken: Equatable {
    case buffer(UInt32)
    /// One of the blocks of ``SnapshotServer``.
    case snapshotBlock(Int)
    /// A place of the ``StreamChunks`` for a member.
    case streamChunk(ReplicaID, place: Int)

    /// Above the number of every buffer.
    private static var firstBlock: UInt32 { 1 << 31 }
    private static var firstChunk: UInt32 { 3 << 30 }

    init(_ word: UInt32) {
        self =
            word < Self.firstBlock
            ? .buffer(word)
            : word < Self.firstChunk
                ? .snapshotBlock(Int(word - Self.firstBlock))
                : .streamChunk(ReplicaID(Int(word & 15)), place: Int((word - Self.firstChunk) >> 4))
    }
    /// As the network carries it.
    var word: UInt32 {
        switch self {
        case .buffer(let buffer): buffer
        case .snapshotBlock(let block): Self.firstBlock + UInt32(block)
        case .streamChunk(let member, let place): Self.firstChunk + UInt32(place << 4 | member.index)
        }
    }
}
