// Signs claims for one member of one cluster, and checks those of the others.

package struct Signer {
    package let keys: any SigningKeys
    package let terms: ClusterTerms
    private let cluster: [UInt64]

    package init(_ keys: any SigningKeys, _ terms: ClusterTerms) {
        (self.keys, self.terms, cluster) = (keys, terms, keys.hash(.cluster, terms.words).words)
    }

    /// A signature covers the cluster and the claim's kind ◆, so nobody can use it for another purpose.
    private func message(_ claim: Claim) -> Hash { keys.hash(.claim, cluster + claim.words) }

    package func sign(_ claim: Claim) -> SignedClaim { SignedClaim(claim, keys.sign(message(claim))) }

    package func isValid(_ signed: SignedClaim, by member: Int) -> Bool {
        (0..<terms.members).contains(member) && keys.verify(signed.signature, of: message(signed.claim), by: member)
    }

    package func isValid(_ certificate: Certificate, as kind: Claim.Kind) -> Bool {
        let signatures = certificate.signatures
        guard certificate.claim.kind == kind, signatures.count == terms.members,
            signatures.count(where: { $0 != nil }) >= terms.quorum
        else { return false }
        let message = message(certificate.claim)
        return signatures.enumerated().count { member, signature in
            signature.map { keys.verify($0, of: message, by: member) } == true
        } >= terms.quorum
    }

    func isProven(_ lie: Lie) -> Bool {
        lie.isContradiction && isValid(lie.first, by: lie.member) && isValid(lie.second, by: lie.member)
    }
}
