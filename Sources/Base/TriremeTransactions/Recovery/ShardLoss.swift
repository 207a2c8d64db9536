// Frees the other shards from those that are lost for good (PROTOCOL §22). It keeps nothing, so a second run goes on where the first has stopped.
import TriremeConfiguration
import TriremeRequests

package struct ShardLoss: Sendable {
    /// A transaction or a hand-over that waits for the vote of a lost shard.
    package struct Doubt: Sendable {
        package let header: TransactionHeader
        /// What it has locked in the other shards.
        package fileprivate(set) var ranges: KeyRanges
        /// A hand-over whose lost target has passed some of the ranges on. An abort would give those two owners ◆.
        fileprivate var isCommitted: Bool = false
    }
    private static var timeout: Duration { .seconds(5) }
    /// A router may have heard of moves that only the lost shards knew.
    private static var epochLead: UInt32 { 1_024 }

    package private(set) var ranges: KeyRanges = KeyRanges([])
    package private(set) var doubts: [Doubt] = []
    private let lost: Set<Int>
    private var epoch: UInt32 = 0
    private let rounds: TransactionRounds

    /// Asks all shards, and changes nothing.
    package init(of lost: Set<Int>, _ rounds: TransactionRounds) async throws(TriremeError) {
        let silent = try await rounds.learnReachableRanges(timeout: Self.timeout)
        if let shard = lost.subtracting(silent.keys).min() {
            throw TriremeError(
                .invalidArgument,
                "shard \(shard) has its quorum, so nothing has to be lost: remove it without --accept-loss")
        }
        // ◆ It may have got ranges from a lost shard, or have committed a transaction with one.
        if let shard = Set(silent.keys).subtracting(lost).min() {
            throw TriremeError(
                .unavailable,
                "shard \(shard) does not answer either, and may know where ranges are: bring it back first, or name it too if it is lost"
            )
        }
        (self.lost, self.rounds) = (lost, rounds)
        let shards = rounds.router.map.shards.map(\.id).filter { !lost.contains($0) }
        var places = try await Self.places(besides: lost, rounds)
        for shard in shards { try await findDoubts(in: shard, &places) }
        ranges = KeyRanges(
            (0..<KeyRange.count).filter { lost.contains(places[$0]?.shard ?? rounds.router.atlas.founder(ofRange: $0)) }
        )
        epoch = ranges.all.reduce(0) { max($0, places[$1]?.epoch ?? 0) } + Self.epochLead
    }

    /// By the word of the other shards, since the atlas may have that of a lost one.
    private static func places(besides lost: Set<Int>, _ rounds: TransactionRounds) async throws(TriremeError)
        -> RangePlaces
    {
        var (places, map) = (RangePlaces(), rounds.router.map)
        for shard in map.shards where !lost.contains(shard.id) {
            let runs = try await rounds.learnRanges(of: shard.id, timeout: timeout)?.runs ?? []
            // An entry of epoch 0 names the source of a move that has not happened.
            places.merge(runs.filter { $0.epoch > 0 })
        }
        places.pass(removedIn: map)
        return places
    }

    private mutating func findDoubts(in shard: Int, _ places: inout RangePlaces) async throws(TriremeError) {
        let backlog = try await rounds.ask(.backlog, of: shard, timeout: Self.timeout)
        for header in (try? TransactionCoding.backlogs.decode(backlog))?.prepared ?? []
        where header.members.contains(where: { lost.contains($0.shard) }) {
            let answer = try await rounds.ask(.openVote(header.id), of: shard, timeout: Self.timeout)
            guard let vote = try? TransactionCoding.openVotes.decode(answer) else {
                throw TriremeError(
                    .unsupportedVersion,
                    "shard \(shard) has an open vote, and its release cannot tell on what: upgrade its hosts first")
            }
            let locked = vote.lockedRanges
            if let move = vote.move, move.request.source == shard,
                locked.all.contains(where: { places[$0]?.epoch ?? 0 > move.epoch })
            {
                places.merge(move.runs)
                doubts.append(Doubt(header: header, ranges: locked, isCommitted: true))
            } else if let place = doubts.firstIndex(where: { $0.header.id == header.id }) {
                doubts[place].ranges = doubts[place].ranges.union(locked)
            } else {
                doubts.append(Doubt(header: header, ranges: locked))
            }
        }
    }

    /// Ends what is in doubt, and gives the lost ranges to `heir` without keys. Returns where the remaining shards say that ranges are.
    package func accept(heir: Int) async throws(TriremeError) -> [RangePlaces.Run] {
        for doubt in doubts { try await finish(doubt) }
        if !ranges.isEmpty { try await settle(at: heir) }
        return try await Self.places(besides: lost, rounds).runs
    }

    /// A finisher would abort at the first "forgotten". Here every remaining shard answers first, since one may have committed ◆.
    private func finish(_ doubt: Doubt) async throws(TriremeError) {
        let (header, ofLost) = (
            doubt.header, doubt.isCommitted ? TransactionStanding.committed(replies: [[], []]) : .forgotten
        )
        var count = VoteCount(header)
        for (member, shard) in header.members.map(\.shard).enumerated() {
            let question = count.question(for: member)
            count.note(
                lost.contains(shard) ? ofLost : try await rounds.send(named: question, to: shard), from: member)
        }
        for (member, step) in count.lastSteps {
            _ = try await rounds.send(named: step, to: header.members[member].shard)
        }
    }

    private func settle(at heir: Int) async throws(TriremeError) {
        let step = MoveStep.settle(ranges, owner: heir, epoch: epoch, at: heir)
        // The heir may still have to drop what a lost shard was sending it.
        let end = ContinuousClock.now + .seconds(8)
        while case .refused(let refusal) = try await rounds.send(step, to: heir) {
            let (error, mayPass) = refusal.explanation(of: "giving the ranges away", at: heir)
            guard mayPass, .now < end, (try? await Task.sleep(for: .milliseconds(100))) != nil else { throw error }
        }
    }
}

extension RemovedShard {
    /// Nobody knows where the feeds of a lost shard end, so each consumer has to pass them on purpose ◆.
    package init(lost shard: Configuration.Shard, of cluster: ClusterID, runs: [RangePlaces.Run]) {
        let end = FeedPosition(cluster: shard.clusterID(in: cluster), slot: .max, index: 0, number: 0).description
        self.init(id: shard.id, ranges: KeyRanges(spans: shard.ranges), runs: runs, lastEvent: end, lastCommand: end)
    }
    package var wasGivenUp: Bool { lastEvent.flatMap { FeedPosition($0) }?.slot == .max }
}
