// Computes the digests of a state's partitions: a quick one where it is asked for, and a slow one from a copy on another thread.
import CTrireme
import Synchronization
import TriremeRuntime
import TriremeStateMachine

/// Any thread. The host numbers the digests that it asks for.
final class StateDigests: @unchecked Sendable {
    /// A longer digest would be a pause.
    private static let slowNanoseconds: UInt64 = 500_000

    /// Digests of small entries are about this slow. Others are faster, so the estimate errs low.
    private static let nanosecondsPerByte: UInt64 = 16

    /// What a digest on another thread costs beside its own time: the thread's start, and the pages that writes copy meanwhile. A table that
    /// has hardly changed would otherwise look cheap enough for a thread every millisecond.
    private static let threadNanoseconds: UInt64 = 200_000

    private struct Shared {
        /// What each partition's last digest took.
        var costs: [UInt64]
        /// By number: what other threads have found, and how many of them still run.
        var sums: [UInt64: (digest: TimedDigest, running: Int)] = [:]
    }
    private let machines: [AnyStateMachine]
    private let usesThreads: Bool
    private let clock: () -> UInt64
    private let shared: Mutex<Shared>
    private let lastBytes: Atomic<UInt64> = Atomic(0)

    /// Of the state, by the last partition that another thread has digested: by its tables' counts, or by the time that it took.
    var estimatedBytes: UInt64 { lastBytes.load(ordering: .relaxed) * UInt64(machines.count) }

    init(_ state: StateMachines, _ settings: ExecutionSettings) {
        (machines, usesThreads, clock) = (state.machines, settings.worksBeside, settings.clock)
        shared = Mutex(Shared(costs: state.machines.map { _ in 0 }))
    }

    /// The thread that has these partitions. Returns the sum of those that it has digested itself.
    func begin(_ number: UInt64, of partitions: some Sequence<Int>) -> TimedDigest {
        var sum = TimedDigest(0)
        for partition in partitions {
            let copy = usesThreads ? machines[partition].frozenCopy() : nil
            if let copy, shared.withLock({ $0.costs[partition] }) > Self.slowNanoseconds || copy.hasSlowDigest,
                start(number, of: partition, copy)
            {
                continue
            }
            sum = sum + digest(of: partition, notesCost: copy != nil)
        }
        return sum
    }

    /// The digest of all partitions, on this thread. Nobody else executes meanwhile.
    func computeHere() -> UInt64 { machines.indices.reduce(0) { $0 &+ digest(of: $1, notesCost: usesThreads).value } }

    private func digest(of partition: Int, notesCost: Bool) -> TimedDigest {
        let since = clock()
        let digest = TimedDigest(machines[partition].digest, nanoseconds: clock() &- since)
        if notesCost { shared.withLock { $0.costs[partition] = digest.nanoseconds } }
        return digest
    }

    private func start(_ number: UInt64, of partition: Int, _ copy: any FrozenState) -> Bool {
        shared.withLock { $0.sums[number, default: (TimedDigest(0), 0)].running += 1 }
        let isStarted = SideThread.start("trireme-digest") { [self] in
            let (leastBytes, since) = (UInt64(copy.leastBytes), trm_thread_cpu_nanoseconds())
            let (value, took) = (copy.takeDigest(), trm_thread_cpu_nanoseconds() - since)
            let digest = TimedDigest(value, nanoseconds: took + Self.threadNanoseconds)
            lastBytes.store(max(leastBytes, took / Self.nanosecondsPerByte), ordering: .relaxed)
            shared.withLock { shared in
                shared.costs[partition] = digest.nanoseconds
                shared.sums[number] = shared.sums[number].map { ($0.digest + digest, $0.running - 1) }
            }
        }
        if !isStarted { shared.withLock { $0.sums[number]?.running -= 1 } }
        return isStarted
    }

    /// Whether other threads work on a digest with at most this number.
    func isRunning(through last: UInt64 = .max) -> Bool {
        usesThreads && shared.withLock { $0.sums.contains { $0.key <= last && $0.value.running > 0 } }
    }

    /// Adds what other threads have found; `nil` while one runs.
    ///
    /// - Parameter begun: the sum of all that ``begin(_:of:)`` has returned for this number.
    func finish(_ number: UInt64, begun: TimedDigest) -> TimedDigest? {
        shared.withLock { shared in
            guard shared.sums[number]?.running ?? 0 == 0 else { return nil }
            return begun + (shared.sums.removeValue(forKey: number)?.digest ?? TimedDigest(0))
        }
    }

    /// Another state replaces this one. Its digest may be slow.
    func forget() { shared.withLock { $0 = Shared(costs: $0.costs.map { _ in .max }) } }
}

extension TimedDigest {
    fileprivate static func + (a: Self, b: Self) -> Self {
        Self(a.value &+ b.value, nanoseconds: a.nanoseconds &+ b.nanoseconds)
    }
}
