// What one member sends to another. The link between them proves who has sent it. Other releases read these types: only add cases.

package enum Message: Sendable {
    case status(Status)
    case batch(SignedBatch)
    case propose(view: UInt64, Block)
    case viewChange(view: UInt64, Signature, lock: Certificate?)
    case newView(NewView)
    /// For a member that has no base in this view.
    case lock(Certificate)
    case fetchBlock(BlockID)
    case block(Block)
    /// The answer is that block's batches of one lane, from this sequence number down.
    case fetchBatches(BlockID, lane: Int, from: UInt64)
    case stable(StableCheckpoint)
    case fetchPieces(root: Hash, first: Int)
    case piece(SnapshotPiece)
    case lie(Lie)

    /// With the sender's clock, which the answer repeats.
    case ping(UInt64)
    case pong(UInt64)
    /// Asks for the decided slots from this one on, until they have so many bytes. The next two cases answer it.
    case fetchHistory(from: UInt64, bytes: Int, withBlocks: Bool)
    case decided(from: UInt64, [Hash])
    case history([Block], [SignedBatch])
    case fetchFewPieces(root: Hash, first: Int, count: Int)
}

/// A member sends it with each vote, and with each heartbeat. So no vote needs to be repeated by itself.
package struct Status: Equatable, Sendable {
    /// So many decided slots fit beside the rest into one datagram.
    package static let reportedSlots: Int = 16

    package var view: UInt64 = 0
    /// A wish above the view is a complaint.
    package var wish: UInt64 = 0
    package var hasBase: Bool = false
    /// The sender's last prepare and commit in its view. Each counts for the block's ancestors too.
    package var prepare: SignedClaim?
    package var commit: BlockID?
    package var decidedSlot: UInt64 = 0
    /// The decided blocks that the receiver lacks, from ``reportedFrom`` on. One that asks for its history gets the newest ones.
    package var reportedFrom: UInt64 = 0
    package var reported: [Hash] = []
    /// For each lane, the last batch that the sender holds.
    package var held: [LaneMark] = []
    package var stableSlot: UInt64 = 0
    /// The slots of the snapshots that the sender can give, and of the one that it fetches.
    package var heldSnapshots: [UInt64] = []
    package var wantedSnapshot: UInt64?
    /// For the sender's newest snapshot, while that is not stable.
    package var checkpoint: SignedClaim?
    /// The hash of the state with which the sender was founded, until a snapshot is stable.
    package var founding: Hash?
    /// These two serve the receiver's operator, and the first its timeout too. Safety does not rest on them.
    package var isRecovering: Bool = false
    package var wallClock: UInt64 = 0
    package var newestVersion: UInt64 = 0
    /// One bit for each member against which the sender has a proof. The highest is ``version2Bit``.
    package var liars: UInt8 = 0

    /// Always set. Without it, a member of release 0.9.0 would send no pings, and would vote for slow keys.
    package static let version2Bit: UInt8 = 0x80

    package init() {}
}

/// What a member appends to its log. Files have these: only add cases.
package enum Record: Sendable {
    case batch(SignedBatch)
    case block(Block)
    case state(VotingState)
    case lie(Lie)
    /// See ``MemberSettings/sharedTypes``.
    case sharedTypes(Hash)
}

/// The host does these in order, and counts each as one step of ``ByzantineCore/noteDurable(steps:)``.
package enum LogWork: Sendable {
    case append(Record)
    /// The records up to ``endRewrite`` replace all earlier ones. The log may drop those once these are durable.
    case beginRewrite
    case endRewrite
}

/// Stands between a core and its links. The simulator and the benchmark make liars of it.
package protocol MessageFilter: AnyObject {
    typealias Send = (Message, _ to: Int) -> Void

    /// Returns whether the core gets the message.
    func hears(_ message: Message, from member: Int, send: Send) -> Bool
    func says(_ message: Message, to member: Int, send: Send)
    /// Called now and then.
    func act(send: Send)
}
