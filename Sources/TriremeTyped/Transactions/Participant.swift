// One shard's side of transactions: it executes their steps with the service's `prepare` and `commit`. The thread that executes.
import Synchronization
import TriremeConfiguration
import TriremeStateMachine
import TriremeWire

/// Tells a host whether a shard has records of transactions, so that nobody has to ask an idle shard.
package final class TransactionSignal: Sendable {
    private let state: Atomic<Bool> = Atomic(false)

    package init() {}
    package fileprivate(set) var hasRecords: Bool {
        get { state.load(ordering: .relaxed) }
        set { state.store(newValue, ordering: .relaxed) }
    }
}

@usableFromInline final class Participant {
    private struct Stored {
        var votes: VoteTable.Stored
        var waiting: WaitingWork
        var pauses: Pauses
        var transactionsVersion: Int
    }
    private struct OtherVersion: Error, CustomStringConvertible { let description: String }
    private static let storedWire: Wire<Stored> = TransactionCoding.wire()

    @usableFromInline @exclusivity(unchecked) private(set) var hasLocks: Bool = false
    private var votes: VoteTable = VoteTable()
    private var waiting: WaitingWork = WaitingWork()
    private var pauses: Pauses = Pauses()
    private var transactionsVersion: Int = 0
    private let signal: TransactionSignal?

    init(signal: TransactionSignal?) {
        self.signal = signal
        publish()
    }
    private func publish() {
        hasLocks = votes.hasLocks
        signal?.hasRecords = !votes.isEmpty
    }

    @usableFromInline func isLocked(_ key: ShardKey) -> Bool { votes.isLocked(key.lock) }

    /// Empty for any other bytes, and for a probe while the shard takes no steps.
    @usableFromInline func answer(inquiry bytes: UnsafeRawBufferPointer, takesSteps: Bool) -> [UInt8] {
        switch TransactionCoding.notice(from: bytes) {
        case .backlog: TransactionCoding.backlogs.encode(votes.backlog)
        case .probe: takesSteps ? [1] : []
        case .locked, nil: []
        }
    }

    // MARK: Steps

    /// Returns the reply, which is empty for bytes that are not a step.
    @usableFromInline func execute<Service: TransactionalService>(
        step bytes: UnsafeRawBufferPointer, of service: inout Service, in context: borrowing ServiceContext<Service>
    ) -> [UInt8] {
        guard context.version >= Service.transactionsVersion, let step = TransactionCoding.step(from: bytes) else {
            return []
        }
        transactionsVersion = Service.transactionsVersion
        var standing = TransactionStanding.done
        switch step {
        case .prepare(let header, let member, let commands):
            standing = votes.standing(of: header.id) ?? prepare(header, member, commands, service, context)
            // No other vote is needed.
            if header.members.count == 1, case .prepared(let parts, _) = standing {
                commit(header.id, parts.map(\.bytes), &service, context)
                standing = votes.standing(of: header.id) ?? standing
            }
        case .ask(let id, let deadline): standing = votes.ask(id, deadline: deadline, at: context.now)
        case .commit(let id, let replies): commit(id, replies, &service, context)
        case .abort(let id, let deadline):
            standing = votes.abort(id, deadline: deadline, at: context.now)
            resume(&service, context)
        case .forget(let sweep): votes.forget(sweep, at: context.now)
        case .pause(let id, let microseconds): pauses.begin(id, microseconds: microseconds, at: context.now)
        case .resume(let id): if !pauses.end(id) { standing = .forgotten }
        }
        publish()
        return TransactionCoding.standings.encode(standing)
    }

    private func prepare<Service: TransactionalService>(
        _ header: TransactionHeader, _ member: Int, _ parts: [TransactionPart], _ service: Service,
        _ context: borrowing ServiceContext<Service>
    ) -> TransactionStanding {
        guard header.members.indices.contains(member),
            (1...TransactionHeader.commandsMaximum).contains(header.commandCount),
            (1...header.commandCount).contains(parts.count),
            header.members.count > 1 || parts.count == header.commandCount
        else { return .refused(.malformed) }
        if let refusal = votes.refusal(ofDeadline: header.members[member].deadline, at: context.now) {
            return .refused(refusal)
        }
        guard header.members.count == 1 || pauses.admits(at: context.now) else { return .refused(.paused) }
        let wires = context.runtime.takeUnretainedValue().wires
        var commands: [Service.Command] = []
        for part in parts {
            guard let command = try? wires.command.decode(part.bytes), Service.version(of: command) <= context.version
            else {
                return .refused(.unknownCommand(index: part.index))
            }
            commands.append(command)
        }
        let locks = commands.map { Service.key(of: $0).lock }
        // The second vote on a key would not see the effect of the first.
        guard Set(locks).count == locks.count else { return .refused(.malformed) }
        guard !locks.contains(where: votes.isLocked),
            !waiting.claims(locks, of: service, votes, context.runtime.takeUnretainedValue().timers, at: context.now)
        else {
            return .refused(.locked)
        }
        let own = context.ofTransaction(version: context.version)
        var replies: [TransactionPart] = []
        for (part, command) in zip(parts, commands) {
            switch service.prepare(command, in: own) {
            case .no(let reply):
                return .refused(.declined(reply: TransactionPart(index: part.index, bytes: wires.reply.encode(reply))))
            case .yes(let reply):
                // ◆ After a yes, nothing may keep the commit from being ordered and decoded.
                let bytes = wires.reply.encode(reply)
                guard bytes.count <= TransactionHeader.replyBytesMaximum / header.commandCount,
                    (try? wires.reply.decode(bytes)) != nil
                else { return .refused(.unfitReply(index: part.index)) }
                replies.append(TransactionPart(index: part.index, bytes: bytes))
            }
        }
        votes.add(
            .init(
                header: header, member: member, commands: parts, replies: replies, locks: locks,
                version: context.version, since: context.now))
        return .prepared(replies: replies, version: context.version)
    }

    private func commit<Service: TransactionalService>(
        _ id: TransactionHeader.ID, _ bytes: [[UInt8]], _ service: inout Service,
        _ context: borrowing ServiceContext<Service>
    ) {
        guard let vote = votes[prepared: id] else { return }
        let wires = context.runtime.takeUnretainedValue().wires
        let replies = bytes.compactMap { try? wires.reply.decode($0) }
        guard replies.count == bytes.count, replies.count == vote.header.commandCount else { return }
        // All shards commit under the version of their votes.
        var own = context.ofTransaction(version: vote.version)
        for command in vote.commands.compactMap({ try? wires.command.decode($0.bytes) }) {
            service.commit(command, replies: replies, in: &own)
        }
        votes.finish(id, replies: bytes)
        resume(&service, context)
    }

    // MARK: Timers and ends of sessions

    /// Returns whether the item waits for locks.
    func postpones(_ item: WaitingWork.Item, of service: some ReplicatedService) -> Bool {
        guard hasLocks, let service = service as? any TransactionalService else { return false }
        return waiting.holds(item, of: service, votes)
    }

    private func resume<Service: TransactionalService>(
        _ service: inout Service, _ context: borrowing ServiceContext<Service>
    ) {
        let runtime = context.runtime.takeUnretainedValue()
        let moment = Moment(
            timestamp: context.now, slot: context.position.slot, index: context.position.index, version: context.version
        )
        for item in waiting.takeCandidates(votes) {
            guard !item.isStale(runtime.timers), !waiting.holds(item, of: service, votes) else { continue }
            context.events.pointee.cause = context.cause
            runtime.deliver(item, to: &service, at: moment, events: &context.events.pointee)
        }
    }

    // MARK: Snapshots

    /// `nil` until the shard has had a transaction, so that an earlier program reads its snapshots until then.
    private var stored: Stored? {
        let votes = votes.stored
        return votes.finishedCount == 0 && votes.prepared.isEmpty && pauses.isEmpty
            ? nil : Stored(votes: votes, waiting: waiting, pauses: pauses, transactionsVersion: transactionsVersion)
    }
    var digest: UInt64 { stored.map(Self.storedWire.digest) ?? 0 }

    func write(to writer: inout SnapshotWriter) throws {
        if let stored { try Self.storedWire.write(stored, to: &writer) }
    }
    /// Reads the rest of the snapshot.
    func restore(from reader: inout SnapshotReader, transactionsVersion own: Int) throws {
        let stored = reader.leftBytes == 0 ? nil : try Self.storedWire.read(from: &reader)
        if let found = stored?.transactionsVersion, found != own {
            throw OtherVersion(
                description:
                    "the snapshot has transactions since version \(found), and this program's transactionsVersion is \(own): set it to \(found)"
            )
        }
        transactionsVersion = own
        (votes, waiting) = (VoteTable(stored?.votes ?? .init()), stored?.waiting ?? WaitingWork())
        pauses = stored?.pauses ?? Pauses()
        publish()
    }
}

extension ServiceContext {
    /// The session that has sent a step is not the transaction's, since anybody may finish it.
    fileprivate func ofTransaction(version: Int) -> ServiceContext {
        ServiceContext(
            position: position, now: now, session: nil, version: version, runtime: runtime.takeUnretainedValue(),
            events: events, cause: cause)
    }
}
