// Lends a listener's loop to the replica's own thread while it has little to do. A lone request then changes no thread, in or out.
import Dispatch
import Glibc
import Synchronization
import Trireme
import TriremeRuntime

/// Whoever has set ``owner`` to itself may touch the loop. The listener's thread takes the loop back for each tick, and the reactor gives it
/// back as soon as it meets work that may take long.
final class ReactorShift: @unchecked Sendable {
    private enum Owner: UInt8, AtomicRepresentable { case thread, nobody, reactor }
    /// Serves the sockets, or else the outcomes. Returns whether the reactor may keep the loop.
    typealias Step = (_ isReadable: Bool) -> Bool

    private let owner: Atomic<Owner> = Atomic(.thread)
    /// Whether the reactor watches the sockets. It stops when it finds the loop with the thread, since each message would wake it in vain.
    private let isWatching: Atomic<Bool> = Atomic(false)
    private let returned: DispatchSemaphore = DispatchSemaphore(value: 0)
    let stepCount: Atomic<Int> = Atomic(0)
    /// The owner's.
    private var step: Step?
    /// The thread's.
    private var guest: Agent?

    // MARK: The listener's thread

    /// Returns whether the loop can be lent. A reactor has room for few guests, and one that has ended for none.
    func prepare(at replica: Replica, epoll: Int32) -> Bool {
        guest = guest ?? (try? Agent(at: replica.host, port: nil, watching: epoll) { [self] in takeTurn(&$0) })
        return guest?.hasEnded == false
    }

    /// Sleeps while the reactor serves, for so long at most.
    func lend(nanoseconds: UInt64, _ step: @escaping Step) {
        self.step = step
        owner.store(.nobody, ordering: .sequentiallyConsistent)
        if !isWatching.load(ordering: .sequentiallyConsistent) { guest?.wake() }
        _ = returned.wait(timeout: .now() + .nanoseconds(Int(nanoseconds)))
        while owner.compareExchange(expected: .nobody, desired: .thread, ordering: .acquiring).original == .reactor {
            usleep(20)
        }
        self.step = nil
    }

    func end() { guest.take()?.stop { false } }

    // MARK: The reactor's thread

    /// Returns whether the outcomes were taken care of. Otherwise the thread has to be told.
    func takeOutcomes() -> Bool { run { $0(false) } }

    private func takeTurn(_ turn: inout AgentTurn) {
        if turn.isLast { _ = run { _ in false } } else if turn.isReadable { _ = run { $0(true) } }
        // Either the thread sees this, or the reactor sees the thread's next loan.
        isWatching.store(false, ordering: .sequentiallyConsistent)
        turn.watchesDescriptor = owner.load(ordering: .sequentiallyConsistent) != .thread
        if turn.watchesDescriptor { isWatching.store(true, ordering: .relaxed) }
    }

    private func run(_ body: (Step) -> Bool) -> Bool {
        guard owner.compareExchange(expected: .nobody, desired: .reactor, ordering: .acquiring).exchanged else {
            return false
        }
        stepCount.store(stepCount.load(ordering: .relaxed) + 1, ordering: .relaxed)
        let keeps: Bool = step.map(body) == true
        owner.store(keeps ? .nobody : .thread, ordering: .releasing)
        if !keeps { returned.signal() }
        return true
    }
}
