// Reads and positions in the fast client. The client's thread.
import TriremeRuntime

extension Client {
    /// Submits one read. The state machine's `answer(queries:replies:)` answers it at this replica, and nothing is logged.
    ///
    /// Its tag comes back exactly once, as a command's does. A client's reads are answered in their order, and so are its commands; a read
    /// and a command may overtake each other's outcomes.
    ///
    /// A read waits for the commands that this client submitted before it, and sees those that get a reply. It sees none of the client's later
    /// commands, unless earlier ones were still outstanding when it was submitted. A read that was refused had no effect, and may be repeated anywhere.
    ///
    /// - Parameter query: its bytes, no more than one batch holds; copied before the call returns.
    /// - Throws: ``TriremeError/Code/overloaded`` when there is no room: poll and try again. ``TriremeError/Code/commandTooLarge``,
    ///   ``TriremeError/Code/stopped``, or ``TriremeError/Code/wrongCluster`` for another cluster's position.
    ///
    /// Cost: one copy and one fence, without allocation.
    public mutating func submitRead(
        _ query: borrowing RawSpan, _ strength: ReadStrength = .linearizable, tag: UInt64
    ) throws(TriremeError) {
        try query.withUnsafeBytes { (bytes) throws(TriremeError) in try submitRead(bytes, strength, tag: tag) }
    }

    /// Submits one read that is in memory of one's own: see ``submitRead(_:_:tag:)-(RawSpan,_,_)``.
    public mutating func submitRead(
        _ query: UnsafeRawBufferPointer, _ strength: ReadStrength = .linearizable, tag: UInt64
    ) throws(TriremeError) {
        try check(queryBytes: query.count)
        var mode = try strength.mode(in: cluster)
        mode.followsCommands = base.hasOutstandingCommands
        if let refusal = base.read(query, mode: mode, tag: tag) { throw TriremeError(refusal) }
    }

    /// Submits one read, and sleeps while there is no room. It never throws: a refusal comes back as the tag's outcome.
    ///
    /// - Parameter body: takes the outcomes that arrive meanwhile.
    public mutating func sendRead(
        _ query: borrowing RawSpan, _ strength: ReadStrength = .linearizable, tag: UInt64,
        _ body: (UInt64, Outcome) -> Void
    ) {
        query.withUnsafeBytes { sendRead($0, strength, tag: tag, body) }
    }

    /// Submits one read that is in memory of one's own: see ``sendRead(_:_:tag:_:)-(RawSpan,_,_,_)``.
    public mutating func sendRead(
        _ query: UnsafeRawBufferPointer, _ strength: ReadStrength = .linearizable, tag: UInt64,
        _ body: (UInt64, Outcome) -> Void
    ) {
        while true {
            do {
                return try submitRead(query, strength, tag: tag)
            } catch {
                guard error.code == .overloaded else {
                    collectAll(body)
                    return body(tag, .refused(error))
                }
                // Only an outcome makes room for a read.
                if collect(waitingAtMost: .seconds(1), body) == 0, outstanding == 0 { awaitReadRoom() }
            }
        }
    }

    package func withdrawReads(at places: [Range<Int>]) { base.withdrawReads(at: places) }

    /// As ``collect(limit:waitingAtMost:_:)``, and with the position of each command and read that has a reply.
    @discardableResult @inlinable @inline(__always)
    public mutating func collectWithPositions(
        limit: Int = .max, waitingAtMost timeout: Duration? = nil, _ body: (UInt64, Outcome, CommandPosition?) -> Void
    ) -> Int {
        if let timeout { _ = try? wait(atMost: timeout) }
        return collectTellingReads(limit: limit) { tag, outcome, position, _ in body(tag, outcome, position) }
    }

    @inlinable @inline(__always)
    mutating func collectTellingReads(limit: Int, _ body: (UInt64, Outcome, CommandPosition?, _ isRead: Bool) -> Void)
        -> Int
    {
        let cluster = cluster
        return base.collect(limit: limit) { tag, outcome, place, isRead in
            switch outcome {
            case .executed(let reply):
                body(
                    tag, .reply(reply), CommandPosition(cluster: cluster, slot: place.slot, index: place.index), isRead)
            case .refused(let refusal): body(tag, .refused(TriremeError(refusal)), nil, isRead)
            case .unknown(let uncertainty): body(tag, .unknown(TriremeError(uncertainty)), nil, isRead)
            }
        }
    }
}
