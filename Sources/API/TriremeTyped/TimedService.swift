// A typed service with timers. It has a protocol of its own, so that the compiler refuses a timer that nothing would handle.
import TriremeStateMachine

/// A service that acts at an agreed time. Its context sets and cancels timers.
public protocol TimedService: ReplicatedService {
    /// Tells that a timer of ``ServiceContext/schedule(_:at:)`` is due. Timers fire before the first command of their time or later,
    /// unless they wait for a transaction's locks: see ``TransactionalService/keys(ofTimer:)``.
    mutating func fire(_ timer: UInt64, in context: inout Context)

    /// The most timers that fire in one slot of the order, in each partition. By default there is no bound, and commands wait for all due timers.
    ///
    /// With a bound, the other timers fire in the next slots, and commands overtake them. A new bound changes the results, so it needs a new version.
    static func timersPerSlot(inVersion version: Int) -> Int
}

extension TimedService {
    /// Sets no bound.
    public static func timersPerSlot(inVersion version: Int) -> Int { .max }

    /// Calls ``fire(_:in:)``.
    @_documentation(visibility: internal)
    public mutating func deliver(timer: UInt64, in context: inout Context) { fire(timer, in: &context) }
}

extension ServiceContext where Service: TimedService {
    /// Sets a timer, or moves it if it is set. ``TimedService/fire(_:in:)`` gets its number when it is due.
    ///
    /// Timers are part of the state, and each partition has its own. They fire in the order of time, and then of number.
    ///
    /// - Parameter time: in microseconds since 1970. One that is not after ``now`` counts as the next microsecond.
    @inlinable public mutating func schedule(_ timer: UInt64, at time: UInt64) {
        // So no timer fires within the time that has set it, however the commands are batched.
        withRuntime { $0.timers.set(timer, at: max(time, now + 1)) }
    }

    /// Sets a timer that is due so long after ``now``. Any duration is safe, also one that a client has chosen.
    @inlinable public mutating func schedule(_ timer: UInt64, after delay: Duration) {
        // A division of 128 bits is a slow call, and a delay of up to 18 s needs none.
        let microseconds =
            UInt64(exactly: delay.attoseconds).map { Int128($0 / 1_000_000_000_000) }
            ?? max(0, delay.attoseconds / 1_000_000_000_000)
        schedule(timer, at: UInt64(clamping: Int128(now) + microseconds))
    }

    /// Cancels a timer, and returns whether it was set.
    @inlinable @discardableResult public mutating func cancel(_ timer: UInt64) -> Bool {
        withRuntime { $0.timers.cancel(timer) }
    }
}
