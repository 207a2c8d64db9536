// A typed service as its ``Participant`` sees it during one step.
import TriremeConfiguration
import TriremeStateMachine
import TriremeWire

struct TypedContents<Service: TransactionalService>: ShardContents {
    let now: UInt64
    let version: Int
    private let service: UnsafeMutablePointer<Service>
    private let runtime: ServiceRuntime<Service>
    private let position: OrderPosition
    private let events: UnsafeMutablePointer<EventWriter>
    private let cause: EventWriter.Cause

    init(_ service: UnsafeMutablePointer<Service>, _ context: borrowing ServiceContext<Service>) {
        (self.service, runtime, now, version) = (
            service, context.runtime.takeUnretainedValue(), context.now, context.version
        )
        (position, events, cause) = (context.position, context.events, context.cause)
    }

    /// The session that has sent a step is not the transaction's, since anybody may finish it.
    private func context(version: Int) -> ServiceContext<Service> {
        ServiceContext(
            position: position, now: now, session: nil, version: version, runtime: runtime, events: events, cause: cause
        )
    }

    // MARK: Transactions

    private func decode(_ part: TransactionPart) throws(TransactionRefusal) -> Service.Command {
        guard
            part.bytes.withUnsafeBytes({
                runtime.rules?.commands?.allows($0) != false && !runtime.wires.command.isRefused(ordered: $0)
            }),
            let command = try? runtime.wires.command.decode(part.bytes), Service.version(of: command) <= version
        else {
            throw .unknownCommand(index: part.index)
        }
        return command
    }

    /// What the schema in force has of a reply, so that all members vote and commit alike ◆. It is empty for a case that some lack.
    private func known(ofReply bytes: [UInt8], to grammar: Grammar?) -> [UInt8] {
        grammar.map { bytes.withUnsafeBytes($0.trimmed) ?? [] } ?? bytes
    }

    func locks(of commands: [TransactionPart]) throws(TransactionRefusal) -> [KeyLock] {
        let locks = try commands.map(decode).map {
            KeyLock(
                Service.key(of: $0).lock,
                isShared: runtime.participant.hasQueues && Service.isReadOnly($0, version: version))
        }
        // The second vote on a key would not see the effect of the first.
        guard Set(locks.map(\.key)).count == locks.count else { throw .malformed }
        return locks
    }

    func vote(on commands: [TransactionPart], locks: [UInt64], of header: TransactionHeader) throws(TransactionRefusal)
        -> [TransactionPart]
    {
        // A migration waits until no vote is open.
        guard !runtime.awaitsMigration else { throw .mixedVersions }
        let (participant, wire) = (runtime.participant, runtime.wires.reply)
        let context = context(version: version)
        guard !participant.waiting.claims(locks, of: service.pointee, participant.core, runtime.timers, at: now) else {
            throw .locked
        }
        var replies: [TransactionPart] = []
        for part in commands {
            switch service.pointee.prepare(try decode(part), in: context) {
            case .no(let reply): throw .declined(reply: TransactionPart(index: part.index, bytes: wire.encode(reply)))
            case .yes(let reply):
                // ◆ After a yes, nothing may keep the commit from being ordered and decoded.
                let bytes = known(ofReply: wire.encode(reply), to: runtime.rules?.replies)
                guard bytes.count <= TransactionHeader.replyBytesMaximum / header.commandCount,
                    (try? wire.decode(bytes)) != nil
                else { throw .unfitReply(index: part.index) }
                replies.append(TransactionPart(index: part.index, bytes: bytes))
            }
        }
        return replies
    }

    func commit(_ vote: PreparedVote, replies bytes: [[UInt8]]) -> [TransactionPart]? {
        let wires = runtime.wires
        let replies = bytes.compactMap {
            try? wires.reply.decodeKnownFields(of: known(ofReply: $0, to: runtime.rules?.committedReplies))
        }
        guard replies.count == bytes.count else { return nil }
        // All shards commit under the version of their votes.
        var context = context(version: vote.version)
        for part in vote.commands {
            guard let command = try? wires.command.decode(part.bytes) else {
                preconditionFailure(
                    "\(Service.Command.self) has lost a case that a prepared transaction uses: start the program before this one"
                )
            }
            service.pointee.commit(command, replies: replies, in: &context)
            runtime.participant.committed.append(part.bytes)
        }
        return []
    }

    func noteRelease() {
        let participant = runtime.participant
        let moment = Moment(timestamp: now, slot: position.slot, index: position.index, version: version)
        for item in participant.waiting.takeCandidates(participant.core) {
            guard !item.isStale(runtime.timers), !participant.waiting.holds(item, of: service.pointee, participant.core)
            else { continue }
            events.pointee.cause = cause
            runtime.deliver(item, to: &service.pointee, at: moment, events: &events.pointee)
        }
    }

    /// A typed command waits at its sender, under a claim. So it has its own position, session and deadline when it is executed.
    func resume(_ command: [UInt8], isOverdue: Bool, audience: ReplyAudience) -> [UInt8]? { [] }

    // MARK: Moves

    private var movable: (any MovableService.Type)? { Service.self as? any MovableService.Type }
    var canMove: Bool { runtime.participant.canMove(version: version) }

    /// A timer belongs to the range of its first key ◆.
    private func timers(in ranges: KeyRanges) -> [UInt64: UInt64] {
        runtime.timers.times.filter { service.pointee.keys(ofTimer: $0.key)?.first.map(ranges.contains) ?? false }
    }

    func survey(_ ranges: KeyRanges) {}

    /// ◆ Such a timer would stay behind, and fire for a key that has left.
    private func checkTimersHaveKeys() throws(TransactionRefusal) {
        if let timer = runtime.timers.times.keys.filter({ service.pointee.keys(ofTimer: $0) == nil }).min() {
            throw .timerWithoutKeys(timer)
        }
    }
    private func leavingTimers(of ranges: KeyRanges) throws(TransactionRefusal) -> [UInt64: UInt64] {
        try checkTimersHaveKeys()
        // A timer that waits was due.
        return timers(in: ranges).mapValues { $0 == WaitingWork.parkedAt ? now : $0 }
    }

    func announce(_ change: RangeChange) { movable?.announce(change, in: context(version: version)) }

    func export(_ ranges: KeyRanges, bytesMaximum: Int) throws(TransactionRefusal) -> [UInt8] {
        let timers = try leavingTimers(of: ranges)
        return try runtime.known(
            ofCargo: movable?.export(ranges, timers: timers, of: service, in: context(version: version)))
    }

    func accepts(_ contents: [UInt8]) -> Bool {
        contents.withUnsafeBytes { runtime.rules?.moves?.allows($0) != false }
            && movable?.timers(in: contents)?.keys.allSatisfy { runtime.timers[$0] == nil } == true
    }

    func remove(_ ranges: KeyRanges) {
        removeRest(of: ranges)
        movable?.remove(ranges, from: service)
    }

    func insert(_ contents: [UInt8], of ranges: KeyRanges, sourceTime: UInt64) {
        for (timer, time) in movable?.insert(contents, into: service) ?? [:] {
            runtime.timers.set(timer, at: max(time, now + 1))
        }
    }

    // MARK: Streams

    private var streamable: (any StreamableService.Type)? { Service.self as? any StreamableService.Type }
    var canStream: Bool { runtime.participant.canStream(version: version) }

    func bytes(leaving ranges: KeyRanges) throws(TransactionRefusal) -> Int {
        try checkTimersHaveKeys()
        return 0
    }
    /// Such a timer might change parts that the shard does not own.
    func checkTakes(_ stream: RangeStream) throws(TransactionRefusal) { try checkTimersHaveKeys() }
    var hasLeanStreams: Bool { false }
    func beginLean(_ stream: RangeStream, isSource: Bool) {}
    func follow(_ journal: ChangeJournal?, hiding hidden: KeyRanges) { runtime.participant.journal = journal }

    func apply(_ piece: [UInt8], of stream: RangeStream) throws(TransactionRefusal) {
        guard let groups = try? PartGroup.lists.decode(piece) else { throw .unfitContents }
        for group in groups {
            guard group.cargo.withUnsafeBytes({ runtime.rules?.moves?.allows($0) != false }),
                streamable?.replace(parts: group.parts, by: group.cargo, in: service) == true
            else { throw .unfitContents }
        }
    }

    /// The timers.
    func exportRest(of stream: RangeStream) throws(TransactionRefusal) -> [UInt8] {
        let timers = try leavingTimers(of: stream.request.ranges)
        guard !timers.isEmpty else { return [] }
        return try runtime.known(ofCargo: streamable?.export(parts: [], timers: timers, of: service, version: version))
    }
    func accepts(rest: [UInt8]) -> Bool { rest.isEmpty || accepts(rest) }
    func removeRest(of ranges: KeyRanges) { for timer in timers(in: ranges).keys { runtime.timers.cancel(timer) } }
    func insert(rest: [UInt8], of stream: RangeStream, sourceTime: UInt64) {
        if !rest.isEmpty { insert(rest, of: stream.request.ranges, sourceTime: sourceTime) }
    }

    func clear(_ ranges: KeyRanges, from place: UInt64) -> (left: KeyRanges, next: UInt64) {
        let parts = streamable?.parts(of: ranges, from: place, limit: 256, in: service) ?? []
        // More ranges may have come since the walk began.
        guard let last = parts.last else { return (place == 0 ? KeyRanges([]) : ranges, 0) }
        streamable?.remove(parts: parts, from: service)
        return (ranges, last &+ 1)
    }
}
