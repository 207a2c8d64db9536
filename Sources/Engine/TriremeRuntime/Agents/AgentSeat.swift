// One agent, as the reactor and other threads see it.
import Glibc
import Synchronization

/// What the reactor tells an agent for one call, and what the agent asks for in it.
public struct AgentTurn {
    /// When the call began, in nanoseconds of the monotonic clock.
    public package(set) var now: UInt64 = 0
    /// Whether the descriptor was readable since the last call.
    public package(set) var isReadable: Bool = false
    /// Whether the engine asks for a batch right after this call.
    public package(set) var isOffer: Bool = false
    /// Whether no call follows.
    public package(set) var isLast: Bool = false
    /// When the agent wants a call at the latest. A call at or after that time resets it.
    public var dueAt: UInt64 = .max
    /// Whether the agent wants offers.
    public var wantsRoom: Bool = false
    /// Whether a readable descriptor leads to a call.
    public var watchesDescriptor: Bool = true
    /// Whether the next call shall be the last.
    public var wantsEnd: Bool = false

    package init() {}
}

/// Only the reactor's thread uses its variables, once the seat was added.
package final class AgentSeat: @unchecked Sendable {
    /// Set by any thread, which then wakes the agents.
    package let isStopped: Atomic<Bool> = Atomic(false)
    /// Set after the last call, once the closure and the descriptor are released.
    package let hasEnded: Atomic<Bool> = Atomic(false)
    /// `nil` for a *guest*: Trireme's own code, which is called only when its descriptor is readable or the agents are woken.
    let port: ClientPort?
    let wakeReactor: () -> Void
    /// A duplicate that this seat owns, or -1.
    let descriptor: Int32
    @exclusivity(unchecked) var work: ((inout AgentTurn) -> Void)?
    @exclusivity(unchecked) var turn: AgentTurn = AgentTurn()
    @exclusivity(unchecked) var token: UInt64?
    @exclusivity(unchecked) var isWatched: Bool = false
    /// How far its reply ring was filled when it was last called for that.
    @exclusivity(unchecked) var toldBytes: UInt64 = 0

    package init(port: ClientPort, descriptor: Int32, work: @escaping (inout AgentTurn) -> Void) {
        (self.port, self.descriptor, self.work, wakeReactor) = (port, descriptor, work, port.wake)
    }
    package init(guestOf waker: Waker, descriptor: Int32, work: @escaping (inout AgentTurn) -> Void) {
        (port, self.descriptor, self.work, wakeReactor) = (nil, descriptor, work, waker.wake)
    }

    func release() {
        work = nil
        if descriptor >= 0 { close(descriptor) }
        hasEnded.store(true, ordering: .releasing)
    }
}
