// Takes shards out of the cluster that will never have a quorum again, and says what goes with them (PROTOCOL §22).
import TriremeRuntime
import TriremeText

struct LostShards {
    /// One answer to the operator has to hold them. The log gets all.
    private static var doubtsShown: Int { 20 }

    private let shards: [Configuration.Shard]
    let heir: Int
    private let base: HostBase
    /// `nil` for a service whose ranges never move. The planner lets only its shards without ranges go.
    private let loss: ShardLoss?

    /// It changes nothing. `nil` where all were removed already.
    init?(_ ids: [Int], in directory: Directory, _ base: HostBase, _ rounds: TransactionRounds?)
        async throws(TriremeError)
    {
        let shards = directory.layout.shards.filter { ids.contains($0.id) }
        // ◆ Always the first one, so that two operators give the ranges to the same shard.
        let heir = directory.layout.shards.first {
            !ids.contains($0.id) && directory.records.removals[$0.id]?.isCancelled != false
        }
        guard !shards.isEmpty, let heir else { return nil }
        guard base.proposer.hasQuorum(in: directory) else {
            throw TriremeError(
                .unavailable,
                "a majority of the directory's keepers does not answer, so nothing was changed: bring them back, or run trireme host recover if they are lost for good"
            )
        }
        (self.shards, self.heir, self.base) = (shards, heir.id, base)
        guard let rounds else {
            for shard in shards where Self.mayHaveQuorum(shard, base) {
                throw TriremeError(
                    .invalidArgument,
                    "shard \(shard.id) seems to have its quorum: remove it without --accept-loss, or ask one of its hosts"
                )
            }
            loss = nil
            return
        }
        loss = try await ShardLoss(of: Set(shards.map(\.id)), rounds)
    }

    private static func mayHaveQuorum(_ shard: Configuration.Shard, _ base: HostBase) -> Bool {
        guard shard.seat(of: base.id) == nil else {
            return base.supervisor.replicas[shard.id]?.host.board.report.readiness == .ready
        }
        return 2 * shard.members.count { base.network.health(of: $0.host) != .dead } > shard.members.count
    }

    func consequences(isBrief: Bool) -> [String] {
        let (ranges, doubts) = (loss?.ranges ?? KeyRanges([]), loss?.doubts ?? [])
        var lines =
            ranges.isEmpty
            ? ["No range is lost."]
            : [
                "The keys of \(Format.grouped(ranges.count)) ranges are lost: \(ranges). Shard \(heir) takes these ranges, empty.",
                "Every transaction that has written both to these ranges and to others loses a part.",
            ]
        let shown = doubts.prefix(isBrief ? Self.doubtsShown : .max)
        lines += shown.map { doubt in
            let began = utcText(microseconds: doubt.header.members[0].deadline &- TransactionHeader.lifeMicroseconds)
            return
                "The open transaction or move of \(began) in \(Configuration.list("shard", doubt.header.members.map(\.shard))) may be torn: it has locked the ranges \(doubt.ranges.brief) of the remaining shards, and aborts unless those know of its commit."
        }
        if shown.count < doubts.count {
            lines.append("So may \(doubts.count - shown.count) more, which the host's log will list.")
        }
        return doubts.isEmpty ? lines + ["No transaction is open."] : lines
    }

    /// The directory comes last, since it has the surviving replicas deleted.
    func giveUp() async throws(TriremeError) {
        let runs = try await loss?.accept(heir: heir) ?? []
        try await base.proposer.change { directory in
            for shard in shards where directory.layout.shard(shard.id) != nil {
                directory.remove(RemovedShard(lost: shard, of: directory.layout.clusterID, runs: runs))
            }
        }
    }
}
