// How early each proposer of a rotating round takes its turns, for the lowest mean latency (PROTOCOL §7). Times are microseconds.

/// An acceptor votes for a turn once the last proposal of it has come. So a large lead delays its own proposer, and a small one all others.
package struct LeadSearch {
    private typealias Times = InlineArray<7, Int64>
    /// A link that takes so long does not work.
    private static var brokenDelay: Int64 { 1_000_000 }

    package struct Result {
        package fileprivate(set) var leads: InlineArray<7, UInt32> = InlineArray(repeating: 0)
        /// The longest latency of a proposer, or the longest way if that is more; 0 where turns get no schedule.
        fileprivate var span: UInt64 = 0
        fileprivate var proposers: UInt64 = 0

        /// Votes stay within 128 slots. Shorter turns than a tenth of the latency gain little, and each one costs messages.
        package func turnLength(disk: UInt64) -> UInt32 {
            guard span > 0 else { return 0 }
            return UInt32(clamping: max((span + 4 * disk) * max(proposers, 5) / 160, min(span / 10, 2_000), 250))
        }
    }

    private let count: Int
    private let voters: MemberSet
    private let quorums: Quorums
    /// One way, from each proposer to each member.
    private var delays: InlineArray<7, InlineArray<16, Int64>> = InlineArray(repeating: InlineArray(repeating: 0))

    package init(proposers: MemberSet, voters: MemberSet, quorums: Quorums, roundTrip: (ReplicaID, ReplicaID) -> UInt64)
    {
        (count, self.voters, self.quorums) = (proposers.count, voters, quorums)
        for (place, proposer) in proposers.enumerated() {
            for voter in voters {
                delays[place][voter.index] = min(Int64(roundTrip(proposer, voter) / 2), Self.brokenDelay)
            }
        }
    }

    /// It changes when the distances have changed enough for another search, which may take some milliseconds.
    package var totalDelay: UInt64 {
        (0..<count).reduce(0) { sum, place in voters.reduce(sum) { $0 + UInt64(delays[place][$1.index]) } }
    }

    package func run() -> Result {
        var (near, result) = (Times(repeating: 0), Result(proposers: UInt64(count)))
        let silence = InlineArray<16, Int64>(repeating: 0)
        for place in 0..<count { near[place] = quorum(of: silence, heardAt: place) }
        // With round trips below 1 ms, turns by the clock cost more processor time than they save.
        guard (500..<Self.brokenDelay).contains(longest(of: near)) else { return result }
        // Two starts: each proposer's own quorum, and what the best single sequencer would wait for.
        var central = near
        for voter in voters {
            var leads = Times(repeating: 0)
            for place in 0..<count { leads[place] = delays[place][voter.index] }
            if total(leads) < total(central) { central = leads }
        }
        let found = (descend(from: near), descend(from: central))
        let leads = total(found.0) <= total(found.1) ? found.0 : found.1
        let least = (0..<count).reduce(Int64.max) { min($0, leads[$1]) }
        var span = longest(of: latencies(leads))
        for place in 0..<count {
            result.leads[place] = UInt32(clamping: leads[place] - least)
            for voter in voters where delays[place][voter.index] < Self.brokenDelay {
                span = max(span, delays[place][voter.index])
            }
        }
        result.span = UInt64(span)
        return result
    }

    /// Raises the leads of any subset while that lowers the mean, in ever smaller steps.
    private func descend(from start: Times) -> Times {
        var (leads, best) = (start, total(start))
        for shift in 2...7 {
            let step = longest(of: start) >> shift
            for _ in 0..<8 {
                let (before, from) = (best, leads)
                for subset in 1..<(1 << count) - 1 {
                    var tried = from
                    for place in 0..<count where subset >> place & 1 != 0 { tried[place] += step }
                    let sum = total(tried)
                    if sum < best { (leads, best) = (tried, sum) }
                }
                if best == before { break }
            }
        }
        return leads
    }

    private func longest(of times: Times) -> Int64 { (0..<count).reduce(0) { max($0, times[$1]) } }
    private func total(_ leads: Times) -> Int64 {
        let all = latencies(leads)
        return (0..<count).reduce(0) { $0 + all[$1] }
    }
    private func latencies(_ leads: Times) -> Times {
        var (votes, latencies) = (InlineArray<16, Int64>(repeating: .min), leads)
        for voter in voters {
            for place in 0..<count {
                votes[voter.index] = max(votes[voter.index], delays[place][voter.index] - leads[place])
            }
        }
        for place in 0..<count { latencies[place] += quorum(of: votes, heardAt: place) }
        return latencies
    }
    /// When a proposer has heard a `Q2` of votes that were cast at these times.
    private func quorum(of votes: InlineArray<16, Int64>, heardAt place: Int) -> Int64 {
        let base: Int64 = 1 << 40
        var heard = InlineArray<16, UInt64>(repeating: 0)
        for voter in voters { heard[voter.index] = UInt64(base + votes[voter.index] + delays[place][voter.index]) }
        return Int64(voters.leastBound(of: heard) { quorums.isClassic($0) }) - base
    }
}
