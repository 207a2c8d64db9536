// Whom to ask for blocks and snapshots: the member that was quickest last time.

/// A liar that answers late or never loses its place to an honest member. So it costs one wait, and not one for each request.
struct DonorRanking {
    private var costs: [UInt64]

    init(members: Int) { costs = Array(repeating: 0, count: members) }

    func best(of members: [Int]) -> Int? { members.min { costs[$0] < costs[$1] } }

    mutating func noteAnswer(of member: Int, after microseconds: UInt64) { costs[member] = microseconds }
    /// The member goes to the end of the line, so repeated requests reach every source in turn.
    mutating func noteTimeout(of member: Int, after microseconds: UInt64) {
        costs[member] = max(microseconds, (costs.max() ?? 0) + 1)
    }
}
