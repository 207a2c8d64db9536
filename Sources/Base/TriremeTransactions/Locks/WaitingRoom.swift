// Lets commands, prepares and claims into one shard's queue, and serves them when their locks are free (PROTOCOL §19). The thread that executes.

/// Whoever has the votes and the ranges.
protocol LockKeeper {
    func isHeld(_ lock: KeyLock) -> Bool
    func isStuck(_ locks: [KeyLock], at now: UInt64) -> Bool
    func prepare(
        _ header: TransactionHeader, _ member: Int, _ commands: [TransactionPart], _ contents: some ShardContents
    )
        throws(TransactionRefusal) -> TransactionStanding
}

final class WaitingRoom {
    private let late: LateReplies?
    private(set) var queue: LockQueue = LockQueue()
    /// Since the replica's start.
    private(set) var waits: UInt64 = 0
    private(set) var timeouts: UInt64 = 0

    init(_ late: LateReplies?) { self.late = late }

    func restore(_ stored: LockQueue.Stored?) {
        queue = LockQueue(stored)
        late?.reset(to: stored)
    }

    // MARK: Transactions

    func share(_ keys: [UInt64], with id: TransactionHeader.ID) { queue.share(keys, with: id) }
    func release(_ id: TransactionHeader.ID) { queue.release(id) }
    /// The shard has said no, so a prepare that waits must never vote ◆.
    func cancel(_ id: TransactionHeader.ID) { queue.prolong(id, until: 0) }

    func prepareInTurn(
        _ header: TransactionHeader, _ member: Int, _ commands: [TransactionPart], _ contents: some ShardContents,
        at keeper: some LockKeeper
    ) throws(TransactionRefusal) -> TransactionStanding {
        do { return try keeper.prepare(header, member, commands, contents) } catch {
            guard error == .locked, queue.hasRoom else { throw error }
        }
        let locks = try contents.locks(of: commands)
        guard !keeper.isStuck(locks, at: contents.now) else { throw .locked }
        add(.prepare(header, member: member, commands: commands), locks, until: header.members[member].deadline)
        return .waiting
    }

    /// Of a prepare that has not voted yes, or of a claim. `nil` where the queue knows nothing of it.
    func standing(of id: TransactionHeader.ID, at keeper: some LockKeeper) -> TransactionStanding? {
        if let refusal = queue.refusal(of: id) { return .refused(refusal) }
        guard let waiter = queue[id] else { return nil }
        guard case .claim = waiter.work else { return .waiting }
        return waiter.locks.contains(where: keeper.isHeld) ? .waiting : .done
    }

    // MARK: Claims and commands

    func claim(_ id: TransactionHeader.ID, _ lock: KeyLock, at now: UInt64) throws(TransactionRefusal) {
        let until = now + LockQueue.claimMicroseconds
        if case .claim = queue[id]?.work {
            queue.prolong(id, until: until)
        } else {
            guard queue.hasRoom, queue[id] == nil else { throw .full }
            add(.claim(id), [lock], until: until)
        }
    }
    func withdraw(_ id: TransactionHeader.ID) { if case .claim = queue[id]?.work { cancel(id) } }

    /// Returns the command's ticket; `nil` where it cannot wait.
    func enqueue(
        _ command: UnsafeRawBufferPointer, locks: [KeyLock], session: UInt64?, wantsReply: Bool, at now: UInt64,
        _ keeper: some LockKeeper
    ) -> UInt64? {
        guard queue.hasRoom, !keeper.isStuck(locks, at: now) else {
            timeouts += 1
            return nil
        }
        let ticket = queue.nextTicket()
        add(
            .command(ticket: ticket, bytes: Array(command), session: session), locks,
            until: now + LockQueue.timeoutMicroseconds)
        if wantsReply || session != nil { late?.expect(ticket, isKept: session != nil) }
        return ticket
    }

    func dropCommands(of session: UInt64, replying reply: [UInt8]) {
        for waiter in queue.takeAll() {
            guard case .command(let ticket, _, session) = waiter.work else {
                queue.keep(waiter)
                continue
            }
            late?.deliver(reply, to: ticket)
            late?.forget(ticket)
        }
    }

    private func add(_ work: LockQueue.Waiter.Work, _ locks: [KeyLock], until: UInt64) {
        queue.keep(LockQueue.Waiter(work: work, locks: locks, until: until))
        waits += 1
    }

    // MARK: Serving

    /// Tries all waiters in their order, if keys may be free or a waiter's time is up.
    func serve(_ contents: some ShardContents, at keeper: some LockKeeper, mayBeFree: Bool) {
        queue.forgetRefusals(at: contents.now)
        guard queue.count > 0, mayBeFree || queue.dueAt <= contents.now else { return }
        for waiter in queue.takeAll() where !serve(waiter, contents, keeper) { queue.keep(waiter) }
    }

    /// Returns whether the waiter is done. The queue has only those before it that still wait.
    private func serve(_ waiter: LockQueue.Waiter, _ contents: some ShardContents, _ keeper: some LockKeeper) -> Bool {
        let isOverdue = waiter.until <= contents.now
        switch waiter.work {
        case .claim: return isOverdue
        case .prepare(let header, let member, let commands):
            // ◆ A shard that was asked has said no.
            guard !isOverdue else { return true }
            do { _ = try keeper.prepare(header, member, commands, contents) } catch {
                guard error != .locked else { return false }
                queue.keep(.init(id: header.id, reason: error, until: waiter.until))
            }
        case .command(let ticket, let bytes, let session):
            let isBlocked = waiter.locks.contains { keeper.isHeld($0) || queue.holdsBackCommand($0) }
            guard isOverdue || !isBlocked else { return false }
            if isBlocked { timeouts += 1 }
            let audience: ReplyAudience = session != nil ? .session : late?.isExpected(ticket) == true ? .own : .nobody
            guard let reply = contents.resume(bytes, isOverdue: isOverdue, audience: audience) else { return false }
            late?.deliver(reply, to: ticket)
            for old in session != nil ? queue.keep(.init(ticket: ticket, bytes: reply)) : [] { late?.forget(old) }
        }
        return true
    }
}
