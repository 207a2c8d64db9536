// Which of the members' offers comes into force next (PROTOCOL §21). Pure.
import TriremeSchema

package enum SchemaChoice {
    /// Returns the index of the largest offer that all members know; `nil` where nothing would change, or no offer will do.
    ///
    /// - Parameters:
    ///   - offers: one of each member that executes.
    ///   - learners: the indexes of those that have no vote.
    ///   - inForce: with the version that it allows.
    ///   - isInherited: whether that comes from a backup. No client uses its cases any more, so they may go in one step.
    package static func next(
        among offers: [ServiceSchema], learners: [Int] = [], inForce: (schema: ServiceSchema, version: Int)?,
        isInherited: Bool = false
    ) -> Int? {
        let lowest = offers.map(\.stored.version).min() ?? 1
        // Whichever offer won, the members with another one would end.
        guard inForce == nil || offers.allSatisfy({ $0.agrees(with: offers[0], throughVersion: lowest) }) else {
            return nil
        }
        let present = offers.firstIndex { $0.stored == inForce?.schema.stored }
        var best = present
        for (index, offer) in offers.enumerated() where !offers[..<index].contains(where: { $0.stored == offer.stored })
        {
            guard index != present, isCommon(offer, to: offers, learners: learners, isFirst: inForce == nil),
                inForce.flatMap({ offer.misfit(in: $0.schema, version: $0.version, isLatest: !isInherited) }) == nil
            else { continue }
            let isLarger = best.map {
                !offer.additions(to: offers[$0]).isEmpty && offers[$0].additions(to: offer).isEmpty
            }
            if isLarger != false { best = index }
        }
        return best == present && lowest <= inForce?.version ?? 0 ? nil : best
    }

    /// Nothing has refused a member before the first schema. One that misreads the commands of most voters ends with that schema.
    private static func isCommon(_ offer: ServiceSchema, to all: [ServiceSchema], learners: [Int], isFirst: Bool)
        -> Bool
    {
        let others = all.indices.filter { !all[$0].knows(allOf: offer) }
        return others.isEmpty
            || isFirst && 2 * others.count { !learners.contains($0) } < all.count - learners.count
                && others.allSatisfy { all[$0].difference(from: offer, in: .command).conflict != nil }
    }
}
