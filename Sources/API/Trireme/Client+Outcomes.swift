// The form of the fast client in which no outcome gets lost. The client's thread.
import TriremeRuntime

extension Client {
    /// Whether `onReplies` also reports each free buffer. Either the next submission finds one that came meanwhile, or it is reported.
    package func subscribe(toBuffers: Bool) { base.port.subscribe(toBuffers: toBuffers) }
    package mutating func collectRuns(limit: Int, _ body: (CommandOutcome, _ count: Int, OrderPosition) -> Void) -> Int
    { base.collectRuns(limit: limit, body) }

    /// What became of a command or a read.
    public typealias Outcome = RawOutcome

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
        send(tag: tag, body) { (client) throws(TriremeError) in try client.submit(command, tag: tag) }
    }
    @inline(__always)
    mutating func send(
        tag: UInt64, _ body: (UInt64, Outcome) -> Void, submit: (inout Client) throws(TriremeError) -> Void
    ) {
        while true {
            do {
                return try submit(&self)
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
        collectWithPositions(limit: limit, waitingAtMost: timeout) { tag, outcome, _ in body(tag, outcome) }
    }

    /// Sleeps and takes outcomes until nothing is outstanding.
    @inlinable @inline(__always)
    public mutating func collectAll(_ body: (UInt64, Outcome) -> Void) {
        while outstanding > 0 { collect(waitingAtMost: .seconds(1), body) }
    }
}
