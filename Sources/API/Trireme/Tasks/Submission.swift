// One command or read of a task that waits for its reply.
import CTrireme
import Synchronization
import TriremeRuntime

/// Whoever ends it first resumes the task: the reply, a cancellation, a timeout, or the end of the replica.
///
/// A cancellation handler costs as much as the rest of an await. So a task first waits without one, until its reply comes or it is ``alert()``ed.
@usableFromInline final class Submission: @unchecked Sendable {
    typealias Reply = (reply: [UInt8], position: CommandPosition)
    @usableFromInline typealias Waiter = UnsafeContinuation<Void, Never>

    private enum Bit {
        /// The task is suspended. Whoever clears this resumes it.
        static var isParked: UInt8 { 1 }
        static var isAlerted: UInt8 { 2 }
        /// Without this no replica has it, and nobody executes it.
        static var isInFlight: UInt8 { 4 }
        // At most one of these is ever set.
        static var hasOutcome: UInt8 { 8 }
        static var isCancelled: UInt8 { 16 }
        static var isLate: UInt8 { 32 }
        static var ends: UInt8 { hasOutcome | isCancelled | isLate }
    }
    /// What few submissions have.
    final class Terms: Sendable {
        let envelope: Envelope
        /// Of a read.
        let strength: ReadStrength?
        /// When its task waits no longer, on the monotonic clock.
        let deadline: UInt64

        init(_ envelope: Envelope, strength: ReadStrength?, deadline: UInt64) {
            (self.envelope, self.strength, self.deadline) = (envelope, strength, deadline)
        }
    }
    private indirect enum Rare {
        case longReply([UInt8])
        case failure(TriremeError)
    }

    private let state: Atomic<UInt8> = Atomic(Bit.isParked)
    let whenFull: WhenFull
    // The outcome is written once, and read only after ``Bit/hasOutcome``. A short reply needs no allocation on one thread that another frees.
    @exclusivity(unchecked) private var shortBytes: UInt8 = 0
    @exclusivity(unchecked) private var index: UInt32 = 0
    @exclusivity(unchecked) private var slot: UInt64 = 0
    @exclusivity(unchecked) private var shortReply: (UInt64, UInt64, UInt64) = (0, 0, 0)
    @exclusivity(unchecked) private var rare: Rare?
    @exclusivity(unchecked) private var waiter: Waiter?
    /// Only a hint for the cache.
    @exclusivity(unchecked) private var task: UnsafeRawPointer?
    @usableFromInline let command: [UInt8]
    let terms: Terms?
    /// Its replica keeps it while the task waits.
    private unowned(unsafe) let submitter: AsyncSubmitter
    /// Its neighbour in a ``SubmissionInbox``.
    @exclusivity(unchecked) var link: UInt = 0

    init(_ command: [UInt8], _ terms: Terms?, whenFull: WhenFull, to submitter: AsyncSubmitter) {
        (self.command, self.terms, self.whenFull, self.submitter) = (command, terms, whenFull, submitter)
    }

    var deadline: UInt64 { terms?.deadline ?? .max }
    var isRead: Bool { terms?.strength != nil }
    @usableFromInline var isOver: Bool { state.load(ordering: .acquiring) & Bit.ends != 0 }

    /// Once it has its outcome.
    var heldBytes: Int { if case .longReply(let bytes) = rare { command.count + bytes.count } else { command.count } }

    // MARK: The task

    @inlinable @inline(__always) nonisolated(nonsending) func run() async {
        await withUnsafeContinuation { begin($0) }
        if !isOver { await waitForEnd() }
    }

    @usableFromInline func begin(_ waiter: Waiter) {
        (self.waiter, task) = (waiter, unsafeBitCast(waiter, to: UnsafeRawPointer?.self))
        submitter.take(self)
    }

    @usableFromInline @inline(never) func waitForEnd() async {
        await withTaskCancellationHandler {
            await withUnsafeContinuation {
                waiter = $0
                if state.bitwiseOr(Bit.isParked, ordering: .acquiringAndReleasing).oldValue & Bit.ends != 0 {
                    $0.resume()
                }
            }
        } onCancel: {
            resume(with: Bit.isCancelled)
        }
    }

    /// Once it is over.
    @usableFromInline func withReply(_ body: (UnsafeRawBufferPointer) -> Void) throws(TriremeError) {
        let found = state.load(ordering: .acquiring)
        guard found & Bit.hasOutcome != 0 else {
            let isInFlight = found & Bit.isInFlight != 0
            guard found & Bit.isLate != 0 else {
                throw isRead ? .readCancelled : isInFlight ? .cancelledUnderWay : .cancelled
            }
            throw isRead ? .readLate : isInFlight ? .lateUnderWay : .late
        }
        switch rare {
        case nil:
            withUnsafeBytes(of: shortReply) {
                body(UnsafeRawBufferPointer(start: $0.baseAddress, count: Int(shortBytes)))
            }
        case .longReply(let bytes): bytes.withUnsafeBytes(body)
        case .failure(let error): throw error
        }
    }

    @usableFromInline func reply() throws(TriremeError) -> [UInt8] {
        var reply: [UInt8] = []
        try withReply {
            if case .longReply(let bytes) = rare { reply = bytes } else if !$0.isEmpty { reply = Array($0) }
        }
        return reply
    }

    /// Of the reply.
    @usableFromInline func position(at replica: Replica) -> CommandPosition {
        CommandPosition(cluster: replica.host.cluster, slot: slot, index: index)
    }

    // MARK: The submitter

    /// Called before the client gets the command, so that nobody calls it unexecuted who ends it from here on. False when it is over.
    func depart() -> Bool { change { $0 | Bit.isInFlight } != nil }
    /// The client had no room.
    func comeBack() { _ = change { $0 & ~Bit.isInFlight } }

    /// ``end()`` follows.
    func store(_ outcome: RawOutcome, at position: CommandPosition?) {
        if let position { (slot, index) = (position.slot, position.index) }
        switch outcome {
        case .reply(let bytes) where bytes.count > MemoryLayout.size(ofValue: shortReply):
            rare = .longReply(Array(bytes))
        case .reply(let bytes):
            shortBytes = UInt8(bytes.count)
            withUnsafeMutableBytes(of: &shortReply) { $0.copyMemory(from: bytes) }
        case .refused(let error), .unknown(let error): rare = .failure(error)
        }
    }
    func prefetchTask() {
        guard let task else { return }
        for line in 0..<3 { trm_prefetch_write(task + 64 * line) }
    }
    func end() { resume(with: Bit.hasOutcome) }
    func refuse(_ error: TriremeError) {
        store(.refused(error), at: nil)
        end()
    }
    func timeOut() { resume(with: Bit.isLate) }

    /// It takes long, so its task has to watch for a cancellation.
    func alert() { if state.load(ordering: .relaxed) & Bit.isAlerted == 0 { resume(with: Bit.isAlerted) } }

    private func resume(with bit: UInt8) {
        if let before = change({ $0 & ~Bit.isParked | bit }), before & Bit.isParked != 0 { waiter?.resume() }
    }

    /// Returns the state before; `nil`, without a change, once it is over.
    @inline(__always) private func change(_ next: (UInt8) -> UInt8) -> UInt8? {
        var (isDone, found) = (false, state.load(ordering: .relaxed))
        while !isDone, found & Bit.ends == 0 {
            (isDone, found) = state.compareExchange(
                expected: found, desired: next(found), ordering: .acquiringAndReleasing)
        }
        return isDone ? found : nil
    }
}

/// Submissions in order. Those that are over go in time, so that there are never more than twice as many as wait, and some.
struct Submissions {
    private var elements: [Submission?] = []
    private var head = 0
    private var limit = 1_024
    private var answeredBytes: Int = 0

    var isEmpty: Bool { head == elements.count }
    var first: Submission? { isEmpty ? nil : elements[head] }

    mutating func append(_ submission: Submission) {
        if elements.count >= limit {
            removeAll { $0.isOver }
            limit = max(1_024, elements.count * 2)
        }
        elements.append(submission)
    }
    /// One of them has its outcome. Long commands and replies go sooner than their number alone would let them.
    mutating func noteAnswered(bytes: Int) {
        answeredBytes += bytes
        if answeredBytes > 1 << 20 + elements.count << 10 { removeAll { $0.isOver } }
    }
    mutating func removeFirst() {
        elements[head] = nil
        head += 1
        if isEmpty { removeAll { _ in true } }
    }
    mutating func removeAll(where isDone: (Submission) -> Bool) {
        elements.removeAll { $0.map(isDone) ?? true }
        (head, answeredBytes) = (0, 0)
    }
}
