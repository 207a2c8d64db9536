// A service's state after one slot, and what members sign of it (docs/internals/byzantine-protocol.md#snapshots).

/// Describes a snapshot.
package struct Checkpoint: Equatable, Sendable {
    /// The last block that the state has executed.
    package var block: Block
    package var byteCount: Int
    /// The hash of the first piece. Each piece's hash covers that of the next one, so a receiver checks every piece as it comes.
    package var root: Hash

    /// Whether it is the state with which a cluster begins.
    package var isFounding: Bool { block.parent == root }

    package func claim(_ keys: any SigningKeys) -> Claim {
        let words = block.id(keys).hash.words + [UInt64(truncatingIfNeeded: byteCount)] + root.words
        return Claim(.checkpoint, place: block.slot, hash: keys.hash(.checkpoint, words))
    }
}

/// A checkpoint that a quorum has signed.
package struct StableCheckpoint: Sendable {
    package var checkpoint: Checkpoint
    /// One place for each member. Empty for the state with which a cluster is founded.
    package var signatures: [Signature?]

    package init(_ checkpoint: Checkpoint, _ signatures: [Signature?]) {
        (self.checkpoint, self.signatures) = (checkpoint, signatures)
    }

    package var slot: UInt64 { checkpoint.block.slot }
    package func isValid(_ signer: Signer) -> Bool {
        signer.isValid(Certificate(checkpoint.claim(signer.keys), signatures), as: .checkpoint)
    }
}

package struct SnapshotPiece: Sendable {
    package var root: Hash
    package var index: Int
    package var bytes: [UInt8]
    /// The hash of the next piece; zero after the last.
    package var next: Hash
}

package struct Snapshot: Sendable {
    package private(set) var stable: StableCheckpoint
    package let state: [UInt8]
    /// The hash of each piece, and then zero.
    private let links: [Hash]
    private let pieceBytes: Int

    /// Hashes the state.
    package init(_ state: [UInt8], after block: Block, signatures: [Signature?] = [], _ signer: Signer) {
        let pieceBytes = signer.terms.batchBytes
        var links = [Hash.zero]
        for start in stride(from: 0, to: state.count, by: pieceBytes).reversed() {
            links.append(Self.link(state[start...].prefix(pieceBytes), next: links[links.count - 1], signer.keys))
        }
        (self.state, self.links, self.pieceBytes) = (state, links.reversed(), pieceBytes)
        stable = StableCheckpoint(Checkpoint(block: block, byteCount: state.count, root: self.links[0]), signatures)
    }

    /// The state with which a cluster begins. Its block names the state, so members that begin differently cannot agree on any slot.
    package init(founding state: [UInt8], slot: UInt64 = 0, time: UInt64 = 0, version: UInt64 = 1, _ signer: Signer) {
        let cut = Array(repeating: LanePosition(), count: signer.terms.members)
        self.init(state, after: Block(slot: slot, parent: .zero, cut: cut, time: time, version: version), signer)
        stable.checkpoint.block.parent = checkpoint.root
    }

    package var checkpoint: Checkpoint { stable.checkpoint }
    package var slot: UInt64 { stable.slot }

    func signed(_ signatures: [Signature?]) -> Snapshot {
        var copy = self
        copy.stable.signatures = signatures
        return copy
    }

    package func piece(_ index: Int) -> SnapshotPiece? {
        guard index >= 0, index < links.count - 1 else { return nil }
        let bytes = Array(state[(index * pieceBytes)...].prefix(pieceBytes))
        return SnapshotPiece(root: checkpoint.root, index: index, bytes: bytes, next: links[index + 1])
    }

    static func link(_ piece: ArraySlice<UInt8>, next: Hash, _ keys: any SigningKeys) -> Hash {
        keys.hash(.piece, next.words, bytes: piece)
    }
}
