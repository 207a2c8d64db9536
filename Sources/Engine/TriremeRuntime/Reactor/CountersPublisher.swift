// What a running replica shows of itself: the counters page, written by the reactor about a hundred times a second.
import CTrireme
import TriremeCore
import TriremeStorage
import TriremeTransport

/// Takes samples of the counters, and hands them to the page.
struct CountersPublisher {
    /// How fresh the costly counters are. No timeout depends on it.
    private static let slowNanoseconds: UInt64 = 100_000_000
    /// The same at rest. The kernel adds up the time of all threads, and a process with many shards has hundreds.
    private static let restingNanoseconds: UInt64 = 2_000_000_000
    private let options: ReactorOptions
    private var page: (any CountersSink)?
    private let configuredBytes: UInt64
    /// Of the next report while the replica starts.
    private var dueAt: UInt64 = 0
    private var slowAt: UInt64 = 0
    private var resident: UInt64 = 0
    private var cpuNanoseconds: UInt64 = 0
    /// Of the reactor's thread, beside those that the ring counts.
    private var systemCalls: UInt64 = 0
    var pollNanoseconds: UInt64 = 0

    init(_ options: ReactorOptions, configuredBytes: UInt64) {
        self.options = options
        self.configuredBytes = configuredBytes
    }

    /// Takes the page over from the process before. The data directory must be there, and locked.
    mutating func open(with observer: any ReactorObserver) {
        guard let path = options.countersPath else { return }
        page = observer.openCounters(path: path)
        publish(StartProgress(readBytes: 0, snapshotBytes: 0))
    }

    /// While the replica starts.
    mutating func publish(_ reached: StartProgress) {
        let now = trm_monotonic_nanoseconds()
        guard let page, now >= dueAt else { return }
        dueAt = now + Reporter.everyNanoseconds
        var report = ReplicaReport(starting: options.engine.core)
        report.readiness = .starting
        report.progressBytes = reached.readBytes
        report.progressTotalBytes = reached.snapshotBytes
        page.publish(starting: report)
    }

    mutating func count(systemCalls more: UInt64) { systemCalls &+= more }

    mutating func publish<Device: StorageDevice & ~Copyable>(
        _ report: ReplicaReport, engine: inout Engine<Device, UDPNetwork>, ring: OpaquePointer,
        application: any Application, now: UInt64
    ) {
        guard let page else { return }
        // The process's time, and the page itself; the clocks that the reactor reads each turn need no system call.
        systemCalls &+= 2
        let isResting = engine.core.rest.isResting
        let isSlowDue = now >= slowAt && (!isResting || now - slowAt >= Self.restingNanoseconds)
        if isSlowDue || !isResting { cpuNanoseconds = trm_process_cpu_nanoseconds() }
        if isSlowDue {
            // A system call and a file: ten times a second is enough.
            slowAt = now == .max ? .max : now + Self.slowNanoseconds
            resident = trm_resident_bytes()
            systemCalls &+= 3
        }
        var sample = CounterSample(engine)
        sample.ring = trm_ring_statistics(ring)
        sample.stateDigest = engine.freshDigest()
        sample.snapshotPause = application.longestSnapshotPause
        sample.execution = application.execution
        sample.residentBytes = resident
        sample.configuredBytes = configuredBytes
        sample.cpuNanoseconds = cpuNanoseconds
        sample.systemCalls = systemCalls
        sample.pollNanoseconds = pollNanoseconds
        page.publish(sample, report)
    }
}
