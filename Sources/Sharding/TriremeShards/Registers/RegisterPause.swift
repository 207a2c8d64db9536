// Holds this host's changes of registers back while a backup reads them twice (PROTOCOL §8, backups). Any thread.
import CTrireme
import Synchronization
import TriremeRuntime

/// Reads go on. A host of an earlier release ignores the topic, and the backup then notices its changes.
final class RegisterPause: Sendable {
    private static let pause: [UInt8] = [1]
    private static let resume: [UInt8] = [0]

    private let network: HostNetwork
    private let limit: UInt64
    private let bounds: Mutex<WritePause>
    /// The end of the pause, for changes to read without a lock.
    private let endsAt: Atomic<UInt64> = Atomic(0)
    private let changesInFlight: Atomic<Int> = Atomic(0)

    init(_ network: HostNetwork, refuseAfterMilliseconds: Int) {
        let first = WritePause(refuseAfterNanoseconds: UInt64(refuseAfterMilliseconds) * 1_000_000)
        (self.network, limit) = (network, first.limit)
        bounds = Mutex(first)
        network.answer(.registerPause) { [weak self] question, reply in self?.take(question, reply) }
    }

    /// Returns when the hosts' changes in flight have ended, or a quarter of the pause is over.
    func begin(at hosts: [Int]) async {
        _ = await network.ask(all: hosts, .registerPause, Self.pause, timeout: .nanoseconds(limit / 4))
    }
    /// A host that misses this goes on at the pause's limit.
    func end(at hosts: [Int]) { network.tell(hosts, .registerPause, Self.resume) }

    /// Waits until no pause holds. Call ``endChange()`` after the change.
    func beginChange() async {
        while isHolding, !Task.isCancelled { try? await Task.sleep(for: .milliseconds(2)) }
        changesInFlight.add(1, ordering: .relaxed)
    }
    func endChange() { changesInFlight.subtract(1, ordering: .relaxed) }

    private var isHolding: Bool { trm_monotonic_nanoseconds() < endsAt.load(ordering: .relaxed) }

    private func take(_ question: [UInt8], _ reply: @escaping @Sendable ([UInt8]) -> Void) {
        bounds.withLock {
            $0.hold(nanoseconds: question == Self.pause ? limit : 0, now: trm_monotonic_nanoseconds())
            endsAt.store($0.endsAt, ordering: .relaxed)
        }
        guard question == Self.pause else { return }
        Task {
            while isHolding, changesInFlight.load(ordering: .relaxed) > 0 {
                try? await Task.sleep(for: .milliseconds(1))
            }
            reply([])
        }
    }
}

/// What one pass through all registers has found.
package struct RegisterReading: Sendable, Equatable {
    /// `nil` where the cluster has never used registers, and after a pass that reads no values.
    package var contents: RegisterContents?
    /// Two passes with the same stamp show that no register has changed between them. `nil` where one changed during the pass.
    package var stamp: UInt64?

    package init(contents: RegisterContents?, stamp: UInt64?) { (self.contents, self.stamp) = (contents, stamp) }
}
