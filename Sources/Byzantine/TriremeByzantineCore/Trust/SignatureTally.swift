// Collects the members' signatures until a quorum has signed one claim.

/// It keeps one claim for each member and place. It checks a signature only when a certificate needs it, since those checks are most of a slot's cost.
struct SignatureTally {
    private struct Entry {
        let signed: SignedClaim
        var isChecked: Bool
    }

    private let signer: Signer
    private var entries: [UInt64: [Entry?]] = [:]
    /// The members whose signature was wrong. The owner takes them.
    var offenders: [Int] = []

    init(_ signer: Signer) { self.signer = signer }

    /// The caller bounds the places. Returns what the member has signed there before in the same round, if that differs.
    @discardableResult mutating func add(_ signed: SignedClaim, of member: Int, isOwn: Bool = false) -> SignedClaim? {
        let claim = signed.claim
        if let known = entries[claim.place]?[member]?.signed, known.claim.round >= claim.round {
            return known.claim.round == claim.round && known.claim != claim ? known : nil
        }
        entries[claim.place, default: Array(repeating: nil, count: signer.terms.members)][member] = Entry(
            signed: signed, isChecked: isOwn)
        return nil
    }

    mutating func certificate(for claim: Claim) -> Certificate? {
        let quorum = signer.terms.quorum
        guard var row = entries[claim.place], row.count(where: { $0?.signed.claim == claim }) >= quorum else {
            return nil
        }
        // The honest members alone are a quorum. So if all have sent one, enough signatures are valid.
        if row.allSatisfy({ $0?.signed.claim == claim }) { return Certificate(claim, row.map { $0?.signed.signature }) }
        var checked = row.count { $0?.signed.claim == claim && $0?.isChecked == true }
        for member in row.indices where checked < quorum {
            guard let entry = row[member], entry.signed.claim == claim, !entry.isChecked else { continue }
            if signer.isValid(entry.signed, by: member) {
                row[member]?.isChecked = true
                checked += 1
            } else {
                row[member] = nil
                offenders.append(member)
            }
        }
        entries[claim.place] = row
        guard checked >= quorum else { return nil }
        return Certificate(
            claim, row.map { $0?.signed.claim == claim && $0?.isChecked == true ? $0?.signed.signature : nil })
    }

    mutating func keep(places: ClosedRange<UInt64>) {
        for place in entries.keys where !places.contains(place) { entries[place] = nil }
    }
}
