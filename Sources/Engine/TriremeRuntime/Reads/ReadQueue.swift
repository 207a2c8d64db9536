// One client's reads as the reactor sees them: when each arrived, and which are being executed. The reactor's thread.
import CTrireme
import Synchronization
import TriremeStateMachine

/// Reads are answered in the order of their submission.
public final class ReadQueue: @unchecked Sendable {
    /// Reads that the reactor first saw at one moment.
    struct Arrival {
        /// The ring's offset after the last of them.
        var end: UInt64 = 0
        /// The first round, and the first own batch, that begin after they arrived.
        var round: UInt64 = 0
        var batch: UInt64 = 0
        /// The client's commands that those follow which follow any.
        var commands: UInt64 = 0
        var at: UInt64 = 0
    }
    /// The later commands that a read must not see. Before those it runs even if its client has no room for the answer.
    public enum Precedence: Sendable {
        /// Its client also submits through other ports.
        case allCommands
        case ownCommands
        /// Its reads and commands come from senders that have no order.
        case nothing
    }

    /// No run has more reads.
    private static let runMaximum: Int = 16_384
    /// So many arrivals are kept apart for their times alone.
    private static let timedArrivals = 16

    let ring = ReadRing()
    let precedes: Precedence
    /// `nil` unless the reads come from remote clients.
    let withdrawn: WithdrawnReads?
    /// Most reads of the next run: about as many as fit into ``ReplyBudget/freeBytes``.
    @exclusivity(unchecked) private var runLimit: Int = ReadQueue.runMaximum
    /// Reads could run, and wait for room while batches pass them.
    @exclusivity(unchecked) var waitsForRoom: Bool = false
    /// When that was last so. A client that is slow does not make the cluster look stalled.
    @exclusivity(unchecked) var waitedForRoomAt: UInt64 = 0
    /// Its client's place in the gateway.
    @exclusivity(unchecked) public var place = 0
    /// The client is gone, and gets no outcomes.
    @exclusivity(unchecked) var isClosed = false
    /// The first read that is not handed to the state machine, and the first without an outcome.
    @exclusivity(unchecked) private(set) var next = ReadRing.Cursor()
    @exclusivity(unchecked) private(set) var oldest = ReadRing.Cursor()
    /// Runs that the state machine has. Their answers are dropped if they were handed out before the last ``rewind()``.
    @exclusivity(unchecked) private(set) var running = 0
    @exclusivity(unchecked) private(set) var rewinds = 0
    /// Reads before this offset need a later time than the order had.
    @exclusivity(unchecked) var outdatedEnd: UInt64 = 0

    /// Reads before this offset wait for no command, whatever their arrival says. Its count may include commands that a read between has to
    /// precede ◆.
    @exclusivity(unchecked) private(set) var settledEnd: UInt64 = 0

    private let arrivals: UnsafeMutablePointer<Arrival>
    private let capacity: Int
    @exclusivity(unchecked) private var first = 0
    @exclusivity(unchecked) private var count = 0
    @exclusivity(unchecked) private(set) var seen: UInt64 = 0

    /// - Parameter windowBatches: own batches in flight at most. Each may have an arrival of its own.
    public init(windowBatches: Int, precedes: Precedence = .allCommands, isRemote: Bool = false) {
        (self.precedes, withdrawn) = (precedes, isRemote ? WithdrawnReads() : nil)
        capacity = 2 * (windowBatches + Self.timedArrivals)
        arrivals = .allocate(capacity: capacity)
        arrivals.initialize(repeating: Arrival(), count: capacity)
    }
    deinit {
        arrivals.deallocate()
        ring.deallocate()
    }

    var hasArrivals: Bool { trm_load_acquire_u64(ring.tail) != seen }
    var hasWaiting: Bool { next.offset < seen && !isClosed }
    var waitingBytes: UInt64 { seen - next.offset }
    var hasUnanswered: Bool { count > 0 || hasArrivals }
    var hasLongAnswers: Bool { runLimit < 256 }
    /// A command would force all answers out at once. And where many batches have passed, arrivals merge, so a read could see it ◆.
    var holdsCommands: Bool {
        (waitsForRoom || isRunning && count > capacity / 2) && precedes == .ownCommands && !isClosed
    }

    func note(answers: Int, bytes: Int) {
        runLimit = max(1, min(2 * runLimit, Self.runMaximum, answers * (ReplyBudget.freeBytes / 2) / max(1, bytes)))
    }

    /// Only so many answers of the oldest run were stored. All reads without an outcome wait again.
    func postpone(after answers: Int) {
        (runLimit, waitsForRoom) = (max(1, answers), true)
        rewind()
    }
    private func arrival(_ index: Int) -> UnsafeMutablePointer<Arrival> {
        arrivals + (first + index < capacity ? first + index : first + index - capacity)
    }

    /// Notes the reads that have come since the last call. Returns whether one of them is linearizable.
    func admit(round: UInt64, batch: UInt64, now: UInt64) -> Bool {
        let (before, end) = (seen, trm_load_acquire_u64(ring.tail))
        guard end != before else { return false }
        seen = end
        trm_store_relaxed_u64(ring.seen, end)
        var new = Arrival(end: end, round: round, batch: batch, commands: trm_load_acquire_u64(ring.commands), at: now)
        settledEnd = trm_load_relaxed_u64(ring.settledTail)
        // Reads may wait for a later round, but not for a later batch ◆. The window bounds the batches, so there is room for each.
        if count == capacity || count >= Self.timedArrivals && arrival(count - 1).pointee.batch == batch {
            count -= 1
            new.at = arrival(count).pointee.at
        }
        arrival(count).pointee = new
        count += 1
        return trm_load_relaxed_u64(ring.linearizableTail) > before
    }

    /// The arrival and the mode of the next read.
    func peek() -> (arrival: Arrival, mode: ReadMode) {
        ring.skipMarkers(&next)
        var index = 0
        while arrival(index).pointee.end <= next.offset { index += 1 }
        precondition(index < count, "a read waits that never arrived")
        return (arrival(index).pointee, next.mode)
    }
    /// The offset up to which the waiting reads' arrivals have a property.
    @inline(__always)
    func end(while holds: (Arrival) -> Bool) -> UInt64 {
        var end = next.offset
        for index in 0..<count where arrival(index).pointee.end > end {
            guard holds(arrival(index).pointee) else { break }
            end = arrival(index).pointee.end
        }
        return end
    }
    /// The own batch that the oldest unanswered read has to precede.
    var oldestBatch: UInt64 { count > 0 ? arrival(0).pointee.batch : .max }

    /// Takes the next reads out of the queue, for the state machine or for a refusal. ``finish(at:now:times:)`` or ``drop()`` follows.
    func take(before limit: UInt64) -> (bytes: UnsafeRawBufferPointer, numbers: Range<UInt64>) {
        let number = next.number
        let bytes = ring.takeRun(&next, before: limit, reads: runLimit)
        running += 1
        return (bytes, number..<next.number)
    }
    /// The oldest run has its outcome.
    func finish(at end: ReadRing.Cursor, now: UInt64, times: TimeBuckets) {
        times.count(nanoseconds: now - min(now, arrival(0).pointee.at), times: end.number - oldest.number)
        oldest = end
        while count > 0, arrival(0).pointee.end <= end.offset {
            first = first + 1 == capacity ? 0 : first + 1
            count -= 1
        }
        drop()
    }
    /// A run has come back, and its answers do not count.
    func drop() {
        running -= 1
        if stale > 0 { stale -= 1 }
        // Another thread may still read the memory of a run that was given up.
        if stale == 0 { trm_store_release_u64(ring.head, oldest.offset) }
    }
    @exclusivity(unchecked) private var stale = 0
    /// Whether a run's answers are awaited.
    var isRunning: Bool { running > stale }
    /// All reads without an outcome wait again.
    func rewind() {
        next = oldest
        stale = running
        rewinds += 1
    }
    /// Gives the next reads an outcome without the state machine. No answers may be awaited.
    func skip(before limit: UInt64, now: UInt64, times: TimeBuckets) -> Range<UInt64> {
        precondition(!isRunning, "a refusal would overtake an answer")
        let numbers = take(before: limit).numbers
        withdrawn?.noteRefused(before: numbers.upperBound)
        if stale > 0 { stale += 1 }
        finish(at: next, now: now, times: times)
        return numbers
    }
}

/// The queues of a gateway's clients, and what all of them share.
public final class ReadQueues: @unchecked Sendable {
    @exclusivity(unchecked) private(set) var all: [ReadQueue] = [] { didSet { present.replace(with: all) } }
    @exclusivity(unchecked) private var present: BorrowedList<ReadQueue> = BorrowedList(capacity: ClientGateway.ports)
    /// How long reads took, from when this replica saw them until they had their outcome.
    public let times = TimeBuckets()
    @exclusivity(unchecked) var budget: ReplyBudget?

    public init() { all.reserveCapacity(ClientGateway.ports) }

    public func add(_ queue: ReadQueue) { all.append(queue) }
    var hasArrivals: Bool { present.contains { $0.hasArrivals } }
    func remove(_ queue: ReadQueue) {
        queue.isClosed = true
        all.removeAll { $0 === queue }
    }
}
