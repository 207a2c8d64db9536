// The blocks after a stable snapshot, for the backup of a cluster that has stopped for good.

/// The lock vouches for them by their hashes. A quorum has committed to each acknowledged command, so the survivors' highest lock has it.
package struct LogTail: Sendable {
    private let lock: Certificate
    private let blocks: [Block]
    private let batches: [SignedBatch]

    /// `nil` where the lock is beyond the snapshot, and the blocks do not lead to it.
    init?(_ all: [HeldBlock], after slot: UInt64, lock: Certificate) {
        let held = all.filter { $0.id.slot > slot && $0.id.slot <= lock.claim.place }
        guard lock.claim.place <= slot || held.last?.id == lock.claim.block else { return nil }
        (self.lock, blocks, batches) = (lock, held.map(\.block), held.flatMap { $0.batches.map(\.signed) })
    }

    package var view: UInt64 { lock.claim.round }
    package var slot: UInt64 { lock.claim.place }

    /// `nil` unless a quorum has prepared these blocks after that snapshot ◆.
    package func verified(after snapshot: Snapshot, _ signer: Signer) -> [HeldBlock]? {
        guard signer.isValid(lock, as: .prepare) else { return nil }
        guard slot > snapshot.slot else { return [] }
        var contents = LogContents(signer.keys)
        for block in blocks { contents.add(.block(block)) }
        for batch in batches { contents.add(.batch(batch)) }
        let root = snapshot.checkpoint.block
        let chain = contents.chain(from: HeldBlock(root, id: root.id(signer.keys)), to: lock.claim.block)
        return chain.last?.id == lock.claim.block ? chain : nil
    }
}
