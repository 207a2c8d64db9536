// A replica that a daemon runs on another host, as the measuring process sees it: a page, counters and a process, as if they were here.
import CTrireme
import Glibc
import Synchronization
import Trireme
import TriremeBench
import TriremeCLISupport
import TriremeReports
import TriremeRuntime
import TriremeTerminal

/// Keeps copies of the replica's page and counters up to date from a thread of its own.
package final class RemoteReplica: HostedReplica, @unchecked Sendable {
    private struct State {
        var requests: [HostRequest] = []
        var answers: [HostAnswer] = []
        /// The replica has been started and has not ended.
        var isRunning = false
        var ending = "was not started"
        /// The connection is gone, and why.
        var failure: String?
        var isClosing = false
        var cpuNanoseconds: UInt64 = 0
        var residentBytes: UInt64 = 0
        var logBytes = 0
    }

    /// "host 1 (10.0.0.2:7500)"
    package let name: String
    package let greeting: HostGreeting
    private let connection: HostConnection
    private let page: BenchPage
    private let counters: UnsafeMutablePointer<UInt64>
    private let state = Mutex(State())
    private var worker: Workers.Worker<Void>?

    // The link's thread alone.
    private var changes = WordChanges(words: BenchPage.wordCount)
    /// The daemon's monotonic clock less this machine's.
    private var offset: Int64 = 0
    private var shortestTrip = UInt64.max
    private var pingedAt: UInt64 = 0
    private var heardAt = trm_monotonic_nanoseconds()
    /// When the load begins, here and on the daemon's clock: the same for a whole load, however the clocks drift.
    private var start: (here: UInt64, there: UInt64) = (0, 0)

    private static let pingNanoseconds: UInt64 = 250_000_000
    private static let firstPings = 8
    private static let patienceNanoseconds: UInt64 = 10_000_000_000
    /// How soon the replica hears of a new phase.
    private static let turnMilliseconds = 4

    /// Connects to a daemon, and returns when both sides have proved that they hold the token.
    ///
    /// - Parameters:
    ///   - address: as in the cluster's file.
    ///   - page: a new one, which becomes the copy.
    ///   - countersPath: where the copy of the counters will be.
    package init(
        _ replica: Int, kind: String = "host", at address: HostPort, token: BenchToken, page: BenchPage,
        countersPath: String
    ) throws(CLIError) {
        name = "\(kind) \(replica) (\(address))"
        self.page = page
        var error: Int32 = 0
        guard let memory = trm_shared_page_map(countersPath, CountersLayout.fileBytes, true, &error) else {
            throw CLIError("\(countersPath) cannot be mapped (\(String(cString: strerror(-error))))")
        }
        counters = memory.assumingMemoryBound(to: UInt64.self)
        connection = HostConnection(try address.connect(name), peer: name)
        try connection.meetDaemon(token, milliseconds: 10_000)
        guard let first = try connection.next(milliseconds: 10_000), first.kind == .message else {
            throw CLIError("\(name) says nothing of itself: is it a daemon of the same build?")
        }
        greeting = try HostConnection.message(HostGreeting.self, in: first)
        for _ in 0..<Self.firstPings {
            try ping()
            guard let answer = try connection.next(milliseconds: 10_000) else {
                throw CLIError("\(name) does not answer any more")
            }
            try take(answer)
        }
    }
    deinit { trm_shared_page_unmap(counters, CountersLayout.fileBytes) }

    /// Begins to keep the copies up to date.
    func open() throws(CLIError) {
        let worker = Workers.Worker("trireme-host") { self.link() }
        guard worker.start() == 0 else { throw CLIError("a thread for \(name) could not be started") }
        self.worker = worker
    }

    /// Waits until the daemon has removed its files, and leaves. Any number of times.
    package func close() {
        guard let worker else { return }
        state.withLock { $0.isClosing = true }
        worker.join()
        self.worker = nil
    }

    // MARK: A replica's process

    package var isRunning: Bool { state.withLock { $0.isRunning && $0.failure == nil } }
    package var ending: String { state.withLock { $0.failure ?? $0.ending } }
    package var cpuNanoseconds: UInt64 { state.withLock { $0.cpuNanoseconds } }
    package var residentBytes: UInt64 { state.withLock { $0.residentBytes } }
    /// How much of its log has been made.
    package var logBytes: Int { state.withLock { $0.logBytes } }
    package func send(_ signal: Int32) { if signal != 0 { post(.signal(signal)) } }

    // MARK: Requests

    package func post(_ request: HostRequest) {
        state.withLock { state in
            if case .start = request { state.isRunning = true }
            if case .load = request { state.isRunning = true }
            state.requests.append(request)
        }
    }
    /// The answer to the oldest request that has none yet.
    /// - Throws: when the daemon refuses, or is gone.
    package func takeAnswer() throws(CLIError) -> HostAnswer? {
        let (answer, failure) = state.withLock { state in
            (state.answers.isEmpty ? nil : state.answers.removeFirst(), state.failure)
        }
        if case .refused(let reason) = answer { throw CLIError("\(name): \(reason)") }
        if answer == nil, let failure { throw CLIError(failure) }
        return answer
    }

    // MARK: The link's thread

    private func link() {
        do throws(CLIError) {
            while !state.withLock({ $0.isClosing }) { try turn() }
            try connection.send(HostRequest.end)
            let end = trm_monotonic_nanoseconds() + 15_000_000_000
            while trm_monotonic_nanoseconds() < end {
                guard let frame = try connection.next(milliseconds: 100) else { continue }
                if frame.kind == .message, case .done = try HostConnection.message(HostAnswer.self, in: frame) {
                    return
                }
            }
        } catch {
            state.withLock { if $0.failure == nil { $0.failure = error.description } }
        }
    }

    private func turn() throws(CLIError) {
        let requests = state.withLock { state in
            defer { state.requests.removeAll() }
            return state.requests
        }
        for request in requests { try connection.send(request) }
        try connection.send(
            changes: changes.take(BenchPage.controlWords) { self.translated($0) }, .page)
        let now = trm_monotonic_nanoseconds()
        if now - pingedAt >= Self.pingNanoseconds { try ping() }
        guard now - heardAt < Self.patienceNanoseconds else {
            throw CLIError("\(name) has been silent for 10 s: look at that host, and at the network to it")
        }
        guard var frame = try connection.next(milliseconds: Self.turnMilliseconds) else { return }
        while true {
            try take(frame)
            guard let next = try connection.next(milliseconds: 0) else { return }
            frame = next
        }
    }

    /// Moments are told on the receiver's clock; 0 is none.
    private func translated(_ word: Int) -> UInt64 {
        let value = page[word: word]
        guard word == BenchPage.startWord, value != 0 else { return value }
        if start.here != value { start = (value, UInt64(bitPattern: Int64(bitPattern: value) &+ offset)) }
        return start.there
    }

    private func ping() throws(CLIError) {
        pingedAt = trm_monotonic_nanoseconds()
        try connection.send(.ping, withUnsafeBytes(of: pingedAt.littleEndian) { Array($0) })
    }

    private func take(_ frame: HostConnection.Frame) throws(CLIError) {
        heardAt = trm_monotonic_nanoseconds()
        switch frame.kind {
        case .page:
            try WordChanges.apply(frame.body, to: BenchPage.replicaWords) { word, value in
                page[word: word] =
                    word == BenchPage.progressWord && value != 0
                    ? UInt64(bitPattern: Int64(bitPattern: value) &- offset) : value
            }
        case .counters:
            try WordChanges.apply(frame.body, to: 0..<CountersLayout.fileBytes / 8) {
                trm_store_release_u64(counters + $0, $1)
            }
        case .process:
            try WordChanges.apply(frame.body, to: HostRun.processWords) { place, value in
                state.withLock {
                    switch place {
                    case 0: $0.cpuNanoseconds = value
                    case 1: $0.residentBytes = value
                    default: $0.logBytes = Int(clamping: value)
                    }
                }
            }
        case .pong where frame.body.count == 16:
            let (sent, theirs) = frame.body.withUnsafeBytes {
                (
                    UInt64(littleEndian: $0.loadUnaligned(fromByteOffset: 0, as: UInt64.self)),
                    UInt64(littleEndian: $0.loadUnaligned(fromByteOffset: 8, as: UInt64.self))
                )
            }
            let trip = trm_monotonic_nanoseconds() &- sent
            // The shortest trip tells most; it is forgotten little by little, since clocks drift.
            shortestTrip = shortestTrip == .max ? .max : shortestTrip + shortestTrip / 64
            guard trip <= shortestTrip else { return }
            shortestTrip = trip
            offset = Int64(bitPattern: theirs &- sent &- trip / 2)
        case .message: note(try HostConnection.message(HostAnswer.self, in: frame))
        default: throw CLIError("\(name) sends what nobody asked for")
        }
    }

    private func note(_ answer: HostAnswer) {
        switch answer {
        case .said(let line): Terminal.complain("\(name): \(line)")
        case .ended(let how):
            state.withLock {
                $0.isRunning = false
                $0.ending = how
            }
        default:
            state.withLock {
                // A start that was refused has started nothing.
                if case .refused = answer { $0.isRunning = false }
                $0.answers.append(answer)
            }
        }
    }
}
