// What moves need of the shards: their steps, and where each shard says that its ranges are.

extension TransactionRounds {
    func send(_ step: MoveStep, to shard: Int) async throws(TriremeError) -> TransactionStanding {
        do { return try await send(.move(step), to: shard, timeout: Transfer.stepTimeout) } catch {
            throw error.naming(shard)
        }
    }
    /// `nil` from a shard that knows nothing of moves.
    @discardableResult func learnRanges(of shard: Int, timeout: Duration) async throws(TriremeError) -> RangeReport? {
        let answer: [UInt8]
        do { answer = try await ask(.ranges, of: shard, timeout: timeout) } catch { throw error.naming(shard) }
        let report = try? TransactionCoding.rangeReports.decode(answer)
        router.atlas.learn(report?.runs ?? [])
        return report
    }

    /// Afterwards the atlas has every move that had finished before the call.
    ///
    /// - Throws: where a shard does not answer, or where keys are in a shard that the atlas lacks.
    package func learnAllRanges(timeout: Duration) async throws(TriremeError) {
        let failures = await withTaskGroup(of: TriremeError?.self) { group in
            for shard in router.map.shards {
                group.addTask { await failureToLearnRanges(of: shard.id, timeout: timeout) }
            }
            return await group.reduce(into: [TriremeError]()) { if let failure = $1 { $0.append(failure) } }
        }
        if let failure = failures.first { throw failure }
    }

    /// The ranges with a move that their source or target has forgotten, as after a restore of copies from different moments. Call it after
    /// ``learnAllRanges(timeout:)``: each shard has to know by now what the atlas knew then.
    package func disputedRanges(timeout: Duration) async throws(TriremeError) -> KeyRanges {
        let known = router.atlas.places.runs.filter { $0.epoch > 0 }
        var disputed: [Int] = []
        for shard in known.isEmpty ? [] : router.map.shards.map(\.id) {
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

    private func failureToLearnRanges(of shard: Int, timeout: Duration) async -> TriremeError? {
        do {
            for other in Set(try await learnRanges(of: shard, timeout: timeout)?.runs.map(\.shard) ?? []) {
                try await router.atlas.find(other)
            }
        } catch { return error }
        return nil
    }
}

extension TriremeError {
    /// An error of a local replica does not say which shard it is about, and one of a remote link does not say whose user it means.
    func naming(_ shard: Int) -> TriremeError {
        guard code != .unauthenticated else {
            return TriremeError(
                code,
                "shard \(shard) refuses the user that this host was started with: check its name, secret and permission",
                cause: self)
        }
        return message.contains("shard \(shard)")
            ? self : TriremeError(code, "shard \(shard): \(message)", cause: cause)
    }
}
