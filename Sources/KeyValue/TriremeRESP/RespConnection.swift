// One client's connection. Owned by its event loop's thread.
import NIOCore
import NIOTLS
import TriremeKeyValue
import TriremeRuntime

/// Reads commands from a socket, hands them to the replica, and writes the replies in the order of the commands.
///
/// Commands and reads of one client are nearly always completed in the order of their submission, so their replies need no queue: each is
/// appended to the output as it comes. What the front end answers itself waits in ``held`` until the commands before it have
/// their replies.
///
/// Reading is on demand: the next read is asked for when the input has been used up, not before. That is the back-pressure. It follows
/// the replica and not the client's reading, up to a bound.
package final class RespConnection: ChannelInboundHandler, RemovableChannelHandler {
    package typealias InboundIn = ByteBuffer
    package typealias OutboundOut = ByteBuffer

    let loop: RespLoop
    /// Place in the loop's table; in every tag.
    let index: Int
    /// Number of the client, as CLIENT ID gives it.
    let id: UInt64
    var name: [UInt8] = []
    /// What the client tells of its library.
    var library = (name: "", version: "")
    var address = ""
    var localAddress = ""
    let began: NIODeadline
    @exclusivity(unchecked) private(set) var lastRead: NIODeadline
    /// The client has asked for RESP3.
    @exclusivity(unchecked) var isResp3 = false

    @exclusivity(unchecked) private var context: ChannelHandlerContext?
    @exclusivity(unchecked) private var input = ByteBuffer()
    @exclusivity(unchecked) var output: ByteBuffer
    @exclusivity(unchecked) private var skip = RespSkip()
    @exclusivity(unchecked) private var share = RespLargeInput.Share()
    @exclusivity(unchecked) private var backoff = RespBackoff()
    @exclusivity(unchecked) private(set) var pipeline: RespPipeline = RespPipeline()
    @exclusivity(unchecked) private var stop = RespStop.none
    @exclusivity(unchecked) private var isWaitingForRead = false
    /// Whether the socket takes what is written, up to the low-water mark of what waits.
    @exclusivity(unchecked) private var isWritable = true
    @exclusivity(unchecked) var unread = RespUnread()
    @exclusivity(unchecked) var expected: RespExpected = RespExpected()
    /// MULTI has come, and its EXEC has not.
    @exclusivity(unchecked) var isInTransaction = false
    /// A command's outcome is gathered for the transaction, and not submitted or written.
    @exclusivity(unchecked) var isGathering = false
    /// A WATCH is in flight, or an EXEC that follows one.
    @exclusivity(unchecked) var isWatching = false
    @exclusivity(unchecked) var transaction = RespTransaction()
    @exclusivity(unchecked) var ending: RespEnding = RespEnding()
    private var inputClosedTimeout: Scheduled<Void>?

    /// Commands submitted and completed; they wrap around.
    @exclusivity(unchecked) private(set) var submitted: UInt32 = 0
    @exclusivity(unchecked) private var completed: UInt32 = 0
    @exclusivity(unchecked) private var held = RespHeldReplies()

    @exclusivity(unchecked) private var early = RespEarlyOutcomes()
    @exclusivity(unchecked) var route = RespRoute()
    @exclusivity(unchecked) var redirections: RespRedirections = RespRedirections()
    @exclusivity(unchecked) var sessions = RespSessions()
    @exclusivity(unchecked) var waiting = RespWaiting()
    @exclusivity(unchecked) var login: RespLogin = RespLogin()
    /// A reply waits for another thread, which checks a secret or probes nodes. The commands after it wait.
    @exclusivity(unchecked) var isPaused: Bool = false

    /// Whether the loop has it on its list of connections that wait for room in the sink.
    var isWaitingForSink = false
    /// Whether the loop has it on its list of connections that got completions.
    @exclusivity(unchecked) var isTouched = false
    var isClosed: Bool { context == nil }
    /// Whether something has come that was not taken yet.
    var hasInput: Bool { input.readableBytes > 0 }
    /// A command has no reply yet, or a reply waits for the client to read.
    var isBusy: Bool {
        owesReply || hasInput || isFlowing || !isWritable || context.map { buffered($0.channel) > 0 } == true
    }
    /// The connection is about to end, and more of its client's pipeline may come.
    var isFlowing: Bool {
        ending.awaitsPause && (ending.isTimingPause || loop.eventLoop.now - lastRead < RespEnding.pause)
    }
    private var owesReply: Bool { outstanding > 0 || isPaused || waiting.isUnderWay }
    private var takesCommands: Bool { ending.executesCommands && !waiting.isUnderWay && !isPaused }
    var inputBytes: Int { input.readableBytes }
    /// Whether the loop has memory for a command or a transaction that is larger than a batch.
    var takesLarge: Bool { loop.largeInput.hasRoom(for: share) }
    var outstanding: Int { Int(submitted &- completed) }
    /// Set while an overload may refuse its pipeline.
    var waitingSince: UInt64? { isClosed || owesReply ? nil : pipeline.waitingSince(nextNumber: submitted) }
    private var readsAhead: Bool { pipeline.readsAhead(nextNumber: submitted, inputBytes: inputBytes) }
    var nextTag: UInt64 { UInt64(index) << 32 | UInt64(submitted) }

    init(_ loop: RespLoop, index: Int, id: UInt64) {
        self.loop = loop
        self.index = index
        self.id = id
        began = loop.eventLoop.now
        lastRead = began
        output = loop.emptyBuffer
    }

    // MARK: Channel events

    package func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        (address, localAddress) = (Self.words(context.remoteAddress), Self.words(context.localAddress))
    }

    package func channelActive(context: ChannelHandlerContext) { read() }

    package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !isClosed, ending.takesCommands else { return }
        var bytes = unwrapInboundIn(data)
        if unread.counted > 0 { noteUnread(inputBytes: bytes.readableBytes) }
        let releasesReplies = ending.noteInput(bytes: bytes.readableBytes)
        if input.readableBytes == 0 {
            input = bytes
            if !owesReply { pipeline = RespPipeline(firstNumber: submitted) }
        } else {
            loop.largeInput.append(&bytes, to: &input)
        }
        if releasesReplies { flush() }
    }

    package func channelReadComplete(context: ChannelHandlerContext) {
        isWaitingForRead = false
        lastRead = loop.eventLoop.now
        resume()
        if outstanding &+ held.count > 1 || hasInput { ending.hasPipelined = true }
    }

    package func channelWritabilityChanged(context: ChannelHandlerContext) {
        isWritable = context.channel.isWritable
        guard isWritable else { return }
        endUnread()
        resume()
    }

    package func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .handshakeCompleted = event as? TLSUserEvent { return completeHandshake() }
        if event as? ChannelEvent == .inputClosed { noteInputClosed() }
    }
    private func noteInputClosed() {
        ending.noteInputClosed()
        resume()
        guard !isClosed else { return }
        inputClosedTimeout = loop.eventLoop.assumeIsolated().scheduleTask(
            in: .seconds(Int64(loop.configuration.inputClosedSeconds))
        ) { self.context?.close(promise: nil) }
    }

    package func channelInactive(context: ChannelHandlerContext) { close() }

    package func errorCaught(context: ChannelHandlerContext, error: any Error) {
        guard !survives(error) else { return }
        loop.logger.debug("connection ends", metadata: ["client": "\(address)", "error": "\(error)"])
        context.close(promise: nil)
    }

    // MARK: Input

    /// Takes commands from the input as long as there is room for what they cause.
    private func process() {
        guard !backoff.isWaiting(now: loop.eventLoop.now) else {
            stop = .sink
            return
        }
        var consumed = 0
        input.withUnsafeReadableBytes { bytes in
            while consumed < bytes.count, takesCommands {
                guard hasRoom else {
                    stop = .client
                    break
                }
                let rest = UnsafeRawBufferPointer(rebasing: bytes[consumed...])
                switch loop.parser.parse(rest, &skip, takesLarge: takesLarge) {
                case .command(let count):
                    guard execute() else {
                        stop =
                            exchange(&expected.isHeld, with: false)
                            ? .replies : waiting.hasCommandsBefore ? .copies : .sink
                        // It counts when it is done.
                        loop.commands &-= 1
                        return
                    }
                    consumed += count
                case .nothing(let count): consumed += count
                case .oversize(let count):
                    consumed += count
                    if skip.isWatch { transaction.isRefused = true } else { noteRefusal() }
                    if skip.isCrowded {
                        reply(RespError.crowded)
                    } else {
                        reply(RespError.oversize(limitBytes: loop.commandBytesMaximum))
                    }
                case .incomplete: return
                case .failed(let text):
                    reply(RespError.invalid(text))
                    ending.stopTakingCommands()
                }
            }
        }
        dropInput(bytes: consumed)
        if ending.isRefusing { countRefusals() }
    }

    /// Takes all commands from the input, and executes none.
    private func countRefusals() {
        var consumed = 0
        input.withUnsafeReadableBytes { bytes in
            while consumed < bytes.count, ending.isRefusing {
                switch loop.parser.parse(UnsafeRawBufferPointer(rebasing: bytes[consumed...]), &skip, takesLarge: false)
                {
                case .command(let count), .oversize(let count):
                    consumed += count
                    ending.countRefusal()
                case .nothing(let count): consumed += count
                case .incomplete: return
                case .failed: ending.stopTakingCommands()
                }
            }
        }
        dropInput(bytes: consumed)
    }

    @inline(__always)
    private func dropInput(bytes consumed: Int) {
        input.moveReaderIndex(forwardBy: consumed)
        if input.readableBytes == 0 {
            loop.largeInput.recycle(exchange(&input, with: loop.emptyBuffer))
        } else {
            loop.largeInput.shrink(&input)
        }
        loop.largeInput.set(&share, toBytes: input.readableBytes &+ transaction.heldBytes)
    }

    private var hasRoom: Bool {
        outstanding &+ held.count < loop.replyRoom.pipelineMaximum && !isOutputFull && !unread.isFull
    }
    private var isOutputFull: Bool { output.readableBytes &+ held.bytes >= loop.configuration.outputBytesMaximum }

    /// After a burst of input or completions: goes on where ``process()`` had to stop, writes what has gathered, then reads
    /// on or ends.
    func resume() {
        repeat {
            guard !isClosed else { return }
            if ending.isPassing, !owesReply { return passOn() }
            // Its turn will come.
            if isWaitingForSink, ending.takesCommands {
                if ending.needsReviewTimer { timeReview() }
                if readsAhead { read() }
                return write()
            }
            if stop == .none || hasRoom {
                stop = .none
                process()
            } else if stop == .sink || stop == .replies {
                // Its own replies come first, and then it hears of them.
                stop = .client
            }
            if ending.owesRefusals { writeRefusals() }
            if ending.isDue(owesReply: owesReply, isBlocked: stop != .none, hasInput: hasInput) { return end() }
            write()
            // Writing may have made the room that was missing.
        } while hasRoom && (stop == .client || stop == .copies && outstanding == 0)
        if stop == .sink, !isWaitingForSink {
            isWaitingForSink = true
            pipeline.noteWaiting(inputBytes: inputBytes, now: loop.eventLoop.now.uptimeNanoseconds)
            loop.waitForSink(self)
            if readsAhead { read() }
        }
        if unread.isFull, stop != .none { readWhileFull() }
        if ending.awaitsPause, !isClosed {
            if ending.needsReviewTimer { timeReview() }
            if !ending.isTimingPause, !owesReply, !hasInput { timePause() }
        }
        // Input that will not run is discarded, since its client may read no reply until it has written all.
        if stop == .none && takesCommands || !ending.takesCommands || ending.isRefusing { read() }
    }

    /// The client leaves too many replies unread. This finds out whether it is still writing, and so unable to read.
    private func readWhileFull() {
        loop.largeInput.set(&share, toBytes: inputBytes &+ transaction.heldBytes)
        if unread.isStillWriting, inputBytes >= RespUnread.readAheadBytes || !takesLarge { return watchBlockedWriter() }
        if takesLarge { read() }
    }

    private func timePause() {
        let timer = loop.eventLoop.assumeIsolated().scheduleTask(in: RespEnding.pause) {
            self.ending.stopTakingCommands()
            self.resume()
        }
        ending.timePause(with: timer)
    }

    private func timeReview() {
        let timer = loop.eventLoop.assumeIsolated().scheduleTask(in: RespEnding.reviewInterval) {
            self.ending.review(isBlocked: self.stop != .none)
            self.resume()
        }
        ending.timeReview(with: timer)
    }

    /// One of the refused commands may be an EXEC, which must not invite a retry without its WATCH.
    func beginRefusing(with text: StaticString) {
        ending.refuseRest(with: transaction.isWatched ? RespError.abortedPipeline : text)
    }

    /// Answers the commands that are not submitted yet with an error, up to the end of their pipeline. Then the connection ends.
    func refuseRest(with text: StaticString) {
        beginRefusing(with: text)
        if ending.isRefusing { (stop, backoff) = (.none, RespBackoff()) }
        resume()
    }

    private func writeRefusals() {
        while isWritable, !isClosed, !owesReply, let text = ending.takeRefusal() {
            output.writeStaticString(text)
            if isOutputFull { flush() }
        }
    }

    /// Refuses the commands that have come. If more of their pipeline may follow, the connection ends, so that none of it is executed.
    func refusePipeline() {
        guard waitingSince != nil else { return resume() }
        let isWhole: Bool = readsAhead || ending.isInputClosed
        pipeline.refuse()
        backoff = RespBackoff()
        resume()
        guard !isWhole else { return }
        ending.stopTakingCommands()
        resume()
    }

    /// Answers a command of a refused pipeline.
    func refuseForOverload() -> Bool {
        loop.configuration.overload.count(refused: 1)
        noteRefusal()
        return refuse(RespError.overloaded)
    }

    /// Replies that wait for a pause leave early only to make room for a command.
    private func write() { if !ending.awaitsPause || isOutputFull && stop != .none { flush() } }

    private func flush() {
        guard output.readableBytes > 0, let context, isWritable || isPiece() else { return }
        var bytes = output
        // Before it is written: a socket that takes it at once may say so, and call here again, during the write.
        output = loop.emptyBuffer
        context.writeAndFlush(wrapOutboundOut(bytes), promise: nil)
        // The storage is used again unless the socket still holds it, or it is large.
        if output.readableBytes == 0, bytes.capacity <= 65_536 {
            bytes.clear()
            output = bytes
        }
        if !isWritable { boundUnread(context.channel) }
    }

    /// Hands the channel and the last replies to a ``RespLinger``.
    private func end() {
        // TLS would hold the end back until the handshake is over.
        guard !login.awaitsHandshake else { return endNow() }
        guard let channel = context.take()?.channel else { return }
        loop.countAsClosing(channel)
        let replies = exchange(&output, with: loop.emptyBuffer)
        unread.given += replies.readableBytes
        let linger = RespLinger(
            replies: replies, isInputClosed: ending.isInputClosed,
            timeout: .seconds(Int64(loop.configuration.inputClosedSeconds)))
        // This fails only on a channel that is closed already.
        try? channel.pipeline.syncOperations.addHandler(linger, position: .before(self))
        if channel.isActive, !channel.isWritable { boundUnread(channel) }
    }

    /// The client notices nothing: its login, its WATCH, its MULTI and its unread input go along.
    private func passOn() {
        guard let context, let next = loop.successor?.adopt(in: context, after: self) else {
            ending.stopTakingCommands()
            return end()
        }
        (next.name, next.library, next.isResp3, next.route.isLocal) = (name, library, isResp3, route.isLocal)
        (next.login, next.transaction, next.isInTransaction) = (login, transaction, isInTransaction)
        (next.input, next.output, next.skip) = (input, output, skip)
        (next.isWaitingForRead, next.isWritable) = (isWaitingForRead, isWritable)
        (next.unread.received, next.ending.hasPipelined) = (unread.received, ending.hasPipelined)
        next.redirections = redirections
        close()
        context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
        if !isWritable { next.boundUnread(context.channel) }
        next.endIfUserChanged()
        if ending.isInputClosed { next.noteInputClosed() } else if context.channel.isActive { next.resume() }
    }

    /// The connection ends, whatever is under way on it.
    func endNow() {
        if let limiter = login.limiter { limiter.close(because: nil) } else { context?.close(promise: nil) }
    }

    private func read() {
        guard !isWaitingForRead, !ending.isInputClosed, let context else { return }
        isWaitingForRead = true
        context.read()
    }

    private func close() {
        context = nil
        stopWaiting()
        loop.admission?.cancelCheck(id: id)
        endUnread()
        inputClosedTimeout.take()?.cancel()
        ending.cancelTimers()
        input = loop.emptyBuffer
        output = loop.emptyBuffer
        held = RespHeldReplies()
        transaction.forget()
        loop.largeInput.set(&share, toBytes: 0)
        loop.remove(self)
    }

    // MARK: Commands and replies

    /// Submits the command in the loop's encoder. `false`: the replica has no room now.
    func submit() -> Bool {
        guard !isGathering else {
            gather(loop.encoder.command)
            return true
        }
        if pipeline.isRefused { return refuseForOverload() }
        let bytes = loop.encoder.command.count
        guard bytes <= loop.commandBytesMaximum else {
            noteRefusal()
            return refuse(RespError.oversize(limitBytes: loop.commandBytesMaximum))
        }
        var estimate = loop.forecast.estimate(loop.encoder.command, growth: expected.growth)
        if let estimate, !loop.replyRoom.admits(replyBytes: estimate.replyBytes, of: self) { return false }
        let number = submitted
        defer { if let estimate, submitted != number { loop.replyRoom.expect(estimate, of: number, self) } }
        if let own = loop.ownRanges, !loop.encoder.operation.hasOneKey || transaction.isWatched,
            sessions.current == nil,
            let isDone = spread(own, &estimate)
        {
            return isDone
        }
        if let session = sessions.current, let node = loop.configuration.node, loop.carriesSessions,
            let isDone = submitCarried(session.envelope, at: node)
        {
            return isDone
        }
        // A query has to fit into a batch. A longer one goes as a command.
        let isLarge = bytes > loop.queryBytesMaximum
        // ◆ Every replica has to learn of a WATCH.
        let needsLog = isLarge || sessions.current != nil || loop.encoder.operation == .fingerprint
        let (tag, isRead) = (nextTag, loop.encoder.operation.isRead && !needsLog)
        // ◆ A read of all keys would pass a write of this connection that waits for a lock.
        let isWide = loop.hasShards && !loop.encoder.operation.hasOneKey
        let way =
            isWide && loop.encoder.operation.readsAllKeys && route.hasLogged
            ? .later : route.way(isRead: isRead)
        waiting.hasCommandsBefore = way == .later
        let refusal: CommandOutcome.Refusal? =
            switch way {
            case .log: loop.submit(loop.encoder.command, sessions.current?.envelope, tag: tag)
            case .read(let mode): loop.read(mode, tag: tag)
            case .later: .overloaded
            }
        if isLarge, refusal == .overloaded, !loop.hasEarlierWaiters {
            backoff.begin(commandBytes: bytes, now: loop.eventLoop.now)
        }
        if isWide, refusal == nil {
            setFence(way, removesAll: estimate?.removesAll == true)
        }
        return finishSubmitting(refusal, way, isRead: isRead)
    }
    @inline(__always)
    func finishSubmitting(_ refusal: CommandOutcome.Refusal?, _ way: RespRoute.Way, isRead: Bool) -> Bool {
        switch refusal {
        case nil:
            sessions.noteSent(submitted)
            route.noteSent(submitted, way, isRead: isRead)
            submitted &+= 1
            return true
        case .overloaded: return false
        case let refusal?: reply(refusal)
        }
        noteRefusal()
        return true
    }

    /// A command's outcome.
    func complete(_ number: UInt32, _ outcome: CommandOutcome) {
        if loop.hasShards {
            if case .waiting(let ticket) = outcome.reply.flatMap(KeyValueRefusal.init) {
                return loop.awaitReply(ticket, to: number, ofConnection: index)
            }
            if !sessions.spares.isEmpty, repeatsAsGuest(number, after: outcome) { return }
        }
        guard number == completed else { return early.keep(outcome, of: number) }
        completeNext(outcome)
        while !early.isEmpty, let (outcome, reply) = early.take(completed) {
            if let reply { reply.withUnsafeBytes { completeNext(.executed($0)) } } else { completeNext(outcome) }
        }
    }
    /// - Parameter error: stands in place of the outcome's reply.
    func completeNext(_ outcome: CommandOutcome, error: String? = nil) {
        let error = loop.hasShards ? error ?? shardError(in: outcome.reply, of: completed) : nil
        let outcome = error == nil ? outcome : .refused(.overloaded)
        let number = completed
        route.noteCompleted(number)
        completed &+= 1
        if !expected.isEmpty, loop.replyRoom.settle(number, of: self)?.removesAll == true { logFlush(outcome) }
        guard !isClosed else { return }
        if isWatching, endWatch(number, outcome.reply) {
            return held.write(after: completed, to: &output)
        }
        if outcome.reply == nil, transaction.isWatched { noteRefusal() }
        let start = output.readableBytes
        if let text = (sessions.isEmpty ? nil : sessions.complete(number, outcome, in: loop.configuration.cluster))
            ?? error
        {
            output.writeString(text)
        } else if let bytes = outcome.reply {
            if mustDrop(replyBytes: bytes.count) {
                output.writeStaticString(RespError.noReplyRoom)
            } else {
                output.writeBytes(bytes)
            }
        } else {
            RespError.write(outcome, to: &output)
            if case .unknown(.ended) = outcome { ending.stopTakingCommands() }
        }
        if isWatching { endWatchedExec(number, replyAt: start) }
        held.write(after: completed, to: &output)
    }
    /// A reply of the front end itself, after those of the commands before it.
    func reply(_ text: StaticString) {
        if isGathering {
            gather(reply: UnsafeRawBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount))
        } else if outstanding == 0, !transaction.isSubmittingWatched {
            output.writeStaticString(text)
        } else {
            reply(text.withUTF8Buffer { Array($0) })
        }
    }

    func reply(_ bytes: [UInt8]) {
        if isGathering { return bytes.withUnsafeBytes { gather(reply: $0) } }
        let bytes = transaction.isSubmittingWatched ? RespError.abortedWatch(bytes) ?? bytes : bytes
        if outstanding == 0 {
            output.writeBytes(bytes)
            return
        }
        held.add(bytes, after: submitted)
    }
}
