// What members sign (docs/internals/byzantine-protocol.md#trust).

/// Every signature covers one claim, so one rule tells a lie: two claims about the same place with different hashes.
package struct Claim: Equatable, Sendable {
    package enum Kind: UInt64, Sendable {
        /// The round is a generation, and the place a sequence number.
        case batch = 1
        /// The round is a view, and the place a slot.
        case prepare
        /// The round is the new view, and the hash is that of the sender's lock.
        case viewChange
        /// The place is a slot.
        case checkpoint
    }

    package var kind: Kind
    package var round: UInt64
    package var place: UInt64
    package var hash: Hash

    package init(_ kind: Kind, round: UInt64 = 0, place: UInt64 = 0, hash: Hash) {
        (self.kind, self.round, self.place, self.hash) = (kind, round, place, hash)
    }
    package init(prepare block: BlockID, view: UInt64) {
        self.init(.prepare, round: view, place: block.slot, hash: block.hash)
    }

    /// Of a prepare.
    package var block: BlockID { BlockID(slot: place, hash: hash) }
    var words: [UInt64] { [kind.rawValue, round, place] + hash.words }

    /// Locks rank by view first, and then by slot ◆. Any lock ranks above none.
    static func isLower(_ lock: Claim?, than other: Claim?) -> Bool {
        guard let lock, let other else { return other != nil }
        return (lock.round, lock.place) < (other.round, other.place)
    }
}

package struct SignedClaim: Equatable, Sendable {
    package var claim: Claim
    package var signature: Signature

    package init(_ claim: Claim, _ signature: Signature) { (self.claim, self.signature) = (claim, signature) }
}

/// Signatures on one claim, of which a quorum is valid.
package struct Certificate: Equatable, Sendable {
    package var claim: Claim
    /// One place for each member.
    package var signatures: [Signature?]

    package init(_ claim: Claim, _ signatures: [Signature?]) { (self.claim, self.signatures) = (claim, signatures) }
}

/// Two claims of one member that no honest member signs together. Anybody can check them.
package struct Lie: Equatable, Sendable {
    package var member: Int
    package var first: SignedClaim
    package var second: SignedClaim

    package init(of member: Int, _ first: SignedClaim, _ second: SignedClaim) {
        (self.member, self.first, self.second) = (member, first, second)
    }

    /// A state that differs is no lie, and nor is the repeated view change of a member that has lost its disk.
    var isContradiction: Bool {
        let (one, other) = (first.claim, second.claim)
        return (one.kind == .batch || one.kind == .prepare) && one.hash != other.hash
            && (one.kind, one.round, one.place) == (other.kind, other.round, other.place)
    }
}
