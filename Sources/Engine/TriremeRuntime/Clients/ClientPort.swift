// Where one client thread meets the reactor: an open buffer that the one fills and the other seals, without a lock
// (ARCHITECTURE, principle 6). One copy of a command's bytes, one compare-and-swap.
import CTrireme
import TriremeCore

/// Shared by one client thread and the reactor. A reference type, since both hold it.
public final class ClientPort: @unchecked Sendable {
    /// Buffers that a client may have: one that it fills and those that wait. With 4, a command of `trireme bench --clients threads` took
    /// 4 to 8 % more processor time. With 16, commands only waited longer.
    static let buffers = 8
    let pool: BufferPool
    /// Commands submitted and not yet answered, at most.
    let capacity: Int
    /// Buffer + 1 in the low half, a count of uses in the high half; 0 for none. Written by the client.
    let current: UnsafeMutablePointer<UInt64>
    /// Empty buffers for the client, each + 1; 0 for none. Whoever exchanges one for 0 has it: the client to fill it, the reactor to
    /// take it back.
    let ready: UnsafeMutablePointer<UInt64>
    let full: UnsafeMutablePointer<trm_spsc>
    private let storage: UnsafeMutableRawPointer
    let replies: ReplyRing
    package let reads: ReadQueue
    /// The target of its client's `FlightLimit`s; 0 for none.
    let flightNanoseconds: UInt64
    /// The gateway's. Both threads read it.
    let clock: () -> UInt64
    let commandTimer: FlightTimer
    let readTimer: FlightTimer
    /// Most bytes of a command without an envelope that one batch holds.
    let batchedBytes: Int
    /// Not 0 while commands are refused: see ``RefusalBit``.
    let refusing: UnsafeMutablePointer<UInt64>
    /// Set when the client is gone: its buffers come back.
    private let left: UnsafeMutablePointer<UInt64>
    /// 1 while replies wait for room: the client sets it to 2 and wakes the reactor when it has made some.
    private let wantsRoom: UnsafeMutablePointer<UInt64>
    /// The ``News`` that the client's thread waits for while it sleeps, or is about to; else 0.
    let sleeps: UnsafeMutablePointer<UInt64>
    /// Wakes a sleeping reactor.
    let wake: @Sendable () -> Void

    // The client's own.
    @exclusivity(unchecked) private var filler = BufferFiller()
    /// Set while the client gathers: whether the reactor has to be woken afterwards.
    @exclusivity(unchecked) private var owesWake: Bool?

    // The reactor's own.
    /// Its place among the gateway's ports.
    @exclusivity(unchecked) var place = 0
    @exclusivity(unchecked) private var seenUse: UInt64 = 0
    @exclusivity(unchecked) private(set) var lent = 0
    /// Replies that found the ring full: of the batches that were under way then, since nothing more is taken meanwhile.
    @exclusivity(unchecked) var overflow: ReplyBacklog = ReplyBacklog()
    /// What ``overflow`` and ``held`` count in the replica's budget.
    @exclusivity(unchecked) var chargedBytes: Int = 0
    /// Its commands were not taken, since its replies wait.
    @exclusivity(unchecked) var wasPassedOver: Bool = false
    /// Since when a partial batch has been waiting, if one is: nanoseconds.
    @exclusivity(unchecked) var pendingSince: UInt64?
    /// What was taken from it and is not sealed, or not whole. Everything after it waits.
    @exclusivity(unchecked) var parked: Submission?
    @exclusivity(unchecked) var news: News = []
    /// Its client runs on the reactor's thread.
    @exclusivity(unchecked) var isOfAgent: Bool = false
    /// Its batches that are sealed and not executed.
    @exclusivity(unchecked) var underWay = 0
    /// Commands that were taken from it: the number of the next one.
    @exclusivity(unchecked) private(set) var taken: UInt64 = 0
    /// Members that hold a batch before its replies are given; 0: a quorum's decision is enough.
    let copies: Int
    /// Whether ``copies`` counts those beyond the smallest `Q2`, which may change.
    let addsQuorum: Bool
    /// Replies that wait for so many.
    @exclusivity(unchecked) var held = HeldReplies()
    /// Called on the reactor's thread, at the end of a turn that brought replies.
    let onReplies: (@Sendable () -> Void)?
    /// The news for which ``onReplies`` is called. The reactor reads it after a fence.
    var subscribed: News { News(rawValue: UInt32(truncatingIfNeeded: trm_load_relaxed_u64(subscription))) }
    private let subscription: UnsafeMutablePointer<UInt64>

    init(
        pool: BufferPool, capacity: Int, copies: Int = 0, addsQuorum: Bool = false, replyBytes: Int, reads: ReadQueue,
        flightNanoseconds: UInt64, clock: @escaping () -> UInt64, wake: @escaping @Sendable () -> Void,
        subscribed: News, onReplies: (@Sendable () -> Void)?
    ) {
        self.pool = pool
        self.capacity = capacity
        self.copies = copies
        self.addsQuorum = addsQuorum
        self.reads = reads
        (self.flightNanoseconds, self.clock) = (flightNanoseconds, clock)
        batchedBytes = pool.payloadBytes - 8
        self.wake = wake
        self.onReplies = onReplies
        let ring = MemoryLayout<trm_spsc>.stride
        storage = .allocate(byteCount: 384 + ring + 8 * Self.buffers, alignment: 128)
        storage.initializeMemory(as: UInt8.self, repeating: 0, count: 384)
        current = storage.assumingMemoryBound(to: UInt64.self)
        refusing = (storage + 128).assumingMemoryBound(to: UInt64.self)
        left = refusing + 1
        wantsRoom = refusing + 2
        sleeps = refusing + 3
        subscription = refusing + 4
        subscription.pointee = UInt64(subscribed.rawValue)
        ready = (storage + 256).assumingMemoryBound(to: UInt64.self)
        (commandTimer, readTimer) = (FlightTimer(at: storage + 352), FlightTimer(at: storage + 368))
        full = (storage + 384).bindMemory(to: trm_spsc.self, capacity: 1)
        trm_spsc_init(full, storage + 384 + ring, 8, UInt64(Self.buffers))
        replies = ReplyRing(capacity: replyBytes, prefaults: pool.prefaults)
    }
    deinit {
        if let parked, parked.form == .piece { LargeCommand.release(from: pool.payload(parked.buffer)) }
        var next: UInt64 = 0
        while trm_spsc_try_pop(full, &next) {
            if word(UInt32(next)).pointee & OpenWord.large != 0 {
                LargeCommand.release(from: pool.payload(UInt32(next)))
            }
        }
        storage.deallocate()
        replies.deallocate()
    }

    func word(_ buffer: UInt32) -> UnsafeMutablePointer<UInt64> {
        (pool.frame(buffer) - 128).assumingMemoryBound(to: UInt64.self)
    }

    // MARK: The client's side

    /// The reactor is woken after all that `body` submits. At the first command it would seal a batch with that one alone.
    package func gathering(_ body: () -> Void) {
        owesWake = false
        body()
        if owesWake.take() == true { wake() }
    }
    /// Wakes the reactor, now or at the end of the gathering.
    @inline(__always) func wakeOnce() { if owesWake == nil { wake() } else { owesWake = true } }

    /// Copies one command in that fits into a batch. False when no buffer is free: that is back-pressure.
    public func append(_ command: UnsafeRawBufferPointer) -> Bool { filler.append(command, to: self) }

    /// Copies commands of one length in that lie one after another: as many as fit beside each other, with one claim for all of them.
    /// Returns how many; 0 when no buffer is free.
    public func append(_ commands: UnsafeRawBufferPointer, each length: Int) -> Int {
        filler.append(commands, each: length, to: self)
    }

    /// Has commands of a length that can be packed written in place, as many as fit into one buffer. Returns how many.
    func append(count: Int, each length: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void) -> Int {
        filler.append(count: count, each: length, to: self, fill)
    }
    /// Whether a full batch waits to be sealed.
    package var hasFullBuffer: Bool { trm_spsc_count(full) > 0 }
    /// The same for one or more commands of any size that have an envelope. Their numbers count up.
    func append(_ commands: UnsafeRawBufferPointer, each length: Int, _ envelope: Envelope) -> Int {
        filler.append(commands, each: length, envelope, to: self)
    }
    func append(_ commands: UnsafeRawBufferPointer, each length: Int, envelopes: UnsafeBufferPointer<Envelope>) -> Int {
        filler.append(commands, each: length, envelopes: envelopes, to: self)
    }

    /// Whether ``onReplies`` is also called for a free buffer. Either the next append finds a buffer that was lent meanwhile, or the reactor calls.
    package func subscribe(toBuffers: Bool) {
        trm_store_relaxed_u64(subscription, UInt64((toBuffers ? [.outcome, .buffer] : News.outcome).rawValue))
        trm_fence()
    }

    /// The client goes: what it has submitted is carried out all the same, its replies are nobody's.
    public func leave() {
        filler.close(self)
        trm_store_release_u64(left, 1)
        wake()
    }

    /// Hands out what has become of commands, oldest first. Returns how many there were.
    public func drain(limit: Int, _ body: (CommandOutcome) -> Void) -> Int {
        var reader = read(limit: limit)
        while let run = reader.next() { for _ in 0..<run.count { body(run.outcome) } }
        return finish(&reader)
    }
    /// The same for a loop of one's own, which ends with ``finish(_:)``.
    public func read(limit: Int) -> ReplyReader { replies.read(limit: limit) }
    /// Returns how many outcomes were read.
    @discardableResult public func finish(_ reader: inout ReplyReader) -> Int {
        let count = reader.finish()
        if count > 0 {
            // Either the reactor sees the room, or this thread sees that it is wanted.
            trm_fence()
            if trm_load_relaxed_u64(wantsRoom) != 0 {
                trm_store_relaxed_u64(wantsRoom, 2)
                wake()
            }
        }
        return count
    }

    // MARK: The reactor's side

    /// Whether the client shall wake the reactor when it takes replies. What fits is to be looked at after this.
    func ask(forRoom isWanted: Bool) {
        trm_store_relaxed_u64(wantsRoom, isWanted ? 1 : 0)
        trm_fence()
    }

    /// Replies wait, and the client has made room since the reactor last tried.
    var hasNewRoom: Bool { !overflow.isEmpty && trm_load_relaxed_u64(wantsRoom) == 2 }

    var hasLeft: Bool { trm_load_acquire_u64(left) != 0 }
    /// Takes back the buffers of a client that is gone. Returns whether nothing of it is left to be done.
    func reclaim() -> Bool {
        takeBack(keeping: 0)
        return lent == 0 && underWay == 0 && parked == nil
    }
    /// Takes back empty buffers that the client has not begun, as long as it has more than so many.
    func takeBack(keeping kept: Int) {
        for place in 0..<Self.buffers where lent > kept {
            let next = trm_exchange_u64(ready + place, 0)
            if next != 0 { giveBack(UInt32(next) - 1) }
        }
    }
    private func giveBack(_ buffer: UInt32) {
        lent -= 1
        _ = pool.drop(buffer, .filling)
    }

    /// Gives the client one more empty buffer, if there is one.
    func lend() {
        guard lent < Self.buffers, let buffer = pool.take(.own) else { return }
        pool.hold(buffer, .filling)
        trm_store_release_u64(word(buffer), OpenWord.empty(owner: place))
        // Fewer are lent than there are places, and only this thread fills them.
        let free = (0..<Self.buffers).first { trm_load_relaxed_u64(ready + $0) == 0 }
        guard let free else { preconditionFailure("more buffers lent than there are places") }
        trm_store_release_u64(ready + free, UInt64(buffer) + 1)
        lent += 1
        // Room again: whoever was told that there is none hears of it.
        news.insert(.buffer)
    }

    /// How often the reactor looks again at a buffer that is being written into: the time of some small commands, far less than a turn's.
    private static let looks = 16

    /// The next buffer of this client: a full one, or with `mustSeal` the open one if anything is in it.
    ///
    /// - Parameter isBusy: set where the client has long been writing into the open one, and so perhaps sleeps in the middle of it:
    ///   it is to be asked for again soon.
    func take(mustSeal: Bool, isBusy: inout Bool) -> Submission? {
        if let submission = parked.take() { return submission }
        // Looked up before the full ones: whatever the client closed before it opened this one is then seen there, and goes first.
        let open = mustSeal ? openBuffer : nil
        var next: UInt64 = 0
        while trm_spsc_try_pop(full, &next) {
            let found = trm_load_acquire_u64(word(UInt32(next)))
            guard OpenWord.count(found) > 0 else {
                // A client that went left it empty.
                giveBack(UInt32(next))
                continue
            }
            lent -= 1
            return submission(UInt32(next), found)
        }
        guard let buffer = open else { return nil }
        var found = trm_load_acquire_u64(word(buffer))
        for _ in 0..<Self.looks {
            // The client closed it in this very moment: it comes through the ring of full ones.
            guard holdsCommands(found) else { return nil }
            if found & OpenWord.claimed != 0 {
                trm_pause()
                found = trm_load_acquire_u64(word(buffer))
            } else if trm_cas_u64(word(buffer), &found, found | OpenWord.sealed) {
                lent -= 1
                return submission(buffer, found)
            }
        }
        isBusy = true
        return nil
    }

    /// Gives the commands of a buffer that was just taken their numbers. Buffers are taken in the order in which they were filled, so the
    /// client counts the same numbers.
    func number(_ submission: Submission) -> Range<UInt64> {
        defer { taken += UInt64(submission.count) }
        return taken..<taken + UInt64(submission.count)
    }

    /// Whether anything waits to be sealed; an open buffer in which something lies counts as seen from here on.
    func look() -> Bool {
        let use = openUse
        seenUse = use
        return use != 0 || trm_spsc_count(full) > 0 || parked != nil
    }
    var isEmpty: Bool { pendingSince == nil && parked == nil && openUse == 0 && trm_spsc_count(full) == 0 }
    /// Whether anything waits that no ``look()`` has seen.
    var hasNewWork: Bool {
        guard parked == nil else { return false }
        if trm_spsc_count(full) > 0 { return true }
        let use = openUse
        return use != 0 && use != seenUse
    }
    /// What was seen while nothing could be taken from here counts anew.
    func forgetLook() { seenUse = 0 }

    /// The use of the open buffer if anything lies in it, else 0.
    private var openUse: UInt64 {
        let use = trm_load_acquire_u64(current)
        guard use != 0, holdsCommands(trm_load_acquire_u64(word(UInt32(use & 0xFFFF_FFFF) - 1))) else { return 0 }
        return use
    }
    private var openBuffer: UInt32? {
        let use = trm_load_acquire_u64(current)
        return use == 0 ? nil : UInt32(use & 0xFFFF_FFFF) - 1
    }
    /// Whether a buffer of that state is this client's and open, and has something in it. The client may have named it long ago.
    private func holdsCommands(_ word: UInt64) -> Bool {
        word & OpenWord.sealed == 0 && OpenWord.owner(word) == place && OpenWord.count(word) > 0
    }

    private func submission(_ buffer: UInt32, _ word: UInt64) -> Submission {
        var submission = Submission(
            buffer: buffer, payloadBytes: OpenWord.length(word), count: OpenWord.count(word),
            stride: OpenWord.stride(word), form: word & OpenWord.large != 0 ? .piece : .plain)
        submission.hasLocalDeadlines = word & OpenWord.localDeadlines != 0
        if word & OpenWord.enveloped != 0 {
            submission.form = .enveloped
            submission.payloadBytes = RunWriter.close(
                .init(start: pool.payload(buffer), count: pool.payloadBytes), commandBytes: submission.payloadBytes)
        }
        return submission
    }
}
