// The client's end of a port: commands and reads go in with a tag, and each tag comes back once with its outcome. The library's `Client` and the
// RESP front end are both built on it. The client's thread.
import TriremeRequests
import TriremeStateMachine

/// The only user of its port. It allocates nothing and takes no lock after it is made.
///
/// It owns memory and must not be copied. Its owner calls ``leave()`` in place of a `deinit`: see ``TagTable/deallocate()``.
public struct PortClient {
    public let port: ClientPort
    @usableFromInline var tags: TagTable
    @usableFromInline var readTags: TagTable
    private var reads: ReadRing.Writer
    private var window: ReplyWindow
    private var commandLimit: FlightLimit
    private var readLimit: FlightLimit
    /// What the ring had handed out at the last poll, and the answers to reads since.
    @usableFromInline var takenBytes: UInt64 = 0
    /// A tag was given up. A reactor that was left behind may still answer it, so the ring is read no more.
    @usableFromInline var hasGivenUp = false

    /// - Parameters:
    ///   - capacity: commands and reads that may be outstanding at a time.
    ///   - expectedBytes: fewer commands may be if replies like the recent ones would add up to more.
    public init(port: ClientPort, capacity: Int, expectedBytes: Int = .max) {
        window = ReplyWindow(first: 64, counts: 16...max(16, capacity), expectedBytes: expectedBytes)
        self.port = port
        commandLimit = FlightLimit(targetNanoseconds: port.flightNanoseconds)
        readLimit = commandLimit
        tags = TagTable(capacity: capacity)
        readTags = TagTable(capacity: capacity, firstNumber: ReplyRing.firstReadNumber)
        reads = ReadRing.Writer(port.reads.ring)
    }
    /// What was submitted is carried out all the same; nobody gets its outcomes.
    public func leave() {
        port.leave()
        tags.deallocate()
        readTags.deallocate()
    }

    /// Commands and reads that were submitted and whose outcomes were not taken yet.
    @inlinable public var outstanding: Int { tags.count &+ readTags.count }
    /// Whether only an outcome makes room for another command.
    public var isFull: Bool { room <= 0 }
    private var room: Int { min(tags.capacity &- outstanding, min(window.limit, commandLimit.count) &- tags.count) }
    /// The room for commands that can wait unnoticed. Replies that wait for copies may never come, so they hold nothing up.
    public var provenRoom: Int { port.copies == 0 ? window.proven - tags.count : tags.capacity }
    public var hasOutstandingCommands: Bool { tags.count > 0 }
    /// A request that has less time left would probably get its reply too late.
    package var neededNanoseconds: UInt64 { max(commandLimit.neededNanoseconds, readLimit.neededNanoseconds) }

    /// Only the client of a program's own thread has this order of reads.
    private var mayPollLate: Bool { port.reads.precedes == .ownCommands }

    @inline(__always) private mutating func noteSubmitted(_ tag: UInt64, count: Int) {
        tags.append(tag, count: count)
        guard tags.count >= commandLimit.beginsAt else { return }
        port.commandTimer.begin(
            &commandLimit, inFlight: tags.count, nextNumber: mayPollLate ? tags.nextNumber : nil, clock: port.clock)
    }

    /// Copies a command. One that no batch holds travels in pieces. Returns why it was not taken; else its tag comes back with its outcome.
    public mutating func submit(_ command: UnsafeRawBufferPointer, tag: UInt64) -> CommandOutcome.Refusal? {
        guard command.count <= port.batchedBytes else { return submit(command, Envelope(), tag: tag) }
        if let refusal = port.refusal { return refusal }
        guard !isFull, port.append(command) else { return .overloaded }
        noteSubmitted(tag, count: 1)
        return nil
    }

    /// Copies as many commands of one length as there is room for. Their tags count up from `tag`.
    /// - Returns: how many were taken, or why none was.
    public mutating func submit(
        _ commands: UnsafeRawBufferPointer, each length: Int, tag: UInt64
    ) -> (taken: Int, refusal: CommandOutcome.Refusal?) {
        guard length <= port.batchedBytes else { return submit(commands, each: length, Envelope(), tag: tag) }
        if let refusal = port.refusal { return (0, refusal) }
        let wanted = min(commands.count / length, room)
        var taken = 0
        while taken < wanted {
            let rest = UnsafeRawBufferPointer(rebasing: commands[taken * length..<wanted * length])
            let count = port.append(rest, each: length)
            guard count > 0 else { break }
            noteSubmitted(tag &+ UInt64(taken), count: count)
            taken += count
        }
        return (taken, taken > 0 || commands.isEmpty ? nil : .overloaded)
    }

    /// Whether commands of this length can be written in place.
    public func packs(_ length: Int) -> Bool {
        length > 0 && length <= port.batchedBytes && PackedCommands.stride(length) == length
    }

    /// Has as many of them written in place as fit into one batch.
    public mutating func submit(
        count: Int, each length: Int, tag: UInt64, _ fill: (UnsafeMutableRawBufferPointer) -> Void
    ) -> (taken: Int, refusal: CommandOutcome.Refusal?) {
        if let refusal = port.refusal { return (0, refusal) }
        guard !isFull, case let taken = port.append(count: min(count, room), each: length, fill), taken > 0 else {
            return (0, .overloaded)
        }
        noteSubmitted(tag, count: taken)
        return (taken, nil)
    }

    /// From here on only the reactor's thread uses this client, so its reads wake nobody. An agent relies on the room that it is offered, so it has no limit.
    package mutating func moveToReactor() {
        reads.isOnReactor = true
        (commandLimit, readLimit) = (FlightLimit(targetNanoseconds: 0), FlightLimit(targetNanoseconds: 0))
    }

    /// The same for a command with a session or a deadline.
    public mutating func submit(
        _ command: UnsafeRawBufferPointer, _ envelope: Envelope, tag: UInt64
    ) -> CommandOutcome.Refusal? {
        if let refusal = port.refusal { return refusal }
        guard !isFull, port.append(command, each: command.count, envelope) == 1 else { return .overloaded }
        noteSubmitted(tag, count: 1)
        return nil
    }

    /// The same for commands of one length that share an envelope. Their numbers count up, as far as their session's window reaches.
    public mutating func submit(
        _ commands: UnsafeRawBufferPointer, each length: Int, _ envelope: Envelope, tag: UInt64
    ) -> (taken: Int, refusal: CommandOutcome.Refusal?) {
        if let refusal = port.refusal { return (0, refusal) }
        let wanted = min(commands.count / length, room, envelope.room)
        var (taken, envelope) = (0, envelope)
        while taken < wanted {
            let rest = UnsafeRawBufferPointer(rebasing: commands[taken * length..<wanted * length])
            let count = port.append(rest, each: length, envelope)
            guard count > 0 else { break }
            noteSubmitted(tag &+ UInt64(taken), count: count)
            taken += count
            if envelope.session != 0 { envelope.number += UInt64(count) }
        }
        return (taken, taken > 0 || commands.isEmpty ? nil : .overloaded)
    }

    /// Submits commands of one length, each with its own envelope.
    public mutating func submit(
        _ commands: UnsafeRawBufferPointer, each length: Int, envelopes: UnsafeBufferPointer<Envelope>, tag: UInt64
    ) -> (taken: Int, refusal: CommandOutcome.Refusal?) {
        if let refusal = port.refusal { return (0, refusal) }
        let wanted = min(envelopes.count, room)
        var taken = 0
        while taken < wanted {
            let count = port.append(
                UnsafeRawBufferPointer(rebasing: commands[(taken * length)...]), each: length,
                envelopes: UnsafeBufferPointer(rebasing: envelopes[taken..<wanted]))
            guard count > 0 else { break }
            noteSubmitted(tag &+ UInt64(taken), count: count)
            taken += count
        }
        return (taken, taken > 0 || envelopes.isEmpty ? nil : .overloaded)
    }

    /// These remote reads get an empty answer, unless they have begun. Each call names all of them again.
    ///
    /// - Parameter places: in rising order. 0 is the oldest read without an outcome.
    public func withdrawReads(at places: [Range<Int>]) {
        let oldest = readTags.nextNumber - UInt64(readTags.count)
        port.reads.withdrawn?.replace(
            with: places.map { oldest + UInt64($0.lowerBound)..<oldest + UInt64($0.upperBound) })
    }

    /// Copies a read that fits into a batch. Returns why it was not taken; else its tag comes back with its outcome.
    ///
    /// A replica that refuses commands may still answer reads, so the reactor decides about each.
    public mutating func read(
        _ query: UnsafeRawBufferPointer, mode: ReadMode, tag: UInt64
    ) -> CommandOutcome.Refusal? {
        if port.refusal == .ended { return .ended }
        var mode = mode
        // Reads that need not wait share one mode, and so one call of the state machine.
        if mode.slot < port.replies.shownSlot { mode.slot = 0 }
        guard outstanding < tags.capacity, readTags.count < readLimit.count,
            let maySleep = reads.append(query, mode: mode, commands: tags.nextNumber)
        else {
            return .overloaded
        }
        readTags.append(tag, count: 1)
        if readTags.count >= readLimit.beginsAt {
            port.readTimer.begin(
                &readLimit, inFlight: readTags.count, nextNumber: mayPollLate ? readTags.nextNumber : nil,
                clock: port.clock)
        }
        if maySleep { port.wakeOnce() }
        return nil
    }

    /// On the reactor's thread, right after ``read(_:mode:tag:)``: copies more reads of that mode and length. Returns how many.
    package mutating func readMore(_ wanted: Int, from first: UnsafeRawPointer, length: Int, stride: Int, tag: UInt64)
        -> Int
    {
        let count = reads.appendMore(
            min(wanted, tags.capacity - outstanding), from: first, length: length, stride: stride)
        if count > 0 { readTags.append(tag, count: count) }
        return count
    }

    /// Takes the outcomes that have arrived, and returns how many. `body` must not use this client. Only an executed one has a place.
    @inlinable @inline(__always)
    public mutating func poll(limit: Int, _ body: (UInt64, CommandOutcome, OrderPosition) -> Void) -> Int {
        poll(limit: limit) { tag, outcome, place, _ in body(tag, outcome, place) }
    }

    @inlinable @inline(__always) mutating func poll(
        limit: Int, _ body: (UInt64, CommandOutcome, OrderPosition, _ isRead: Bool) -> Void
    ) -> Int {
        var reader = port.read(limit: hasGivenUp ? 0 : min(limit, outstanding))
        let commands = tags.count
        while let run = reader.next() {
            // Apart, so that the loop for replies to commands is compiled without the other cases.
            if run.first >= ReplyRing.firstReadNumber {
                let (outcome, place) = (run.outcome, reader.place(of: run.first))
                takenBytes &+= UInt64(outcome.reply?.count ?? 0)
                readTags.remove(from: run.first, count: run.count) { body($0, outcome, place, true) }
                // Answers of one length need no look at each entry.
                guard var answer = outcome.reply, case let more = reader.takeMore(like: answer), more > 0 else {
                    continue
                }
                takenBytes &+= UInt64(more &* answer.count)
                readTags.remove(from: run.first &+ UInt64(run.count), count: more) {
                    answer = UnsafeRawBufferPointer(
                        start: answer.baseAddress.unsafelyUnwrapped + (answer.count &+ 7) & ~3, count: answer.count)
                    body($0, .executed(answer), place, true)
                }
            } else if case .executed(let reply) = run.outcome {
                var number = run.first
                tags.remove(from: run.first, count: run.count) {
                    body($0, .executed(reply), reader.place(of: number), false)
                    number &+= 1
                }
            } else {
                let outcome = current(run.outcome)
                tags.remove(from: run.first, count: run.count) {
                    body($0, outcome, OrderPosition(slot: 0, index: 0), false)
                }
            }
        }
        return finish(&reader, commandsBefore: commands)
    }

    /// As `collect`, for a client that needs no tags. `body` gets the first of some equal outcomes, and their count. Replies of one length count as
    /// equal, and follow each other as in a batch.
    public mutating func collectRuns(limit: Int, _ body: (CommandOutcome, _ count: Int, OrderPosition) -> Void) -> Int {
        guard !port.isClosed else { return collect(limit: limit) { body($1, 1, $2) } }
        let commands = tags.count
        var reader = port.read(limit: min(limit, outstanding))
        while let run = reader.next() {
            let count = run.count + (run.outcome.reply.map { reader.takeMore(like: $0) } ?? 0)
            if run.first >= ReplyRing.firstReadNumber {
                readTags.remove(from: run.first, count: count) { _ in }
            } else {
                tags.remove(from: run.first, count: count) { _ in }
            }
            body(current(run.outcome), count, reader.place(of: run.first))
        }
        return finish(&reader, commandsBefore: commands)
    }

    @usableFromInline mutating func finish(_ reader: inout ReplyReader, commandsBefore: Int) -> Int {
        let count = port.finish(&reader)
        guard count > 0 else { return 0 }
        let bytes = port.replies.takenBytes &- exchange(&takenBytes, with: port.replies.takenBytes)
        if case let outcomes = commandsBefore - tags.count, outcomes > 0 {
            window.note(outcomes: outcomes, ofBytes: Int(bytes) / outcomes, inFlight: commandsBefore)
        }
        guard commandLimit.isTiming || readLimit.isTiming || reader.tookStuckReads else { return count }
        let (commands, tookAll): (Int, Bool) = (commandsBefore - tags.count, !port.hasReplies)
        port.commandTimer.note(
            outcomes: commands, tookAll: tookAll, in: &commandLimit, inFlight: tags.count, clock: port.clock)
        if reader.tookStuckReads {
            port.readTimer.noteStuck(in: &readLimit, inFlight: readTags.count, clock: port.clock)
        } else {
            port.readTimer.note(
                outcomes: count - commands, tookAll: tookAll, in: &readLimit, inFlight: readTags.count,
                clock: port.clock)
        }
        return count
    }
    @inlinable @inline(__always)
    public mutating func poll(limit: Int, _ body: (UInt64, CommandOutcome) -> Void) -> Int {
        poll(limit: limit) { tag, outcome, _ in body(tag, outcome) }
    }

    /// As `poll`, but once the replica has ended, outstanding commands have an unknown outcome, and outstanding reads are refused.
    @discardableResult @inlinable @inline(__always)
    public mutating func collect(limit: Int = .max, _ body: (UInt64, CommandOutcome, OrderPosition) -> Void) -> Int {
        collect(limit: limit) { tag, outcome, place, _ in body(tag, outcome, place) }
    }

    /// The same for a client that has to tell answers from replies.
    @discardableResult @inlinable @inline(__always)
    public mutating func collect(limit: Int, _ body: (UInt64, CommandOutcome, OrderPosition, _ isRead: Bool) -> Void)
        -> Int
    {
        // Asked first, since the last replies come before the end.
        let hasEnded = port.isClosed
        let wanted = max(0, min(limit, outstanding))
        let count = poll(limit: wanted, body)
        guard hasEnded else { return count }
        if count < wanted { hasGivenUp = true }
        for _ in count..<wanted {
            let isRead = readTags.count > 0
            let tag = isRead ? readTags.removeFirst() : tags.removeFirst()
            body(tag, isRead ? .refused(.ended) : .unknown(.ended), OrderPosition(slot: 0, index: 0), isRead)
        }
        return wanted
    }
    @discardableResult @inlinable @inline(__always)
    public mutating func collect(limit: Int = .max, _ body: (UInt64, CommandOutcome) -> Void) -> Int {
        collect(limit: limit) { tag, outcome, _ in body(tag, outcome) }
    }

    /// A stall's reason is worded in the present tense, so it is the one of this moment.
    @usableFromInline func current(_ outcome: CommandOutcome) -> CommandOutcome {
        if case .refused(.stalled) = outcome { .refused(.stalled(port.standstill)) } else { outcome }
    }
}
