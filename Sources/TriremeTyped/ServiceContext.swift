// What a service may know and do while it executes one command.
import TriremeStateMachine
import TriremeWire

/// Where a command stands in the order, and its way to events and timers. All of it is the same at every replica.
///
/// A service names this type `Context`. It is valid only during the call that gets it.
public struct ServiceContext<Service: ReplicatedService>: ~Copyable {
    /// The command's place in the order. No two commands share one, so it can serve as an ID or a fencing token.
    ///
    /// A timer and the end of a session have no place of their own. They get that of a command nearby, which is no token.
    public let position: OrderPosition
    /// The agreed time in microseconds since 1970. It never decreases.
    public let now: UInt64
    /// The session that sent the command, or that has ended; `nil` where there is none.
    public let session: UInt64?
    /// The version of the service that is in force: ``ReplicatedService/newestVersion``.
    public let version: Int
    /// Random numbers that every replica draws alike: `Int.random(in: 1...6, using: &context.random)`.
    public var random: AgreedRandom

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
    @inlinable public mutating func emit(_ event: Service.Event) {
        let runtime = runtime.takeUnretainedValue()
        runtime.wires.event.encode(event, into: &runtime.buffer)
        events.pointee.cause = cause
        events.pointee.emit(runtime.buffer.bytes)
    }

    /// Sets a timer, or moves it if it is set. ``ReplicatedService/fire(_:in:)`` gets its number when it is due.
    ///
    /// Timers are part of the state, and each partition has its own. They fire in the order of time, and then of number.
    ///
    /// - Parameter time: in microseconds since 1970. One that is not after ``now`` counts as the next microsecond.
    public mutating func schedule(_ timer: UInt64, at time: UInt64) {
        // So no timer fires within the time that has set it, however the commands are batched.
        runtime.takeUnretainedValue().timers.set(timer, at: max(time, now + 1))
    }

    /// Sets a timer that is due so long after ``now``. Any duration is safe, also one that a client has chosen.
    public mutating func schedule(_ timer: UInt64, after delay: Duration) {
        let microseconds = max(0, delay.attoseconds / 1_000_000_000_000)
        schedule(timer, at: UInt64(clamping: Int128(now) + microseconds))
    }

    /// Cancels a timer, and returns whether it was set.
    @discardableResult public mutating func cancel(_ timer: UInt64) -> Bool {
        runtime.takeUnretainedValue().timers.cancel(timer)
    }
}
