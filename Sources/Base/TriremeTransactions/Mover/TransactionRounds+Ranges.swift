// What moves need of the shards: their steps, and where each shard says that its ranges are.
import TriremeBasics
import TriremeConfiguration
import TriremeRequests

extension TransactionRounds {
    package func send(_ step: MoveStep, to shard: Int) async throws(TriremeError) -> TransactionStanding {
        try await send(named: .move(step), to: shard)
    }
    package func send(_ step: StreamStep, to shard: Int) async throws(TriremeError) -> TransactionStanding {
        try await send(named: .stream(step), to: shard)
    }
    /// Its error names the shard.
    func send(named step: TransactionStep, to shard: Int) async throws(TriremeError) -> TransactionStanding {
        do { return try await send(step, to: shard, timeout: Transfer.stepTimeout) } catch { throw error.naming(shard) }
    }

    /// Sends the steps side by side, and returns a refusal if there is one.
    func sendAll(_ steps: [TransactionStep], to shard: Int) async throws(TriremeError) -> TransactionRefusal? {
        let lanes = min(steps.count, Transfer.piecesInFlight)
        return try await withTaskGroup(of: Swift.Result<TransactionRefusal?, TriremeError>.self) { group in
            for lane in 0..<lanes {
                group.addTask {
                    await send(stride(from: lane, to: steps.count, by: lanes).map { steps[$0] }, to: shard)
                }
            }
            for await result in group {
                if case .success(nil) = result { continue }
                return result
            }
            return .success(nil)
        }.get()
    }
    private func send(_ steps: [TransactionStep], to shard: Int) async
        -> Swift.Result<TransactionRefusal?, TriremeError>
    {
        do {
            for step in steps {
                if case .refused(let refusal) = try await send(named: step, to: shard) { return .success(refusal) }
            }
        } catch { return .failure(error) }
        return .success(nil)
    }

    /// `nil` from a shard that knows nothing of streams.
    package func streams(of shard: Int, _ strength: ReadStrength) async throws(TriremeError) -> StreamReport? {
        let answer = try await ask(named: .streams, of: shard, strength)
        return try? TransactionCoding.streamReports.decode(answer)
    }
    /// `nil` from a shard that cannot tell.
    package func sizes(of shard: Int) async throws(TriremeError) -> ShardSizes? {
        let answer = try await ask(named: .sizes, of: shard, .linearizable)
        return try? TransactionCoding.sizes.decode(answer)
    }
    private func ask(named inquiry: ShardInquiry, of shard: Int, _ strength: ReadStrength) async throws(TriremeError)
        -> [UInt8]
    {
        do { return try await ask(inquiry, of: shard, strength, timeout: Transfer.stepTimeout) } catch {
            throw error.naming(shard)
        }
    }

    /// `nil` from a shard that knows nothing of moves.
    @discardableResult package func learnRanges(of shard: Int, timeout: Duration) async throws(TriremeError)
        -> RangeReport?
    {
        let answer: [UInt8]
        do { answer = try await ask(.ranges, of: shard, timeout: timeout) } catch { throw error.naming(shard) }
        let report = try? TransactionCoding.rangeReports.decode(answer)
        router.atlas.learn(report?.runs ?? [])
        return report
    }

    /// Afterwards the atlas has every move that had finished before the call.
    ///
    /// - Returns: the shards that do not answer, and own no range.
    /// - Throws: where another shard does not answer, or where keys are in a shard that the atlas lacks.
    @discardableResult package func learnAllRanges(skipping skipped: Set<Int> = [], timeout: Duration)
        async throws(TriremeError) -> Set<Int>
    {
        let silent = try await learnReachableRanges(skipping: skipped, timeout: timeout)
        for shard in router.map.shards where !shard.ranges.isEmpty {
            if let failure = silent[shard.id] { throw failure }
            guard skipped.contains(shard.id) else { continue }
            throw TriremeError(.conflict, "shard \(shard.id) has got ranges meanwhile: try again")
        }
        return skipped.union(silent.keys)
    }

    /// The same without the moves between two shards that do not answer. Returns why each of those does not.
    package func learnReachableRanges(skipping skipped: Set<Int> = [], timeout: Duration) async throws(TriremeError)
        -> [Int: TriremeError]
    {
        let failures = await withTaskGroup(of: (Int, TriremeError?).self) { group in
            for shard in router.map.shards where !skipped.contains(shard.id) {
                group.addTask { (shard.id, await failureToLearnRanges(of: shard.id, timeout: timeout)) }
            }
            return await group.reduce(into: [Int: TriremeError]()) { $0[$1.0] = $1.1 }
        }
        let silences = Self.passing.union([.stopped, .diskFull, .damagedLog, .network])
        if let failure = failures.values.first(where: { Task.isCancelled || !silences.contains($0.code) }) {
            throw failure
        }
        return failures
    }

    /// Waits until the shard has no hand-over of these ranges open. The atlas then knows which of them it has.
    package func awaitHandOvers(of ranges: KeyRanges, at shard: Int) async throws(TriremeError) {
        let end = Tasks.now + Transfer.stepTimeout * 2
        while try await learnRanges(of: shard, timeout: Transfer.stepTimeout)?.undecided.overlaps(ranges) == true {
            guard Tasks.now < end, (try? await Tasks.sleep(for: .milliseconds(20))) != nil else {
                throw TriremeError(
                    .outcomeUnknown,
                    "shard \(shard) has voted for a hand-over, which stays open until the other shard answers: check that all shards run"
                )
            }
        }
    }

    /// The ranges with a move that their source or target has forgotten, as after a restore of copies from different moments. Call it after
    /// ``learnAllRanges(skipping:timeout:)``: each shard has to know by now what the atlas knew then.
    package func disputedRanges(skipping skipped: Set<Int> = [], timeout: Duration) async throws(TriremeError)
        -> KeyRanges
    {
        let known = router.atlas.places.runs.filter { $0.epoch > 0 }
        var disputed: [Int] = []
        for shard in known.isEmpty ? [] : router.map.shards.map(\.id) where !skipped.contains(shard) {
            guard let report = try await learnRanges(of: shard, timeout: timeout) else { continue }
            var own = RangePlaces()
            own.merge(report.runs)
            for run in known {
                disputed += run.ranges.filter { range in
                    let claims = own[range]?.shard ?? router.atlas.founder(ofRange: range) == shard
                    return own[range]?.epoch ?? 0 < run.epoch && (claims || run.shard == shard)
                        && !report.undecided.contains(range: range)
                }
            }
        }
        return KeyRanges(disputed)
    }

    /// Gives those of the ranges that are disputed to one shard, with the keys that it has of them. Returns them.
    package func settle(_ ranges: KeyRanges, at owner: Int, timeout: Duration) async throws(TriremeError) -> KeyRanges {
        guard router.atlas[owner] != nil else { throw router.map.unknown(owner) }
        let silent = try await learnAllRanges(timeout: timeout)
        let disputed = try await disputedRanges(skipping: silent, timeout: timeout).intersection(ranges)
        guard !disputed.isEmpty else { return disputed }
        let epoch = (router.atlas.places.runs.map(\.epoch).max() ?? 0) + 1
        let others = router.map.shards.map(\.id).filter { $0 != owner && !silent.contains($0) }
        // Epoch 0 changes nothing, and shows whether the owner would refuse. The owner is last, so the ranges stay disputed until then.
        for (shard, epoch) in [(owner, UInt32(0))] + (others + [owner]).map({ ($0, epoch) }) {
            guard
                case .refused(let refusal) = try await send(
                    .settle(disputed, owner: owner, epoch: epoch, at: shard), to: shard)
            else { continue }
            throw refusal.explanation(of: "the repair", at: shard).error
        }
        try await learnAllRanges(skipping: silent, timeout: timeout)
        guard try await !disputedRanges(skipping: silent, timeout: timeout).overlaps(disputed) else {
            throw TriremeError(
                .unavailable, "some of the ranges moved during the repair, and are still disputed: repeat it")
        }
        return disputed
    }

    private func failureToLearnRanges(of shard: Int, timeout: Duration) async -> TriremeError? {
        do {
            for other in Set(try await learnRanges(of: shard, timeout: timeout)?.runs.map(\.shard) ?? [])
            where !router.atlas.wasRemoved(other) {
                try await router.atlas.find(other)
            }
        } catch { return error.isShardRemoval ? nil : error }
        return nil
    }
}

extension TriremeError {
    package static var moveIsCancelled: TriremeError { TriremeError(.notSubmitted, Cause.moveCancelled.refusal()) }

    /// An error of a local replica does not say which shard it is about, and one of a remote link does not say whose user it means.
    package func naming(_ shard: Int) -> TriremeError {
        guard code != .unauthenticated else {
            return TriremeError(
                code,
                "shard \(shard) refuses the user that this host was started with: check its name, secret and permission",
                cause: self)
        }
        return isShardRemoval ? self : about("shard \(shard)")
    }
}
