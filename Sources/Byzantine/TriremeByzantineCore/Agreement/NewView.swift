// How a view gets its base: the highest lock of a quorum that has left the earlier views.

package struct NewView: Sendable {
    /// One member's signed word that it has left all earlier views, with this lock.
    package struct ViewChange: Sendable {
        package var lock: Claim?
        package var signature: Signature

        package init(lock: Claim?, signature: Signature) { (self.lock, self.signature) = (lock, signature) }
    }

    package var view: UInt64
    /// One place for each member.
    package var changes: [ViewChange?]
    /// That of the highest lock.
    package var certificate: Certificate?

    package init(view: UInt64, changes: [ViewChange?], certificate: Certificate?) {
        (self.view, self.changes, self.certificate) = (view, changes, certificate)
    }

    var base: BlockID { certificate?.claim.block ?? BlockID() }

    package static func claim(view: UInt64, lock: Claim?, _ keys: any SigningKeys) -> Claim {
        Claim(.viewChange, round: view, hash: keys.hash(.lock, lock?.words ?? []))
    }

    /// Every member checks this ◆, since the leader may lie.
    func isValid(_ signer: Signer) -> Bool {
        guard changes.count == signer.terms.members, changes.count(where: { $0 != nil }) >= signer.terms.quorum,
            !changes.contains(where: { Claim.isLower(certificate?.claim, than: $0?.lock) }),
            certificate.map({ $0.claim.round < view && signer.isValid($0, as: .prepare) }) != false
        else { return false }
        return changes.enumerated().allSatisfy { member, change in
            guard let change else { return true }
            let claim = Self.claim(view: view, lock: change.lock, signer.keys)
            return signer.isValid(SignedClaim(claim, change.signature), by: member)
        }
    }
}

/// The view changes that a leader has got: the newest of each member.
struct ViewChangeCollector {
    private struct Entry {
        let view: UInt64
        let signature: Signature
        let lock: Certificate?
    }

    private let signer: Signer
    private var entries: [Entry?]

    init(_ signer: Signer) { (self.signer, entries) = (signer, Array(repeating: nil, count: signer.terms.members)) }

    /// Returns false if it is forged.
    mutating func add(view: UInt64, _ signature: Signature, lock: Certificate?, of member: Int) -> Bool {
        guard entries[member].map({ $0.view < view }) != false else { return true }
        let claim = NewView.claim(view: view, lock: lock?.claim, signer.keys)
        guard signer.isValid(SignedClaim(claim, signature), by: member),
            lock.map({ $0.claim.round < view && signer.isValid($0, as: .prepare) }) != false
        else { return false }
        entries[member] = Entry(view: view, signature: signature, lock: lock)
        return true
    }

    /// A lock can be the base only once the leader holds its blocks ◆. Else a liar could name a block that nobody has any more.
    ///
    /// - Parameter isHeld: also asks that member for what is missing.
    func newView(_ view: UInt64, isHeld: (BlockID, _ member: Int) -> Bool) -> NewView? {
        let present = entries.map { $0?.view == view ? $0 : nil }
        var found: NewView?
        for case (let member, let base?) in present.enumerated() {
            guard base.lock.map({ isHeld($0.claim.block, member) }) != false else { continue }
            let changes = present.map { entry -> NewView.ViewChange? in
                guard let entry, !Claim.isLower(base.lock?.claim, than: entry.lock?.claim) else { return nil }
                return NewView.ViewChange(lock: entry.lock?.claim, signature: entry.signature)
            }
            guard changes.count(where: { $0 != nil }) >= signer.terms.quorum else { continue }
            found = NewView(view: view, changes: changes, certificate: base.lock)
        }
        return found
    }
}
