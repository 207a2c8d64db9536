// A command's or a read's place in the queue of a locked key (PROTOCOL §19). Later transactions stand back until it has gone through.

package struct KeyClaim {
    private let coordinator: Coordinator
    private let lock: KeyLock
    private let id: TransactionHeader.ID = .random()
    /// Where the claim stands, and when it was last sent.
    private var sent: (shard: Int, at: ContinuousClock.Instant)?

    package init(_ lock: KeyLock, through coordinator: Coordinator) {
        (self.lock, self.coordinator) = (lock, coordinator)
    }

    /// Returns whether the key has become free. It returns false at once where the shard takes no claims from this caller.
    package mutating func wait(at shard: Int, until end: ContinuousClock.Instant) async -> Bool {
        if sent?.shard != shard { withdraw() }
        let (rounds, renewal) = (coordinator.rounds, Duration.microseconds(LockQueue.claimMicroseconds / 3))
        guard Tasks.now < end, await coordinator.hasQueues([shard], timeout: max(.zero, end - Tasks.now)) else {
            return false
        }
        while Tasks.now < end, !Task.isCancelled {
            if sent.map({ $0.at + renewal <= Tasks.now }) ?? true {
                sent = (shard, Tasks.now)
                guard
                    let standing = try? await rounds.send(
                        .claim(id, lock), to: shard, timeout: max(.zero, end - Tasks.now))
                else {
                    return false
                }
                guard standing == .waiting else { return standing == .done }
            }
            if await rounds.awaitTurn(of: id, at: shard, until: min(end, Tasks.now + renewal), isClaim: true) != nil {
                return true
            }
        }
        return false
    }

    /// The caller does not wait for that.
    package mutating func withdraw() {
        guard let shard = sent.take()?.shard else { return }
        Tasks.start { [rounds = coordinator.rounds, id] in
            _ = try? await rounds.send(.withdraw(id), to: shard, timeout: .seconds(1))
        }
    }
}
