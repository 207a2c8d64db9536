// Whom to ask for blocks and their batches: the member that was quickest last time.

/// A liar that answers late or never loses its place to an honest member. So it costs one wait, and not one for each request.
struct DonorRanking {
    private static let rememberedRetries: UInt64 = 32

    private var costs: [UInt64]
    private var forgotAt: UInt64 = 0

    init(members: Int) { costs = Array(repeating: 0, count: members) }

    func best(of members: [Int]) -> Int? { members.min { costs[$0] < costs[$1] } }

    /// Now and then all are tried again. Else a slow liar would stay the best once each honest member had been late.
    mutating func forget(now: UInt64, retry: UInt64) {
        if now - forgotAt >= Self.rememberedRetries * retry { (costs, forgotAt) = (costs.map { _ in 0 }, now) }
    }

    mutating func noteAnswer(of member: Int, after microseconds: UInt64) { costs[member] = microseconds }
    /// The member goes to the end of the line, so repeated requests reach every source in turn.
    mutating func noteTimeout(of member: Int, after microseconds: UInt64) {
        costs[member] = max(microseconds, (costs.max() ?? 0) + 1)
    }
}
