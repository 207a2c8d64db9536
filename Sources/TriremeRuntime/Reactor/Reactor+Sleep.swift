// How a reactor ends its turn: it hands the kernel what it has, and sleeps if there is nothing to do.
import CTrireme
import Glibc
import TriremeStorage
import TriremeTransport

/// What a reactor remembers from one rest to the next.
struct Idling {
    /// Until when it polls after its last work; 0 while it has not rested since.
    var spinUntil: UInt64 = 0
    var budget = PollBudget()
}

extension Reactor {
    /// Submits, and waits until something comes or `due`, as the idle strategy says. Returns whether it was allowed to wait.
    func rest<Device: StorageDevice & ~Copyable>(
        _ ring: OpaquePointer, _ engine: borrowing Engine<Device, UDPNetwork>, until due: UInt64,
        _ idling: inout Idling, _ neighbours: Neighbours, _ pages: inout CountersPublisher
    ) throws(RuntimeError) -> Bool {
        // The turn has taken time. Counted from its beginning, the sleep would end too late.
        var now = trm_monotonic_nanoseconds()
        var maySleep = now < due
        switch options.placement.idle {
        case .block: break
        case .spin: maySleep = false
        case .adaptive(let spin):
            if idling.spinUntil == 0 { idling.spinUntil = now + spin }
            if now < idling.spinUntil { maySleep = false }
        case .yielding(let spin):
            if idling.spinUntil == 0 { idling.spinUntil = now + spin }
            let start = now
            let isBudgeted = now >= idling.spinUntil
            guard maySleep, !isBudgeted || engine.expectsDecisionSoon && idling.budget.mayPoll(now: now) else { break }
            let end = isBudgeted ? now + PollBudget.pollNanoseconds : idling.spinUntil
            let foundWork = try poll(ring, engine, until: min(due, end), now: &now, neighbours, &pages) || now >= due
            if isBudgeted, now > start { idling.budget.polled(from: start, to: now, foundWork: foundWork) }
            if foundWork { return true }
        }
        guard maySleep else {
            try checkEntered(trm_ring_submit_and_wait(ring, 0, 0))
            return false
        }
        waker.announceSleep()
        let entered: Int32
        var sleeps = false
        if isNeeded(engine, by: neighbours) {
            entered = trm_ring_submit_and_wait(ring, 0, 0)
        } else {
            // A second at most, so that a missed deadline can never become a stand-still.
            entered = trm_ring_submit_and_wait(ring, 1, Int64(min(due - now, 1_000_000_000)))
            sleeps = true
        }
        waker.awake()
        try checkEntered(entered)
        return sleeps
    }

    /// Submits, and looks for work until `end`. Other threads may run between two looks, and `now` follows the clock. Returns whether there is work.
    private func poll<Device: StorageDevice & ~Copyable>(
        _ ring: OpaquePointer, _ engine: borrowing Engine<Device, UDPNetwork>, until end: UInt64, now: inout UInt64,
        _ neighbours: Neighbours, _ pages: inout CountersPublisher
    ) throws(RuntimeError) -> Bool {
        while true {
            try checkEntered(trm_ring_submit_and_wait(ring, 0, 0))
            if trm_ring_ready(ring) > 0 || isNeeded(engine, by: neighbours) { return true }
            guard now < end else { return false }
            sched_yield()
            pages.count(systemCalls: 1)
            now = trm_monotonic_nanoseconds()
        }
    }

    /// Whether another thread has left work. With a closed window commands wait for a completion, not for the processor.
    private func isNeeded<Device: StorageDevice & ~Copyable>(
        _ engine: borrowing Engine<Device, UDPNetwork>, by neighbours: Neighbours
    ) -> Bool {
        (neighbours.gateway.hasWork && engine.maySeal) || neighbours.application.hasExecuted || isStopping
    }

    /// The kernel may want memory for a moment (EAGAIN) or its completions taken first (EBUSY); nothing else passes by itself.
    private func checkEntered(_ result: Int32) throws(RuntimeError) {
        guard result < 0, result != -EAGAIN, result != -EBUSY else { return }
        throw RuntimeError(
            .machine, "the kernel refused I/O (\(String(cString: strerror(-result)))); the replica ends, start it again"
        )
    }
}
