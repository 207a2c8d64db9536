// How a reactor ends its turn: it hands the kernel what it has, and sleeps if there is nothing to do.
import CTrireme
import Glibc
import TriremeStorage
import TriremeTransport

extension Reactor {
    /// Submits, and waits until something comes or `due`, as `idling` says. Returns whether it was allowed to wait.
    func rest<Device: StorageDevice & ~Copyable>(
        _ ring: OpaquePointer, _ engine: borrowing Engine<Device, UDPNetwork>, until due: UInt64,
        _ idling: inout Idling, _ neighbours: Neighbours, _ pages: inout CountersPublisher
    ) throws(RuntimeError) -> Bool {
        // The turn has taken time. Counted from its beginning, the sleep would end too late.
        let start = trm_monotonic_nanoseconds()
        let rest = idling.rest(
            now: start, due: due, lightLoadAt: engine.lightLoadAt, expectsDecisionSoon: engine.expectsDecisionSoon)
        switch rest {
        case .skip:
            try checkEntered(trm_ring_submit_and_wait(ring, 0, 0))
            return false
        case .poll(let end):
            var now = start
            var foundWork = try look(ring, engine, neighbours)
            while !foundWork, now < end {
                sched_yield()
                pages.count(systemCalls: 1)
                now = trm_monotonic_nanoseconds()
                foundWork = try look(ring, engine, neighbours)
            }
            idling.polled(from: start, to: now, foundWork: foundWork || now >= due)
            return true
        case .sleep(let end):
            waker.announceSleep()
            let sleeps = !isNeeded(engine, by: neighbours)
            let entered = trm_ring_submit_and_wait(ring, sleeps ? 1 : 0, sleeps ? Int64(end - start) : 0)
            waker.awake()
            try checkEntered(entered)
            return sleeps
        }
    }

    /// Submits without waiting. Returns whether there is work.
    private func look<Device: StorageDevice & ~Copyable>(
        _ ring: OpaquePointer, _ engine: borrowing Engine<Device, UDPNetwork>, _ neighbours: Neighbours
    ) throws(RuntimeError) -> Bool {
        try checkEntered(trm_ring_submit_and_wait(ring, 0, 0))
        return trm_ring_ready(ring) > 0 || isNeeded(engine, by: neighbours)
    }

    /// Whether another thread has left work. With a closed window commands wait for a completion, not for the processor.
    private func isNeeded<Device: StorageDevice & ~Copyable>(
        _ engine: borrowing Engine<Device, UDPNetwork>, by neighbours: Neighbours
    ) -> Bool {
        (neighbours.gateway.hasWork && engine.maySeal) || neighbours.gateway.hasRepliesToMove
            || neighbours.application.hasExecuted || isStopping
    }

    /// The kernel may want memory for a moment (EAGAIN) or its completions taken first (EBUSY); nothing else passes by itself.
    private func checkEntered(_ result: Int32) throws(RuntimeError) {
        guard result < 0, result != -EAGAIN, result != -EBUSY else { return }
        throw RuntimeError(
            .machine, "the kernel refused I/O (\(String(cString: strerror(-result)))); the replica ends, start it again"
        )
    }
}
