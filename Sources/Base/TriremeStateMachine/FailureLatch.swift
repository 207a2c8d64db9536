// How a state machine ends its own replica.
import Glibc
import Synchronization

/// Ends the replica that has called this state machine, for a local error such as a failed write. The other members go on.
///
/// The replica drops the replies and events of the present batch, so the error never becomes a result. Return soon after the call.
/// In `TriremeTesting` the test fails.
///
/// - Parameter isDamage: whether the ``StateFiles`` are damaged. The next start then fetches another member's snapshot.
/// - Returns: `false` where no replica has called this thread, so that nothing ends.
@discardableResult
public func failReplica(because reason: String, isDamage: Bool = false) -> Bool {
    guard let latch = FailureLatch.current else { return false }
    latch.set(MachineFailure(reason: reason, isDamage: isDamage))
    return true
}

package struct MachineFailure: Error, Sendable, CustomStringConvertible {
    package let reason: String
    package let isDamage: Bool

    package var description: String { reason }
}

/// Keeps the first failure of a replica's state machine. That knows no replica, so it finds the latch through its thread.
package final class FailureLatch: Sendable {
    private static let slot: pthread_key_t = {
        var key = pthread_key_t()
        let status = pthread_key_create(&key) { if let latch = $0 { Unmanaged<AnyObject>.fromOpaque(latch).release() } }
        precondition(status == 0, "the process has no key left for data of a thread")
        return key
    }()

    fileprivate static var current: FailureLatch? {
        pthread_getspecific(slot).map { Unmanaged.fromOpaque($0).takeUnretainedValue() }
    }

    private let hasFailure: Atomic<Bool> = Atomic(false)
    private let first: Mutex<MachineFailure?> = Mutex(nil)

    package init() {}

    @inline(__always) package var isSet: Bool { hasFailure.load(ordering: .acquiring) }
    package var failure: MachineFailure? { isSet ? first.withLock { $0 } : nil }
    package func check() throws(MachineFailure) { if let failure { throw failure } }

    fileprivate func set(_ failure: MachineFailure) {
        first.withLock { $0 = $0 ?? failure }
        hasFailure.store(true, ordering: .releasing)
    }

    /// For a thread that serves one replica until it ends. A batch then costs no look at the thread.
    package func bindToThread() {
        precondition(Self.current == nil, "a thread serves two replicas")
        pthread_setspecific(Self.slot, Unmanaged.passRetained(self).toOpaque())
    }

    /// For a thread that is the caller's.
    package func during<Value: ~Copyable, Failure>(_ body: () throws(Failure) -> Value) throws(Failure) -> Value {
        let outer = pthread_getspecific(Self.slot)
        pthread_setspecific(Self.slot, Unmanaged.passRetained(self).toOpaque())
        defer {
            pthread_setspecific(Self.slot, outer)
            Unmanaged.passUnretained(self).release()
        }
        return try body()
    }

    /// Throws the failure that `body` reports, in the place of its result.
    package static func catching<Value>(_ body: () throws -> Value) throws -> Value {
        let latch = FailureLatch()
        let result = Result { try latch.during(body) }
        try latch.check()
        return try result.get()
    }
}
