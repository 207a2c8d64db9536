// The form of the fast client in which no outcome gets lost. The client's thread.
import TriremeRuntime

extension Client {
    /// What became of a command.
    public enum Outcome {
        /// It was executed. The reply's memory is valid only during the call.
        case reply(UnsafeRawBufferPointer)
        /// It was not executed and will not be. The error says why.
        case refused(TriremeError)
        /// It may have been executed, and there is no reply.
        case unknown(TriremeError)
    }

    /// Submits one command, and sleeps while the replica has no room. Its tag comes back exactly once: in this call, in a later one, or in
    /// ``collect(limit:waitingAtMost:_:)``.
    ///
    /// Where the replica refuses the command at once, this waits for the earlier outcomes first, so that all stay in order.
    ///
    /// - Parameter body: takes the outcomes that arrive meanwhile.
    public mutating func send(_ command: borrowing RawSpan, tag: UInt64, _ body: (UInt64, Outcome) -> Void) {
        command.withUnsafeBytes { send($0, tag: tag, body) }
    }

    /// Submits one command that is in memory of one's own: see ``send(_:tag:_:)-(RawSpan,_,_)``.
    public mutating func send(_ command: UnsafeRawBufferPointer, tag: UInt64, _ body: (UInt64, Outcome) -> Void) {
        while true {
            do {
                return try submit(command, tag: tag)
            } catch {
                guard error.code == .overloaded else {
                    collectAll(body)
                    return body(tag, .refused(error))
                }
                if collect(body) == 0 { awaitRoom() }
            }
        }
    }

    /// Takes the outcomes that have arrived, in the order of submission. When the replica has ended, all that is outstanding is unknown.
    ///
    /// - Parameters:
    ///   - limit: how many at most.
    ///   - timeout: how long the thread sleeps if something is outstanding and nothing has arrived.
    /// - Returns: how many there were.
    @discardableResult @inlinable @inline(__always)
    public mutating func collect(
        limit: Int = .max, waitingAtMost timeout: Duration? = nil, _ body: (UInt64, Outcome) -> Void
    ) -> Int {
        if let timeout { _ = try? wait(atMost: timeout) }
        // The last replies come before the end.
        let hasEnded = isStopped
        let wanted = max(0, min(limit, tags.count))
        var reader = port.read(limit: wanted)
        while let (result, run) = reader.next() {
            if case .executed(let reply) = result {
                tags.removeFirst(run) { body($0, .reply(reply)) }
            } else {
                let outcome = outcome(of: result)
                tags.removeFirst(run) { body($0, outcome) }
            }
        }
        let count = port.finish(&reader)
        guard hasEnded else { return count }
        let outcome = Self.outcomeAtEnd
        tags.removeFirst(wanted - count) { body($0, outcome) }
        return wanted
    }

    /// Sleeps and takes outcomes until nothing is outstanding.
    @inlinable @inline(__always)
    public mutating func collectAll(_ body: (UInt64, Outcome) -> Void) {
        while outstanding > 0 { collect(waitingAtMost: .seconds(1), body) }
    }

    @usableFromInline static var outcomeAtEnd: Outcome { .unknown(.endedUnderWay) }
    @usableFromInline func outcome(of result: CommandResult) -> Outcome {
        switch result {
        case .executed(let reply): .reply(reply)
        case .unknown: .unknown(.unanswerable)
        case .faulty(.miscounted): .unknown(.miscounted)
        case .faulty(.tooLarge): .unknown(.replyTooLarge)
        case .refused: .refused(.diskFull)
        case .damaged: .refused(.damaged)
        case .standstill: .refused(.undecided(port.standstill))
        }
    }
}
