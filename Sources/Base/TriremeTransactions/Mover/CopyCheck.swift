// Compares what a stream has brought to its target with what its frozen source has (PROTOCOL §20). One task uses it.
import TriremeConfiguration

/// Some parts of a typed service's ranges, by their numbers.
package struct PartsPage: Sendable {
    package let ranges: KeyRanges
    package var first: UInt64 = 0
    /// `nil`: the page ends after about `limit` parts.
    package var last: UInt64?
    package var limit: Int = 64
}

package struct PartsDigest: Sendable {
    /// The end of the page; `UInt64.max` if no part follows.
    let last: UInt64
    let value: UInt64
    /// Whether a larger page would stall the shard.
    let isLarge: Bool

    package init(last: UInt64, value: UInt64, isLarge: Bool) {
        (self.last, self.value, self.isLarge) = (last, value, isLarge)
    }
}

/// A typed service tells a stream of its changes itself, and may forget one. The target would then keep an older value for good ◆.
struct CopyCheck {
    private static var partsMaximum: Int { 16_384 }

    private let request: RangeMove.Request
    private let rounds: TransactionRounds

    init(of request: RangeMove.Request, through rounds: TransactionRounds) {
        (self.request, self.rounds) = (request, rounds)
    }

    /// Call it once the ranges are frozen, and the target has all pieces.
    func findsDifference() async throws(TriremeError) -> Bool {
        guard try await partsDiffer() else { return false }
        // A target that has given the stream up differs too. It will vote no, and name the true reason.
        let report: StreamReport? = try await rounds.streams(of: request.target, .linearizable)
        return report?.awaited.contains { $0.id == request.id } != false
    }

    private func partsDiffer() async throws(TriremeError) -> Bool {
        var page: PartsPage = PartsPage(ranges: request.ranges)
        while let original = try await digest(of: page, at: request.source) {
            page.last = original.last
            // A shard of release 0.9.0 cannot tell, so its copy counts as different.
            guard try await digest(of: page, at: request.target)?.value == original.value else { return true }
            guard original.last < .max else { return false }
            (page.first, page.last) = (original.last + 1, nil)
            page.limit = original.isLarge ? max(1, page.limit / 4) : min(4 * page.limit, Self.partsMaximum)
        }
        return page.first > 0
    }

    private func digest(of page: PartsPage, at shard: Int) async throws(TriremeError) -> PartsDigest? {
        let answer: [UInt8] = try await rounds.ask(.digest(page), of: shard, timeout: Transfer.stepTimeout)
        return try? TransactionCoding.partsDigests.decode(answer)
    }
}
