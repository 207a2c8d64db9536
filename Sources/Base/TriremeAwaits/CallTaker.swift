// What lies between a task that waits and the client that submits for it.
import TriremeConfiguration
import TriremeRequests

/// Shares one client among any number of tasks. It owns one reference to each call that it takes.
package protocol CallTaker: AnyObject, Sendable {
    /// Any thread.
    func take(_ call: Unmanaged<AwaitedCall>)
    /// On the thread of `runner`, between two of its tasks. The runner may be another client's.
    func take(_ calls: ArraySlice<Unmanaged<AwaitedCall>>, from runner: TaskRunner)
    /// What a task gets that has stopped waiting.
    func error(of reason: Abandonment, isRead: Bool, isInFlight: Bool) -> TriremeError
}

package enum Abandonment { case cancelled, late }

/// All of a call but its bytes.
package struct CallTerms: Sendable {
    /// Where a command stands in a session that its caller numbers.
    package struct Numbers: Sendable {
        package var session: UInt64 = 0
        package var number: UInt64 = 0
        package var oldestUnanswered: UInt64 = 0
        package init() {}
    }
    package enum Kind: Sendable { case command, sessionControl, register, hold }

    /// When its task waits no longer, on the monotonic clock.
    package let timesOutAt: UInt64
    /// Of a read.
    package let strength: ReadStrength?
    package var kind: Kind = .command
    /// It does not wait for room.
    package var failsWhenFull: Bool = false
    package var deadline: Deadline?
    package var numbers: Numbers = Numbers()

    @inline(__always) package init(reading strength: ReadStrength? = nil, timeout: Duration?) {
        (self.strength, timesOutAt) = (strength, timeout.map { monotonicNanoseconds() + $0.wholeNanoseconds } ?? .max)
    }

    package var isRead: Bool { strength != nil }
}

extension AwaitedCall {
    /// A taker alerts the calls that it had at its last patrol. So a cancellation takes effect within twice this time.
    package static var patrolNanoseconds: UInt64 { 10_000_000 }
}
