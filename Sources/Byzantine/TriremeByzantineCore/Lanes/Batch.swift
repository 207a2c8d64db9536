// A member's commands, signed and chained by hashes (docs/internals/byzantine-protocol.md#lanes).

/// How far a lane goes, whichever fork that is.
package struct LaneMark: Comparable, Sendable {
    /// Each start of a member begins a generation. The first is above 0.
    package var generation: UInt64 = 0
    /// From 1 on in each generation.
    package var sequence: UInt64 = 0

    package init(generation: UInt64 = 0, sequence: UInt64 = 0) {
        (self.generation, self.sequence) = (generation, sequence)
    }
    package static func < (a: Self, b: Self) -> Bool { (a.generation, a.sequence) < (b.generation, b.sequence) }

    /// How many batches lead from `earlier` to this mark; `nil` where a lane cannot go that way.
    func distance(from earlier: LaneMark) -> UInt64? {
        if generation == earlier.generation { return sequence >= earlier.sequence ? sequence - earlier.sequence : nil }
        return generation > earlier.generation && sequence > 0 ? sequence : nil
    }
}

/// One batch of one fork. Its hash covers all earlier batches of its generation.
package struct LanePosition: Equatable, Sendable {
    package var mark: LaneMark = LaneMark()
    package var hash: Hash = .zero

    package init(_ mark: LaneMark = LaneMark(), hash: Hash = .zero) { (self.mark, self.hash) = (mark, hash) }
}

/// A batch as it travels, and as the log has it.
package struct SignedBatch: Sendable {
    package var member: Int
    package var mark: LaneMark
    /// Of the batch before; random in the first of a generation.
    package var parent: Hash
    /// The origin wants a snapshot after this batch's slot, for a backup.
    package var asksForSnapshot: Bool
    package var payload: [UInt8]
    package var signature: Signature

    func hash(_ keys: any SigningKeys) -> Hash {
        let header = [UInt64(truncatingIfNeeded: member), mark.generation, mark.sequence, asksForSnapshot ? 1 : 0]
        return keys.hash(.batch, header + parent.words, bytes: payload[...])
    }
}

/// A batch whose hash is known.
package final class Batch {
    /// What a batch costs beside its commands, in memory and in the log.
    static let overheadBytes: Int = 256

    package let signed: SignedBatch
    package let position: LanePosition
    /// The number of the log's rewrite that has it; 0 for none.
    var storedIn: UInt64 = 0
    private var verdict: Bool?

    init(_ signed: SignedBatch, _ keys: any SigningKeys) {
        (self.signed, position) = (signed, LanePosition(signed.mark, hash: signed.hash(keys)))
    }
    /// Signs a new batch.
    package init(
        _ payload: [UInt8], of member: Int, after last: LanePosition, asksForSnapshot: Bool = false, _ signer: Signer
    ) {
        let mark = LaneMark(generation: last.mark.generation, sequence: last.mark.sequence + 1)
        var signed = SignedBatch(
            member: member, mark: mark, parent: last.hash, asksForSnapshot: asksForSnapshot, payload: payload,
            signature: Signature(.zero, .zero))
        position = LanePosition(mark, hash: signed.hash(signer.keys))
        signed.signature = signer.sign(Self.claim(position)).signature
        self.signed = signed
    }

    var claim: SignedClaim { SignedClaim(Self.claim(position), signed.signature) }
    var weight: Int { signed.payload.count + Self.overheadBytes }

    /// No lane takes any other batch, so a member never proposes one or waits for one. It still executes one that is decided.
    func isAdmitted(by settings: MemberSettings) -> Bool {
        if let verdict { return verdict }
        verdict = settings.admits(signed.payload)
        return verdict == true
    }

    private static func claim(_ position: LanePosition) -> Claim {
        Claim(.batch, round: position.mark.generation, place: position.mark.sequence, hash: position.hash)
    }
}
