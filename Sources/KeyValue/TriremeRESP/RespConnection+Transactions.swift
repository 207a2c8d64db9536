// Transactions. What comes between MULTI and EXEC is gathered here, and is one command of the log then: nothing comes between its parts at any
// replica. WATCH asks the log for a stamp of each key, and the transaction is executed only if they are still right.
import NIOCore
import TriremeKeyValue

extension RespConnection {
    /// An error before a command was understood: a transaction around it is executed no more.
    func refuseWhole(_ error: [UInt8]) -> Bool {
        if isInTransaction { transaction.isRefused = true }
        reply(error)
        return true
    }

    /// A command was not executed, or may not have been. A transaction may depend on it from WATCH on.
    func noteRefusal() { if isInTransaction || transaction.isWatched { transaction.isRefused = true } }
    /// As in Redis, a wrong subcommand is refused when it is queued.
    func refuseSubcommand(_ error: [UInt8]) {
        isGathering = false
        _ = refuseWhole(error)
    }

    /// A command within a transaction. What the front end answers itself is kept as its reply.
    func enqueue(_ found: RespCommandTable.Found) -> Bool {
        switch found.verb {
        case .multi, .exec, .discard, .watch, .quit, .reset: return perform(found)
        case .openSession, .runInSession, .closeSession: return refuseWhole(Array(RespError.sessionInTransaction.utf8))
        default: break
        }
        isGathering = true
        // WAIT has nothing to wait for: what it would wait for has not happened.
        let isDone = found.verb == .wait ? refuse(":\(loop.provider.copies.lowerBound - 1)\r\n") : perform(found)
        guard isGathering else { return true }
        isGathering = false
        guard isDone else { return false }
        guard transaction.encodedBytes <= loop.commandBytesMaximum else {
            return refuseWhole(Array(RespError.largeTransaction(limitBytes: loop.commandBytesMaximum).utf8))
        }
        guard transaction.encodedBytes <= loop.queryBytesMaximum || takesLarge else {
            return refuseWhole(RespError.crowded.withUTF8Buffer { Array($0) })
        }
        return refuse("+QUEUED\r\n" as StaticString)
    }
    /// Keeps a command instead of submitting it. Behind one that is refused nothing is kept, so that a client cannot have it grow.
    func gather(_ command: UnsafeRawBufferPointer) { if !transaction.isRefused { transaction.add(command) } }
    /// Keeps a reply for its place among the others.
    func gather(reply bytes: UnsafeRawBufferPointer) {
        guard bytes.count <= loop.commandBytesMaximum - 8 else {
            transaction.isRefused = true
            return
        }
        loop.encoder.begin(.say, count: 1)
        loop.encoder.add(bytes)
        gather(loop.encoder.command)
    }

    func beginTransaction() {
        guard !isInTransaction else { return reply(RespError.nestedTransaction) }
        isInTransaction = true
        transaction.before = (name, library, isResp3, route.isLocal)
        reply("+OK\r\n" as StaticString)
    }
    func discardTransaction() {
        guard isInTransaction else { return reply(RespError.discardWithoutMulti) }
        forgetTransaction()
        reply("+OK\r\n" as StaticString)
    }
    func forgetTransaction() {
        if let before = transaction.before { (name, library, isResp3, route.isLocal) = before }
        isInTransaction = false
        transaction.forget()
    }
    func endTransaction() -> Bool {
        guard isInTransaction else { return refuse(RespError.execWithoutMulti) }
        waiting.hasCommandsBefore = transaction.isWaiting
        guard !waiting.hasCommandsBefore else { return false }
        guard !transaction.isRefused else {
            forgetTransaction()
            return refuse(RespError.transactionDiscarded)
        }
        if transaction.count == 0 {
            reply("*0\r\n" as StaticString)
        } else {
            begin(.transaction, count: transaction.count)
            transaction.visit { loop.encoder.add($0) }
            let number = submitted
            transaction.isSubmittingWatched = transaction.isWatched
            defer { transaction.isSubmittingWatched = false }
            guard submit() else { return false }
            if submitted != number {
                transaction.before = nil
                if transaction.isWatched { transaction.noteWatchedExec(number) }
                isWatching = transaction.awaitsOutcome
            }
        }
        forgetTransaction()
        return true
    }

    // MARK: WATCH

    func watch() -> Bool {
        guard !isInTransaction else { return refuse(RespError.watchInTransaction) }
        guard transaction.watchedKeys + argumentCount - 1 <= KeyValueWatches.keysMaximum else {
            transaction.isRefused = true
            return refuse(RespError.manyWatchedKeys)
        }
        let keys = (1..<argumentCount).map { Array(argument($0)) }
        begin(.fingerprint, count: keys.count)
        for key in 1..<argumentCount { loop.encoder.add(argument(key)) }
        let number = submitted
        guard submit() else { return false }
        // Else it was refused, and that has been answered.
        if submitted != number {
            transaction.watch(keys, number: number)
            isWatching = true
        } else {
            transaction.isRefused = true
        }
        return true
    }
    /// The reply to the command with this number is the output from `start` on. If that refuses an EXEC after WATCH, it becomes an abort.
    func endWatchedExec(_ number: UInt32, replyAt start: Int) {
        guard transaction.endWatchedExec(number) else { return }
        isWatching = transaction.awaitsOutcome
        guard let abort = RespError.abortedWatch(output.readableBytesView.dropFirst(start)) else { return }
        output.moveWriterIndex(to: output.readerIndex + start)
        output.writeBytes(abort)
    }
    /// The command with this number is over. Returns whether it was a WATCH whose stamps these are: then it is answered.
    func endWatch(_ number: UInt32, _ stamps: UnsafeRawBufferPointer?) -> Bool {
        guard let keys = transaction.endWatch(number) else { return false }
        isWatching = transaction.awaitsOutcome
        guard let stamps else {
            if !keys.isEmpty { transaction.isRefused = true }
            return false
        }
        for (index, key) in keys.enumerated() where stamps.count >= (index + 1) * 8 && !transaction.isRefused {
            loop.encoder.begin(.unchanged, count: 2)
            key.withUnsafeBytes { loop.encoder.add($0) }
            loop.encoder.add(UnsafeRawBufferPointer(rebasing: stamps[index * 8..<index * 8 + 8]))
            transaction.addWatched(loop.encoder.command)
            if transaction.encodedBytes > loop.queryBytesMaximum, !takesLarge { transaction.isRefused = true }
        }
        guard transaction.encodedBytes <= loop.commandBytesMaximum else {
            transaction.isRefused = true
            output.writeString(RespError.largeTransaction(limitBytes: loop.commandBytesMaximum))
            return true
        }
        output.writeStaticString("+OK\r\n")
        return true
    }
}
