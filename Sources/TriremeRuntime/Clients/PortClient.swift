// The client's end of a port: commands go in with a tag, and each tag comes back once with its outcome. The library's `Client` and the
// RESP front end are both built on it. The client's thread.

/// The only user of its port. It allocates nothing and takes no lock after it is made.
///
/// It owns memory and must not be copied. Its owner calls ``leave()`` in place of a `deinit`: see ``TagTable/deallocate()``.
public struct PortClient {
    public let port: ClientPort
    @usableFromInline var tags: TagTable
    /// A tag was given up. A reactor that was left behind may still answer it, so the ring is read no more.
    @usableFromInline var hasGivenUp = false

    /// - Parameter capacity: commands that may be outstanding at a time.
    public init(port: ClientPort, capacity: Int) {
        self.port = port
        tags = TagTable(capacity: capacity)
    }
    /// What was submitted is carried out all the same; nobody gets its outcomes.
    public func leave() {
        port.leave()
        tags.deallocate()
    }

    /// Commands that were submitted and whose outcomes were not taken yet.
    @inlinable public var outstanding: Int { tags.count }
    @inlinable public var isFull: Bool { tags.count == tags.capacity }

    /// Copies a command that fits into a batch. Returns why it was not taken; else its tag comes back with its outcome.
    public mutating func submit(_ command: UnsafeRawBufferPointer, tag: UInt64) -> CommandOutcome.Refusal? {
        if let refusal = port.refusal { return refusal }
        guard !isFull, port.append(command) else { return .overloaded }
        tags.append(tag, count: 1)
        return nil
    }

    /// Copies as many commands of one length as there is room for. Their tags count up from `tag`.
    /// - Returns: how many were taken, or why none was.
    public mutating func submit(
        _ commands: UnsafeRawBufferPointer, each length: Int, tag: UInt64
    ) -> (taken: Int, refusal: CommandOutcome.Refusal?) {
        if let refusal = port.refusal { return (0, refusal) }
        let wanted = min(commands.count / length, tags.capacity - tags.count)
        var taken = 0
        while taken < wanted {
            let rest = UnsafeRawBufferPointer(rebasing: commands[taken * length..<wanted * length])
            let count = port.append(rest, each: length)
            guard count > 0 else { break }
            tags.append(tag &+ UInt64(taken), count: count)
            taken += count
        }
        return (taken, taken > 0 || commands.isEmpty ? nil : .overloaded)
    }

    /// Takes the outcomes that have arrived, and returns how many. `body` must not use this client.
    @inlinable @inline(__always)
    public mutating func poll(limit: Int, _ body: (UInt64, CommandOutcome) -> Void) -> Int {
        var reader = port.read(limit: hasGivenUp ? 0 : min(limit, tags.count))
        while let run = reader.next() {
            // Two loops, so that the one for replies is compiled without the other cases.
            if case .executed(let reply) = run.outcome {
                tags.remove(from: run.first, count: run.count) { body($0, .executed(reply)) }
            } else {
                let outcome = current(run.outcome)
                tags.remove(from: run.first, count: run.count) { body($0, outcome) }
            }
        }
        return port.finish(&reader)
    }

    /// As ``poll(limit:_:)``, but once the replica has ended, all that is outstanding has an unknown outcome.
    @discardableResult @inlinable @inline(__always)
    public mutating func collect(limit: Int = .max, _ body: (UInt64, CommandOutcome) -> Void) -> Int {
        // Asked first, since the last replies come before the end.
        let hasEnded = port.isClosed
        let wanted = max(0, min(limit, tags.count))
        let count = poll(limit: wanted, body)
        guard hasEnded else { return count }
        if count < wanted { hasGivenUp = true }
        for _ in count..<wanted { body(tags.removeFirst(), .unknown(.ended)) }
        return wanted
    }

    /// A stall's reason is worded in the present tense, so it is the one of this moment.
    @usableFromInline func current(_ outcome: CommandOutcome) -> CommandOutcome {
        if case .refused(.stalled) = outcome { .refused(.stalled(port.standstill)) } else { outcome }
    }
}
