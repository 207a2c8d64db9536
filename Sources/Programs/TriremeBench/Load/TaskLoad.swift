// The load as most Swift services make it: many tasks, each of which awaits ``Replica/submit``. They run in Swift's own thread pool.
import CTrireme
import Glibc
import Synchronization
import Trireme

/// Closed loop: each task submits its next command when it has the last reply. Open loop: each command gets a new task at its intended time, as a
/// server's request does.
final class TaskLoad: Sendable {
    /// Hands out commands, and counts their replies. A lock guards it.
    private struct Ledger: ~Copyable {
        private static var bufferBytes: Int { 65_536 }

        let source: any LoadSource
        private let buffer = UnsafeMutableRawPointer.allocate(byteCount: bufferBytes, alignment: 64)
        private var offset: Int = 0
        private var left: Int = 0
        var answered: UInt64 = 0

        init(source: any LoadSource) { self.source = source }
        deinit { buffer.deallocate() }

        mutating func nextCommands(_ count: Int) -> TaskGroups.Commands {
            let (source, stride) = (source, source.stride)
            guard stride > 0 else { return .mixed((0..<count).map { _ in nextCommand() }) }
            let bytes = [UInt8](unsafeUninitializedCapacity: count * stride) { memory, filled in
                while case let left = count - filled / stride, left > 0 {
                    filled += source.fill(
                        memory.baseAddress! + filled, count: min(left, source.count(fitting: Self.bufferBytes)))
                }
            }
            return .even(bytes, each: stride)
        }

        /// A new array, as a service makes one for each command.
        mutating func nextCommand() -> [UInt8] {
            if left == 0 {
                (offset, left) = (0, min(256, source.count(fitting: Self.bufferBytes)))
                _ = source.fill(buffer, count: left)
            }
            let (start, stride) = (buffer + offset, source.stride)
            let length = stride > 0 ? stride : Int(start.loadUnaligned(as: UInt32.self).littleEndian)
            offset += stride > 0 ? stride : CommandLayout.footprint(length)
            left -= 1
            return Array(
                UnsafeRawBufferPointer(start: start + (stride > 0 ? 0 : CommandLayout.headerBytes), count: length))
        }
    }

    private let replica: Replica
    private let page: BenchPage
    private let plan: LoadPlan
    private let tasksMaximum: Int
    private let executor: (any TaskExecutor)?
    private let groups: TaskGroups?
    private let ledger: Mutex<Ledger>
    private let runningTasks = Atomic<Int>(0)
    private let failure = Mutex<TriremeError?>(nil)

    init(
        _ replica: Replica, page: BenchPage, plan: LoadPlan, tasks: Int, on executor: (any TaskExecutor)? = nil,
        groups: TaskGroups?, source: @Sendable () -> any LoadSource
    ) {
        (self.executor, self.groups) = (executor, groups)
        self.replica = replica
        self.page = page
        self.plan = plan
        tasksMaximum = tasks
        ledger = Mutex(Ledger(source: source()))
    }

    private var isSending: Bool { plan.isActive && !page.leaves && (page.phase == .warmUp || page.phase == .measure) }

    /// Starts the tasks, on a thread of its own. Returns when the measuring process says stop.
    func run() throws(TriremeError) {
        // A timer that fires late would count as latency.
        _ = trm_set_timer_slack(1)
        var (load, issued): (UInt64, UInt64) = (0, 0)
        while page.phase != .stop {
            if let error = failure.withLock({ $0 }), !page.leaves { throw error }
            // The phase is read before what belongs to it: that was written first.
            let (isSending, isDraining) = (isSending, page.phase == .drain)
            let running = runningTasks.load(ordering: .acquiring)
            if page.load != load, running == 0, !isDraining { (load, issued) = (page.load, 0) }
            if isDraining, running == 0 { page.drained = load &+ 1 }
            let now = trm_monotonic_nanoseconds()
            var pause: UInt64 = 2_000_000
            if isSending, page.load == load, page.commandsPerSecond > 0 {
                let intended = page.intended(issued, every: 1e9 / page.commandsPerSecond, offset: plan.offset)
                if intended <= now, running < tasksMaximum {
                    issued += 1
                    start { (load) throws(TriremeError) in try await load.submitOne(intended: intended) }
                    continue
                }
                // At high rates the thread gathers the commands of 50 µs, as ``ClientLoad`` does.
                pause = min(max(intended - min(intended, now), 50_000), 50_000_000)
            } else if isSending, page.load == load, now >= page.startNanoseconds, running == 0 {
                for _ in 0..<tasksMaximum { start { (load) throws(TriremeError) in try await load.submitMany() } }
            }
            usleep(UInt32(pause / 1_000) + 1)
        }
    }

    private func start(_ body: @escaping @Sendable (TaskLoad) async throws(TriremeError) -> Void) {
        runningTasks.add(1, ordering: .relaxed)
        let work: @Sendable () async -> Void = { [self] in
            do throws(TriremeError) { try await body(self) } catch { failure.withLock { $0 = error } }
            runningTasks.subtract(1, ordering: .releasing)
        }
        // Even a preference of `nil` makes each await look it up.
        if let executor { Task(executorPreference: executor, operation: work) } else { Task(operation: work) }
    }

    private func submitOne(intended: UInt64) async throws(TriremeError) {
        let hasReply = try await submit(ledger.withLock { $0.nextCommand() })
        let now = trm_monotonic_nanoseconds()
        ledger.withLock { note(hasReply ? now - intended : nil, in: &$0) }
    }

    private func submit(in groups: TaskGroups) async throws(TriremeError) {
        while isSending {
            let (commands, sent) = (ledger.withLock { $0.nextCommands(groups.size) }, trm_monotonic_nanoseconds())
            var (replies, failure): (UInt64, TriremeError?) = (0, nil)
            for outcome in try await groups.submit(commands) {
                if case .failure(let error) = outcome { failure = error } else { replies += 1 }
            }
            ledger.withLock {
                page.latencies.record(nanoseconds: trm_monotonic_nanoseconds() - sent, count: replies)
                $0.answered += UInt64(groups.size)
                page.answered = $0.answered
            }
            if let failure { try await pause(after: failure) }
        }
    }

    private func submitMany() async throws(TriremeError) {
        if let groups { return try await submit(in: groups) }
        var command = ledger.withLock { $0.nextCommand() }
        var sent = trm_monotonic_nanoseconds()
        while isSending {
            let hasReply = try await submit(command)
            let now = trm_monotonic_nanoseconds()
            command = ledger.withLock {
                note(hasReply ? now - sent : nil, in: &$0)
                return $0.nextCommand()
            }
            sent = now
        }
    }

    /// Returns whether the command got a reply. Under the bench's faults some do not, and the load goes on.
    private func submit(_ command: [UInt8]) async throws(TriremeError) -> Bool {
        do {
            _ = try await replica.submit(command)
            return true
        } catch {
            try await pause(after: error)
            return false
        }
    }

    private func pause(after error: TriremeError) async throws(TriremeError) {
        guard error.code != .stopped, error.code != .commandTooLarge else { throw error }
        try? await Task.sleep(for: .milliseconds(1))
    }

    private func note(_ nanoseconds: UInt64?, in ledger: inout Ledger) {
        if let nanoseconds { page.latencies.record(nanoseconds: nanoseconds, count: 1) }
        ledger.answered += 1
        page.answered = ledger.answered
    }
}
