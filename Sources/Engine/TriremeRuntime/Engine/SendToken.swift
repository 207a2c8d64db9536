// What a payload that the network is sending belongs to. The network hands the token back when it has left.

enum SendToken: Equatable {
    case buffer(UInt32)
    /// One of the blocks of ``SnapshotServer``.
    case snapshotBlock(Int)

    /// Above the number of every buffer.
    private static var firstBlock: UInt32 { 1 << 31 }

    init(_ word: UInt32) {
        self = word < Self.firstBlock ? .buffer(word) : .snapshotBlock(Int(word - Self.firstBlock))
    }
    /// As the network carries it.
    var word: UInt32 {
        switch self {
        case .buffer(let buffer): buffer
        case .snapshotBlock(let block): Self.firstBlock + UInt32(block)
        }
    }
}
