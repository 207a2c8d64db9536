// Calls the embedder's code within the reactor's turns, so that its commands and replies change no thread.
import CTrireme
import Synchronization

/// An agent is a client like any other, with a port of its own. This only decides when its code runs: before each turn seals, when outcomes
/// have come, and when a batch may leave. The reactor's thread, unless a member says otherwise.
public final class Agents: @unchecked Sendable {
    package static var maximum: Int { 16 }
    private static var guestsMaximum: Int { 2 }
    static var places: Int { maximum + guestsMaximum }
    /// The others may replace a sequencer that pauses for so long.
    private static var pauseNanoseconds: UInt64 { 10_000_000 }
    private static var repeatNanoseconds: UInt64 { 30_000_000_000 }

    package enum Refusal {
        case tooMany, ended
    }

    private let door: Mutex<(arrivals: [AgentSeat], count: Int, guests: Int, hasEnded: Bool)> = Mutex(([], 0, 0, false))
    private let isWoken: Atomic<Bool> = Atomic(false)
    @exclusivity(unchecked) private var seats: [AgentSeat] = [] { didSet { present.replace(with: seats) } }
    @exclusivity(unchecked) private var present: BorrowedList<AgentSeat> = BorrowedList(capacity: Agents.places)
    @exclusivity(unchecked) private var descriptors: AgentDescriptors?
    @exclusivity(unchecked) private var warnAt: UInt64 = 0
    /// Where calls are noted, so that a crash or a stall names the agent. Set before the first one comes, as ``tell`` and ``clock`` are.
    @exclusivity(unchecked) package var record: CallRecord?
    @exclusivity(unchecked) package var tell: ((LogLine) -> Void)?
    @exclusivity(unchecked) package var clock: () -> UInt64 = trm_monotonic_nanoseconds
    @exclusivity(unchecked) package private(set) var wantRoom: Bool = false
    @exclusivity(unchecked) package private(set) var dueAt: UInt64 = .max

    /// Outcomes have come since the last offer, so an agent that was refused may have room now.
    @exclusivity(unchecked) private(set) var areOwedOffer: Bool = false

    init() {}

    // MARK: Any thread

    /// A seat that is refused gets no call.
    package func add(_ seat: AgentSeat) -> Refusal? {
        let refusal: Refusal? = door.withLock { door in
            let hasRoom: Bool = seat.port == nil ? door.guests < Self.guestsMaximum : door.count < Self.maximum
            guard !door.hasEnded, hasRoom else { return door.hasEnded ? .ended : .tooMany }
            door.arrivals.append(seat)
            if seat.port == nil { door.guests += 1 } else { door.count += 1 }
            return nil
        }
        if refusal == nil { wake(for: seat) } else { seat.release() }
        return refusal
    }

    /// A call follows that sees what this thread has written so far.
    package func wake(for seat: AgentSeat) {
        _ = isWoken.exchange(true, ordering: .releasing)
        seat.wakeReactor()
    }

    // MARK: The turn

    /// Asked before the reactor sleeps.
    var areWoken: Bool { isWoken.load(ordering: .relaxed) }

    package func beginTurn() {
        let wereWoken: Bool = areWoken && isWoken.exchange(false, ordering: .acquiring)
        if wereWoken { takeChanges() }
        callEach { $0.port != nil || wereWoken || !$0.isWatched && $0.turn.watchesDescriptor }
    }

    /// The engine asks for a batch next.
    package func offerRoom() {
        areOwedOffer = false
        callEach { seat in
            seat.turn.isOffer = seat.turn.wantsRoom && seat.port?.hasFullBuffer == false
            return seat.turn.isOffer
        }
    }

    package func deliverOutcomes() {
        var hasCalled = false
        callEach { seat in
            // An agent that leaves its outcomes gets no calls for them again.
            guard let port = seat.port, case let written = port.replies.publishedBytes,
                exchange(&seat.toldBytes, with: written) != written
            else { return false }
            hasCalled = true
            return port.hasReplies
        }
        areOwedOffer = wantRoom && (hasCalled || areOwedOffer)
    }

    @inline(__always) private func callEach(where isMeant: (AgentSeat) -> Bool) {
        (wantRoom, dueAt) = (false, .max)
        present.visit { seat in
            if !seat.turn.wantsEnd, isMeant(seat) { call(seat) }
            (wantRoom, dueAt) = (wantRoom || seat.turn.wantsRoom, min(dueAt, seat.turn.dueAt))
        }
    }

    private func call(_ seat: AgentSeat) {
        let start = clock()
        seat.turn.now = start
        if start >= seat.turn.dueAt { seat.turn.dueAt = .max }
        if seat.port != nil { record?.enter(MachineCall(.agent)) }
        seat.work?(&seat.turn)
        if seat.port != nil { record?.leave() }
        (seat.turn.isReadable, seat.turn.isOffer) = (false, false)
        if seat.turn.wantsEnd { wake(for: seat) }
        if !seat.isWatched, seat.turn.watchesDescriptor, let token = seat.token {
            seat.isWatched = descriptors?.watch(token) == true
        }
        if seat.port != nil, case let took = clock() - start, took >= Self.pauseNanoseconds, start >= warnAt {
            warn(took: took, now: start)
        }
    }

    @inline(never) private func warn(took: UInt64, now: UInt64) {
        warnAt = now + Self.repeatNanoseconds
        tell?(
            .warning(
                "agent: one call took \(took / 1_000_000) ms, and the replica stalled meanwhile; an agent must not wait for a lock, a socket or a file, and needs a CPU of its own"
            ))
    }

    // MARK: Descriptors

    /// ``end()`` has to come before the ring goes.
    func use(_ new: AgentDescriptors) { descriptors = new }

    /// The end of another agent cancels all waits for the file that it has watched.
    func noteWaitEnded(token: UInt64, isCancelled: Bool) {
        for seat in seats where seat.token == token {
            (seat.isWatched, seat.turn.isReadable) = (false, seat.turn.watchesDescriptor && !isCancelled)
        }
    }

    // MARK: Coming and going

    @inline(never) private func takeChanges() {
        for seat in door.withLock({ exchange(&$0.arrivals, with: []) }) {
            seat.port?.isOfAgent = true
            seats.append(seat)
            guard seat.descriptor >= 0 else { continue }
            seat.token = descriptors?.add(seat.descriptor)
            guard seat.token == nil else { continue }
            tell?(
                .warning(
                    "agent: the kernel refuses to watch its descriptor, so the agent ends; give it a socket, a pipe or an epoll descriptor"
                ))
            seat.turn.wantsEnd = true
        }
        while let place = seats.firstIndex(where: { $0.turn.wantsEnd || $0.isStopped.load(ordering: .acquiring) }) {
            finish(seats.remove(at: place))
        }
    }

    private func finish(_ seat: AgentSeat) {
        if let token = seat.token.take() { descriptors?.remove(token, seat.descriptor) }
        seat.port?.shut()
        (seat.turn.isLast, seat.turn.isReadable) = (true, false)
        call(seat)
        door.withLock { if seat.port == nil { $0.guests -= 1 } else { $0.count -= 1 } }
        seat.release()
    }

    /// The replica has ended.
    func end() {
        let arrivals = door.withLock { door in
            door.hasEnded = true
            return exchange(&door.arrivals, with: [])
        }
        for seat in exchange(&seats, with: []) + arrivals { finish(seat) }
    }
}
