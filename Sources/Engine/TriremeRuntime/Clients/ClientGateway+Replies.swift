// Replies on their way from the executed batches to the clients that wait for them. The reactor's thread.
import TriremeCore
import TriremeStateMachine

extension ClientGateway {
    public var wantsReplies: Bool { true }

    public func executed(count: Int, replies: UnsafeRawBufferPointer, at place: OrderPosition) {
        guard let (port, commands) = takeOldest() else { return }
        precondition(count == commands.count, "a batch came back with another number of commands")
        defer { charge(port) }
        guard port.copies == 0 else {
            batchesAwaitingCopies += 1
            return port.held.add(executedSequence, commands, replies: replies, at: place)
        }
        answer(port, commands, replies: replies, at: place)
    }

    public func takesAnswers(_ queue: ReadQueue) -> Bool { ports[queue.place]?.overflow.isEmpty ?? false }
    public func answer(
        _ queue: ReadQueue, _ numbers: Range<UInt64>, replies: UnsafeRawBufferPointer, at place: OrderPosition
    ) {
        guard let port = ports[queue.place] else { return }
        port.readTimer.noteAnswered(from: numbers.lowerBound, now: clock())
        answer(port, numbers, replies: replies, at: place)
        charge(port)
    }
    public func refuse(_ queue: ReadQueue, _ numbers: Range<UInt64>, _ refusal: CommandOutcome.Refusal) {
        if let port = ports[queue.place] { fail(port, numbers, .refused(refusal)) }
    }

    public func skipped(batches: Int) {
        for _ in 0..<batches {
            if let (port, commands) = takeOldest() { answerUnknown(port, commands) }
        }
    }
    func answerUnknown(_ port: ClientPort, _ commands: Range<UInt64>) {
        guard port.copies == 0 else {
            batchesAwaitingCopies += 1
            return port.held.addUnknown(commands)
        }
        answer(port, commands, replies: nil)
    }

    public func copied(_ reach: CopyReach) {
        for port in ports {
            guard let port, port.held.count > 0 else { continue }
            let copies = port.copies + (port.addsQuorum ? reach.quorum : 0)
            batchesAwaitingCopies -= port.held.release(upTo: reach.reached(by: copies)) {
                answer(port, $0, replies: $1, at: $2)
            }
        }
    }

    /// Gives a client the replies to these commands, whether or not earlier ones have theirs; nil: their outcome stays unknown.
    package func answer(
        _ port: ClientPort, _ commands: Range<UInt64>, replies: UnsafeRawBufferPointer?, at place: OrderPosition = .none
    ) {
        guard let replies else { return fail(port, commands, .unknown(.unresolved)) }
        beginOutcomes(port, commands, at: place)
        // They lie as the ring has them, so most go there in one piece.
        let mayRefuse = refusals?.mayFindAny(in: replies) == true
        let isCopied = !mayRefuse && port.overflow.isEmpty && port.replies.push(all: replies)
        var (offset, stored) = (0, 0)
        while offset < replies.count {
            let length = UInt32(littleEndian: replies.loadUnaligned(fromByteOffset: offset, as: UInt32.self))
            let footprint = ReplyRing.footprint(length)
            if mayRefuse,
                let refusal = refusals?.refusal(
                    in: replies.baseAddress! + offset, isAnswer: commands.lowerBound >= ReplyRing.firstReadNumber)
            {
                ReplyRing.withFailure(.refused(refusal), count: 1) { deliver($0, footprint: $1, to: port) }
            } else if !isCopied {
                deliver(replies.baseAddress! + offset, footprint: footprint, to: port)
            }
            offset += footprint
            if length != ReplyRing.position { stored += 1 }
        }
        // Empty replies at the end of a batch are not stored.
        let count = commands.count
        guard stored < count else { return }
        withUnsafeBytes(of: (ReplyRing.empty.littleEndian, UInt32(count - stored).littleEndian)) {
            deliver($0.baseAddress!, footprint: 8, to: port)
        }
    }

    /// Tells a client why these commands have no reply.
    func fail(_ port: ClientPort, _ commands: Range<UInt64>, _ outcome: CommandOutcome) {
        beginOutcomes(port, commands, at: .none)
        ReplyRing.withFailure(outcome, count: commands.count) { deliver($0, footprint: $1, to: port) }
    }

    /// The entries that are delivered next answer these commands.
    private func beginOutcomes(_ port: ClientPort, _ commands: Range<UInt64>, at place: OrderPosition) {
        port.news.insert(.outcome)
        flushOverflow(port)
        ReplyRing.withJump(to: commands.lowerBound, at: place) { deliver($0, footprint: $1, to: port) }
    }

    private func deliver(_ entry: UnsafeRawPointer, footprint: Int, to port: ClientPort) {
        if !port.overflow.isEmpty || !port.replies.push(entry, footprint: footprint) {
            port.overflow.append(entry: UnsafeRawBufferPointer(start: entry, count: footprint))
        }
    }

    /// Replies that found the ring full follow in order once the client has made room. Returns whether any did.
    @discardableResult
    func flushOverflow(_ port: ClientPort) -> Bool {
        guard !port.overflow.isEmpty else { return false }
        // Either the client sees that room is wanted, or the room that it made is seen here.
        port.ask(forRoom: true)
        let moved = port.overflow.move(to: port.replies)

        if port.overflow.isEmpty {
            port.ask(forRoom: false)
            port.forgetLook()
            if port.reads.hasWaiting { wantsTurn = true }
        } else {
            port.news.insert(.outcome)
        }
        return moved
    }
    func charge(_ port: ClientPort) {
        let bytes = port.overflow.byteCount + port.held.byteCount
        if bytes != port.chargedBytes { budget?.set(&port.chargedBytes, toBytes: bytes) }
    }
}
