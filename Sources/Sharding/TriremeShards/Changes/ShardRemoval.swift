// Empties a shard, and takes it out of the directory (PROTOCOL §22). A host of that shard does it, and any other one may go on.

struct ShardRemoval {
    private static let timeout: Duration = .seconds(5)

    let shard: Int
    let removal: Directory.Removal
    let replica: Replica
    let proposer: DirectoryProposer
    /// `nil` for a service whose ranges never move. Such a shard is removed only if it was founded without any.
    let coordinator: Coordinator?
    let newShards: NewShards

    /// Goes as far as it can.
    ///
    /// - Returns: what the removal waits for.
    func advance(in directory: Directory, tell: @escaping @Sendable (String) -> Void) async throws(TriremeError)
        -> String?
    {
        guard let founding = directory.layout.shard(shard)?.ranges else { return nil }
        // ◆ First, so that the shard stays empty once it is.
        let fence = ShardFence(
            cluster: directory.layout.clusterID, version: removal.since, isClosed: !removal.isCancelled)
        if let standing = try await coordinator?.rounds.send(.fence(fence), to: shard) {
            guard case .named(let name) = standing, ShardFence(name) == fence else { return "it has refused its fence" }
        }
        guard !removal.isCancelled else {
            try await coordinator?.rounds.awaitHandOvers(of: KeyRanges(0..<KeyRange.count), at: shard)
            try await proposer.change { if $0.records.removals[shard] == removal { $0.records.removals[shard] = nil } }
            return nil
        }
        var runs: [RangePlaces.Run] = []
        if let coordinator {
            guard let report = try await coordinator.rounds.learnRanges(of: shard, timeout: Self.timeout) else {
                return "it tells no ranges"
            }
            func ranges(_ runs: [RangePlaces.Run]) -> KeyRanges { KeyRanges(runs.flatMap(\.ranges)) }
            let owned = KeyRanges(spans: founding).subtracting(ranges(report.runs)).union(
                ranges(report.runs.filter { $0.shard == shard }))
            guard owned.isEmpty else {
                try await giveAway(
                    coordinator, emptying: directory.records.removals.filter { !$1.isCancelled }.map(\.key), tell: tell)
                return nil
            }
            let answer = try await coordinator.rounds.ask(.backlog, of: shard, timeout: Self.timeout)
            // ◆ Other shards may still need its votes.
            guard report.undecided.isEmpty, let backlog = try? TransactionCoding.backlogs.decode(answer),
                backlog.prepared.isEmpty,
                backlog.partners.isEmpty
            else {
                return
                    "it is empty, and waits until all shards have finished its last transactions; trireme shard list shows whether they answer"
            }
            runs = report.runs
        }
        let holds = try await replica.holds(timeout: Self.timeout)
        let (lastEvent, lastCommand) = (last(of: .events), last(of: .commands))
        for hold in holds {
            guard let last = hold.kind == .events ? lastEvent : lastCommand, hold.position < last else { continue }
            return "it is empty, and waits until the hold \"\(hold.name.printable)\" has passed \(last), or is released"
        }
        let removed = RemovedShard(
            id: shard, ranges: KeyRanges(spans: founding), runs: runs, lastEvent: lastEvent?.description,
            lastCommand: lastCommand?.description)
        // ◆ A cancellation may have opened the fence since.
        try await proposer.change { if $0.records.removals[shard] == removal { $0.remove(removed) } }
        return nil
    }

    private func last(of kind: FeedKind) -> FeedPosition? {
        if let newest = replica.feedBounds(of: kind)?.newest { return newest.slot > 0 ? newest : nil }
        let feeds = replica.configuration.feeds
        guard (kind == .events ? feeds.eventBytes : feeds.commandBytes) == 0 else { return nil }
        // ◆ Only a hold keeps this feed, and one that was released may have had entries up to here.
        return FeedPosition(
            cluster: replica.host.cluster, slot: replica.host.board.report.executedSlot, index: .max, number: .max)
    }

    /// The shards with the fewest ranges get most.
    private func giveAway(
        _ coordinator: Coordinator, emptying emptied: [Int], tell: @escaping @Sendable (String) -> Void
    )
        async throws(TriremeError)
    {
        let silent = try await coordinator.rounds.learnReachableRanges(timeout: Self.timeout)
        let map = coordinator.rounds.router.map
        // A shard that does not answer gets nothing, unless no other one is left.
        let hasHeir = map.shards.contains { !emptied.contains($0.id) && silent[$0.id] == nil }
        let moves = try map.movesToBalance(emptying: hasHeir ? emptied + silent.keys : emptied).filter {
            $0.source == shard
        }
        var done = MoveProgress()
        let since = ContinuousClock.now
        for (place, move) in moves.enumerated() {
            let later = moves[(place + 1)...].reduce(0) { $0 + $1.ranges.count }
            var mover = Mover(coordinator, from: shard, to: move.target)
            mover.isTargetListed = true
            try await newShards.admit(move.target, isListed: true)
            done = try await mover.move(move.ranges, after: done) { tell($0.words(since: since, laterRanges: later)) }
        }
    }
}
