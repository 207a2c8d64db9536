// A key-value store as its shard's `Participant` sees it during one step.
import Trireme

/// A vote only locks the keys and checks WATCH. The commit executes the commands at the time of the vote, and their replies are its outputs.
struct KeyValueContents: ShardContents {
    let now: UInt64
    let storeVersion: Int
    let store: UnsafeMutablePointer<KeyValueStore>
    let index: KeyValueRangeIndex
    let participant: Participant
    let reads: KeyValueWaitingReads
    let sessions: KeyValueSessions
    /// Whether somebody waits for the outputs.
    let isWanted: Bool

    private let lateBytes: LateBytes = LateBytes()

    /// Of the replies that this step has made for waiters. Those of sessions are state, so they count apart from those of one replica.
    private final class LateBytes {
        var own: Int = 0
        var ofSessions: Int = 0
    }
    private static var lateBytesMaximum: Int { 64 << 20 }

    init(
        now: UInt64, storeVersion: Int, store: UnsafeMutablePointer<KeyValueStore>, index: KeyValueRangeIndex,
        participant: Participant, reads: KeyValueWaitingReads, sessions: KeyValueSessions, isWanted: Bool
    ) {
        (self.now, self.storeVersion, self.store, self.index) = (now, storeVersion, store, index)
        (self.participant, self.reads, self.sessions, self.isWanted) = (participant, reads, sessions, isWanted)
    }

    /// Later versions vote and move alike, so shards work together during that upgrade.
    var version: Int { min(storeVersion, KeyValueShard.stepsVersion) }

    var hasTokens: Bool { storeVersion >= KeyValueWatches.firstVersion }

    func noteIfEmptied() { if exchange(&store.pointee.wasEmptied, with: false) { participant.noteEmptied(self) } }

    // MARK: Transactions

    func locks(of commands: [TransactionPart]) throws(TransactionRefusal) -> [KeyLock] {
        var locks: [KeyLock] = []
        for part in commands {
            let before = locks.count
            part.withCommand { command in
                guard command.operation != .transaction else { return }
                let isShared = command.operation.isRead && storeVersion >= KeyValueShard.queuesVersion
                command.visitKeys { locks.append(KeyLock(ShardKey($0).lock, isShared: isShared)) }
            }
            guard locks.count > before else { throw .unknownCommand(index: part.index) }
        }
        return locks
    }

    func vote(on commands: [TransactionPart], locks: [UInt64], of header: TransactionHeader) throws(TransactionRefusal)
        -> [TransactionPart]
    {
        for part in commands {
            var isChanged = false
            part.withCommand { isChanged = $0.operation == .unchanged && !store.pointee.holds($0) }
            if isChanged { throw .declined(reply: TransactionPart(index: part.index, bytes: [])) }
        }
        let fits = withUnsafePointer(to: store) {
            KeyValueStores($0, count: 1).haveRoom {
                for part in commands { part.withCommand($0) }
            } beside: {
                for part in participant.preparedCommands { part.withCommand($0) }
            }
        }
        guard fits else {
            throw .declined(
                reply: TransactionPart(
                    index: commands[0].index, bytes: KeyValueError.outOfMemory.withUTF8Buffer { Array($0) }))
        }
        return commands.map { TransactionPart(index: $0.index, bytes: []) }
    }

    func commit(_ vote: PreparedVote, replies: [[UInt8]]) -> [TransactionPart]? {
        // The version of the vote has no tokens, so this comes first.
        for part in vote.commands { part.withCommand(watchIfAsked) }
        // ◆ A key that was alive at the vote has not expired for these commands.
        store.pointee.moment.begin(timestamp: vote.since, version: vote.version, limits: store.pointee.limits)
        defer { store.pointee.moment.begin(timestamp: now, version: storeVersion, limits: store.pointee.limits) }
        var writer = ReplyWriter(capacity: 4_096)
        var (outputs, room) = ([TransactionPart](), store.pointee.limits.replyBytes)
        for part in vote.commands {
            var isRead = false
            part.withCommand { command in
                isRead = command.operation.isRead
                writer.beginBatch(count: 1, isWanted: isWanted && (room >= 0 || !isRead))
                run(command, &writer)
            }
            writer.finish()
            let output = writer.all.first
            room -= output?.count ?? 0
            // A write has been executed, so it must not get an error that says otherwise.
            let isKept = room >= 0 || !isRead && output?.count ?? 0 <= 1_024
            let bytes = isKept ? output ?? [] : isRead ? Self.longRead : Self.longWrite
            if isWanted, !bytes.isEmpty { outputs.append(TransactionPart(index: part.index, bytes: bytes)) }
            writer.removeAll()
        }
        return outputs
    }
    private static let longRead: [UInt8] = Array(
        "-ERR the replies of one shard exceed the limit of a reply: ask for less at a time\r\n".utf8)
    private static let longWrite: [UInt8] = Array(
        "-REPLYDROPPED the command was executed, and the replies of its shard exceed the limit of a reply\r\n".utf8)

    private func watchIfAsked(_ command: KeyValueCommand) {
        if command.operation == .fingerprint { store.pointee.watch(keysOf: command) }
    }

    private func run(_ command: KeyValueCommand, _ writer: inout ReplyWriter) {
        guard command.operation != .unchanged, writer.isWanted || !command.operation.isRead else { return }
        if index.isActive { command.visitKeys { index.note($0, in: store.pointee) } }
        // ◆ The vote has promised the room.
        withUnsafePointer(to: store) {
            let stores = KeyValueStores($0, count: 1)
            stores.unlimited { stores.run(command, &writer) }
        }
    }

    // MARK: Waiting

    /// The reads come first, since a write that waits may have followed them on their connection ◆.
    func noteRelease() {
        reads.review { $0.withUnsafeBytes { reply(to: $0, isLogged: false, isOverdue: false, audience: .own) } }
    }

    func resume(_ command: [UInt8], isOverdue: Bool, audience: ReplyAudience) -> [UInt8]? {
        command.withUnsafeBytes { reply(to: $0, isLogged: true, isOverdue: isOverdue, audience: audience) }
    }

    /// `nil` where the command has to go on waiting.
    func reply(to bytes: UnsafeRawBufferPointer, isLogged: Bool, isOverdue: Bool, audience: ReplyAudience) -> [UInt8]? {
        let session = KeyValueSessionCommand(bytes)
        guard let command = session == nil ? KeyValueCommand(bytes) : KeyValueSessionCommand.command(in: bytes) else {
            return []
        }
        if let reply = session.flatMap(sessions.earlierReply) { return reply }
        if let refusal = KeyValueRefusal(command, at: participant, isLogged: isLogged) {
            return refusal != .locked ? refusal.reply : isOverdue ? KeyValueRefusal.overdue.reply : nil
        }
        let (isRead, ranges) = (command.operation.isRead, session == nil ? [] : command.ranges)
        if let session,
            let refusal = sessions.refusal(
                of: session, in: ranges, hasMoved: ranges.contains(where: participant.hasSeenMove), at: now)
        {
            return refusal.reply
        }
        if isLogged { watchIfAsked(command) }
        guard audience != .nobody || !isRead else { return [] }
        // No budget of replies has counted these, and the commit may have made them long.
        let hasRoom = (audience == .session ? lateBytes.ofSessions : lateBytes.own) < Self.lateBytesMaximum
        guard hasRoom || !isRead else { return KeyValueRefusal.overdue.reply }
        if index.isActive, !isRead { command.visitKeys { index.note($0, in: store.pointee) } }
        var writer = ReplyWriter(capacity: 64)
        writer.beginBatch(count: 1, isWanted: audience != .nobody || session != nil)
        withUnsafePointer(to: store) { KeyValueStores($0, count: 1).run(command, &writer) }
        writer.finish()
        let reply = writer.all.first ?? []
        // A read may just be executed again.
        if let session, !isRead {
            sessions.keep(reply, to: session, range: ranges.count == 1 ? ranges[0] : nil, at: now)
            // ◆ The target of a lean stream may have got the session without this reply.
            if let journal = store.pointee.journal, ranges.contains(where: journal.covers) {
                journal.note(session: session.session)
            }
        }
        if audience == .session { lateBytes.ofSessions += reply.count } else { lateBytes.own += reply.count }
        return hasRoom || reply.count <= 1_024 ? reply : Self.longWrite
    }
}

extension TransactionPart {
    /// Does nothing for bytes that are not a command.
    fileprivate func withCommand(_ body: (KeyValueCommand) -> Void) {
        bytes.withUnsafeBytes { KeyValueCommand($0).map(body) }
    }
}
