// Sends a command or a read to the shard of its key, and again while the key is locked or when it has moved.

extension ShardRouter {
    /// The link repeats a command at its own shard until that one answers. Only a notice sends it to another one ◆.
    package nonisolated(nonsending) func submit(
        _ command: [UInt8], range: Int, deadline: Deadline?, timeout: Duration?, after first: FirstAttempt? = nil,
        claim: () -> KeyClaim? = { nil }
    ) async throws(TriremeError) -> ShardLink.Reply {
        try await following(range, timeout: timeout, first, claim) { (first, timeLeft) throws(TriremeError) in
            if let first {
                return try await first.outcome(timeout: timeLeft) { (link, timeLeft) throws(TriremeError) in
                    try await link.submit(command, deadline: deadline, timeout: timeLeft)
                }
            }
            return try await link(to: atlas.move(ofRange: range)?.shard, of: range).submit(
                command, deadline: deadline, timeout: timeLeft)
        }
    }

    /// - Parameter mayHaveMoved: whether a position of another shard may be that of a command for this key, after a move that this process
    ///   has not heard of.
    package nonisolated(nonsending) func read(
        _ query: [UInt8], range: Int, _ strength: ReadStrength, timeout: Duration?, mayHaveMoved: Bool = false,
        after first: FirstAttempt? = nil, claim: () -> KeyClaim? = { nil }
    ) async throws(TriremeError) -> ShardLink.Reply {
        try await following(range, timeout: timeout, first, claim) { (first, timeLeft) throws(TriremeError) in
            if let first {
                return try await first.outcome(timeout: timeLeft) { (link, timeLeft) throws(TriremeError) in
                    try await link.read(query, strength, timeout: timeLeft)
                }
            }
            guard let move = atlas.move(ofRange: range) else {
                let shard = atlas.founder(ofRange: range)
                let isForeign = mayHaveMoved && strength.position.map { $0.cluster != atlas[shard]?.cluster } == true
                return try await link(to: shard).read(query, isForeign ? .linearizable : strength, timeout: timeLeft)
            }
            let needed = floors.strength(strength, at: move.shard, revision: move.revision)
            let answer = try await link(to: move.shard, of: range).read(query, needed, timeout: timeLeft)
            if needed == .linearizable, strength != .linearizable {
                floors.note(answer.position, at: move.shard, revision: move.revision)
            }
            return answer
        }
    }

    @inline(__always) private nonisolated(nonsending) func following(
        _ range: Int, timeout: Duration?, _ first: FirstAttempt?, _ makeClaim: () -> KeyClaim?,
        attempt: nonisolated(nonsending) (FirstAttempt?, Duration?) async throws(TriremeError) -> ShardLink.Reply
    ) async throws(TriremeError) -> ShardLink.Reply {
        var (first, retries) = (first, Retries(timeout: timeout, elapsed: first?.elapsed ?? .zero))
        var claim: KeyClaim?
        defer { claim?.withdraw() }
        while true {
            let notice: ShardNotice
            let owner = first?.shard ?? atlas.owner(ofRange: range)
            do {
                return try await attempt(first.take(), retries.timeLeft)
            } catch {
                guard case .notice(let found) = error.refusal else {
                    guard await learns(ofRemovalFrom: error, of: owner), atlas.owner(ofRange: range) != owner else {
                        throw error
                    }
                    retries.beginAttempt()
                    continue
                }
                notice = found
            }
            if notice == .locked, claim == nil { claim = makeClaim() }
            if case .moved(let run) = notice, atlas.learn([run]), !Task.isCancelled {
                retries.beginAttempt()
            } else if notice == .locked,
                await claim?.wait(at: atlas.owner(ofRange: range), until: retries.waitsUntil) == true
            {
                retries.beginAttempt()
            } else if await !retries.pause() {
                throw TriremeError(.notice(notice))
            }
        }
    }

    @inline(__always) private nonisolated(nonsending) func link(to moved: Int?, of range: Int)
        async throws(TriremeError) -> any ShardLink
    {
        guard let moved else { return try link(to: atlas.founder(ofRange: range)) }
        try await atlas.find(moved)
        return try link(to: moved)
    }
}
