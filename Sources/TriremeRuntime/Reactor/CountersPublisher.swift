// What a running replica shows of itself: the counters page, written by the reactor about a hundred times a second.
import CTrireme
import TriremeCore
import TriremeStorage
import TriremeTransport

/// Fills the counters page: first ``CounterRow/all``, then the report.
struct CountersPublisher {
    /// How fresh the costly counters are. No timeout depends on it.
    private static let slowNanoseconds: UInt64 = 100_000_000
    private let options: ReactorOptions
    private let names: [String]
    private var page: CountersPage?
    private let configuredBytes: UInt64
    /// Of the next report while the replica starts.
    private var dueAt: UInt64 = 0
    private var slowAt: UInt64 = 0
    private var resident: UInt64 = 0
    /// Of the reactor's thread, beside those that the ring counts.
    private var systemCalls: UInt64 = 0

    init(_ options: ReactorOptions, configuredBytes: UInt64) {
        self.options = options
        self.configuredBytes = configuredBytes
        names = CounterRow.all.map(\.name) + ReplicaReport.names(members: options.engine.core.members)
    }

    /// Takes the page over from the process before. The data directory must be there, and locked.
    mutating func open() {
        guard let path = options.countersPath else { return }
        do {
            page = try CountersPage(path: path, names: names)
            publish(StartProgress(readBytes: 0, snapshotBytes: 0))
        } catch {
            options.tell(.warning(error.description))
        }
    }

    /// While the replica starts.
    mutating func publish(_ reached: StartProgress) {
        let now = trm_monotonic_nanoseconds()
        guard let page, now >= dueAt else { return }
        dueAt = now + Reporter.everyNanoseconds
        var report = ReplicaReport(members: options.engine.core.members)
        report.me = options.engine.core.me.index
        report.members[report.me].silentNanoseconds = 0
        report.readiness = .starting
        report.progressBytes = reached.readBytes
        report.progressTotalBytes = reached.snapshotBytes
        var index = CounterRow.all.count
        report.forEachValue {
            page.set(index, $0)
            index += 1
        }
    }

    mutating func count(systemCalls more: UInt64) { systemCalls &+= more }

    mutating func publish<Device: StorageDevice & ~Copyable>(
        _ report: ReplicaReport, engine: inout Engine<Device, UDPNetwork>, ring: OpaquePointer,
        application: any Application, now: UInt64
    ) {
        guard let page else { return }
        // The process's time, and the page itself; the clocks that the reactor reads each turn need no system call.
        systemCalls &+= 2
        if now >= slowAt {
            // A system call and a file: ten times a second is enough.
            slowAt = now == .max ? .max : now + Self.slowNanoseconds
            resident = trm_resident_bytes()
            systemCalls &+= 3
        }
        var source = CounterSource(engine)
        source.ring = trm_ring_statistics(ring)
        source.stateDigest = engine.freshDigest()
        source.snapshotPause = application.longestSnapshotPause
        source.execution = application.execution
        source.residentBytes = resident
        source.configuredBytes = configuredBytes
        source.cpuNanoseconds = trm_process_cpu_nanoseconds()
        source.systemCalls = systemCalls
        var index = 0
        func put(_ value: UInt64) {
            page.set(index, value)
            index += 1
        }
        // Where they lie: a loop over the array itself counts references to each row's texts.
        CounterRow.all.withUnsafeBufferPointer { rows in
            for row in rows.indices { put(rows[row].value(source)) }
        }
        report.forEachValue(put)
        precondition(index == names.count, "counters and their names differ in number")
    }
}
