// What a service may know and do while it executes one command.
import TriremeStateMachine
import TriremeWire

/// Where a command stands in the order, and its way to events and timers. All of it is the same at every replica.
///
/// A service names this type `Context`. It is valid only during the call that gets it.
public struct ServiceContext<Service: ReplicatedService>: ~Copyable {
    /// The command's place in the order. No two commands share one, so it can serve as an ID. For a lock, give out a ``token``.
    ///
    /// A timer and the end of a session have no place of their own. They get that of a command nearby.
    public let position: OrderPosition
    /// The agreed time in microseconds since 1970. It never decreases.
    public let now: UInt64
    /// The session that sent the command, or that has ended; `nil` where there is none.
    public let session: UInt64?
    /// The version of the service that is in force: ``ReplicatedService/newestVersion``.
    public let version: Int
    /// Random numbers that every replica draws alike: `Int.random(in: 1...6, using: &context.random)`.
    public var random: AgreedRandom

    /// The authenticated user whose remote client sent the command.
    ///
    /// It is `nil` for a local client, without a users file, and in timers and transactions. So grant `nil` no rights.
    public var user: String? { userMark?.text }

    /// The member that has signed the command, where a `ByzantineReplica` runs the service. Check what that member may do.
    ///
    /// It is `nil` at every other kind of replica, and in timers. So grant `nil` no rights.
    public var member: Int? { runtime.takeUnretainedValue().member }

    @usableFromInline var userMark: UserMark?
    @usableFromInline var runtime: Unmanaged<ServiceRuntime<Service>>
    @usableFromInline let events: UnsafeMutablePointer<EventWriter>
    @usableFromInline let cause: EventWriter.Cause

    @inlinable @inline(__always)
    init(
        position: OrderPosition, now: UInt64, session: UInt64?, version: Int, runtime: ServiceRuntime<Service>,
        events: UnsafeMutablePointer<EventWriter>, cause: EventWriter.Cause
    ) {
        self.position = position
        self.now = now
        self.session = session
        self.version = version
        self.runtime = .passUnretained(runtime)
        self.events = events
        self.cause = cause
        random = AgreedRandom(time: now, position: position)
    }

    /// Emits an event. Consumers get the events in this order, from any replica.
    ///
    /// Until every member has a new case or field, the feed omits that event or that field.
    @inlinable public mutating func emit(_ event: Service.Event) {
        events.pointee.cause = cause
        withRuntime { runtime in
            guard !runtime.limitsEvents else { return runtime.emit(limited: event, to: events) }
            runtime.wires.event.emit(event, to: &events.pointee, using: &runtime.buffer)
        }
    }

    /// The runtime outlives the context. A retain would wait for all of the command's earlier writes to memory.
    @inlinable @inline(__always) func withRuntime<Result>(_ body: (ServiceRuntime<Service>) -> Result) -> Result {
        runtime._withUnsafeGuaranteedRef(body)
    }
}
