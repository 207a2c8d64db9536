// The same load as an embedder would make it: through the public client, from a thread of its own.
import CTrireme
import Glibc
import Trireme

#if Programs
    import TriremeClient
#endif

/// Where the clients of a measured replica are.
package enum BenchClients: String, Codable, Sendable, CaseIterable {
    /// In an ``Trireme/Agent``, on the reactor's thread: the shortest way that an embedder has.
    case inprocess
    /// In a thread with a ``Trireme/Client``: what a service that embeds it gets.
    case threads
    /// In many tasks that await a ``Trireme/Replica``: what most Swift services get.
    case tasks
    /// In a thread with a `RemoteClient`, over TCP: what a gateway on another host gets.
    case remote
}

#if Programs
    extension RemoteClient: CommandSink {
        func submit(_ commands: UnsafeRawBufferPointer, each length: Int, tag: UInt64) throws(TriremeError)
            -> Int
        {
            try submit(commands, each: length, deadline: nil, tag: tag)
        }
        func submit(_ command: UnsafeRawBufferPointer, tag: UInt64) throws(TriremeError) {
            try submit(command, deadline: nil, tag: tag)
        }
    }
#endif

/// Submits generated commands as fast as they are taken, or at even intended times, and measures how long each takes to be answered.
package final class ClientLoad: @unchecked Sendable {
    private let page: BenchPage
    private let plan: LoadPlan
    private let latencies: LatencyRecorder
    private let reads: ReadLoad?
    @exclusivity(unchecked) private var sessions: ClientSessions?

    @exclusivity(unchecked) private var staged: StagedCommands

    /// Commands that are written, submitted and measured together.
    private static let together = 256
    private static let gatherNanoseconds: UInt64 = 50_000

    private var load: UInt64 = 0
    private var interval = 0.0
    private var issued: UInt64 = 0
    private var answered: UInt64 = 0
    /// Set on a client host, where a command that fails does not count as answered.
    private var onError: ((String) -> Void)?

    package init(page: BenchPage, source: any LoadSource, plan: LoadPlan, reads: ReadLoad?) {
        self.reads = reads
        self.page = page
        staged = StagedCommands(source, together: Self.together)
        self.plan = plan
        latencies = page.latencies
    }

    /// Until the measuring process says stop, or the replica has ended. On the thread of the clients.
    ///
    /// - Parameter count: sessions that the commands go to; 0: they have none.
    func run(_ host: ReplicaHost, sessions count: Int) throws(TriremeError) {
        // A timer that fires late would count as latency.
        _ = trm_set_timer_slack(1)
        var client = try host.client()
        if count > 0 { sessions = try ClientSessions(count: count, client: &client) { page.phase == .stop } }
        if let reads { return try run(&client, reads, reading: host.client()) }
        while page.phase != .stop, !client.isStopped {
            follow(client.outstanding)
            let now = trm_monotonic_nanoseconds()
            let isSending = isSending(at: now)
            let hasMore = isSending ? try submit(to: &client, now) : false
            guard takeReplies(of: &client) == 0, !hasMore else { continue }
            if client.outstanding > 0 {
                try client.wait(atMost: .nanoseconds(isSending ? nanosecondsToNext() : 1_000_000))
            } else {
                finishDraining(&client)
                usleep(isSending && interval > 0 ? UInt32(nanosecondsToNext() / 1_000) + 1 : 200)
            }
        }
    }

    #if Programs
        /// The same loop for a client over TCP.
        func run(_ host: ReplicaHost, through address: String) throws(TriremeError) {
            _ = trm_set_timer_slack(1)
            // The client would pass over its own replica while that is not ready.
            while page.phase != .stop, host.board.report.readiness != .ready { usleep(1_000) }
            try run(RemoteClient(RemoteSettings(addresses: [address]))) { !host.hasEnded }
        }

        package func run(_ settings: RemoteSettings, onError: @escaping (String) -> Void) throws(TriremeError) {
            self.onError = onError
            let client = try RemoteClient(settings)
            page.isReady = true
            try run(client) { true }
        }

        private func run(_ client: RemoteClient, while goesOn: () -> Bool) throws(TriremeError) {
            var client = client
            while page.phase != .stop, goesOn() {
                follow(client.outstanding)
                let now = trm_monotonic_nanoseconds()
                let isSending = isSending(at: now)
                var hasMore = isSending
                // Each collect costs system calls, so all that is due goes before it.
                while hasMore {
                    hasMore = try submit(at: now) { (count, tag) throws(TriremeError) in
                        try staged.submit(count, to: &client, tag: tag)
                    }
                }
                if client.outstanding == 0, page.phase == .drain { page.drained = load &+ 1 }
                let pause = Duration.nanoseconds(isSending ? nanosecondsToNext() : 1_000_000)
                var meter = ReplyMeter(self)
                noteAnswered(
                    client.collect(waitingAtMost: pause) { tag, outcome, _ in meter.take(tag, outcome) }, &meter)
            }
        }
    #endif

    private func isSending(at now: UInt64) -> Bool {
        (page.phase == .warmUp || page.phase == .measure) && plan.isActive && now >= page.startNanoseconds
    }

    /// The same loop for a load with reads.
    private func run(_ client: inout Client, _ reads: ReadLoad, reading: consuming Client) throws(TriremeError) {
        let reader = ClientReads(reads)
        while page.phase != .stop, !client.isStopped {
            follow(client.outstanding + reads.outstanding)
            let now = trm_monotonic_nanoseconds()
            let isSending = isSending(at: now)
            var isBusy = false
            if isSending, reads.allowsCommands(after: issued) { isBusy = try submit(to: &client, now) }
            if isSending, try reader.submit(to: &reading, now: now, commands: issued) { isBusy = true }
            if reader.collect(from: &reading) { isBusy = true }
            guard takeReplies(of: &client) == 0, !isBusy else { continue }
            let toNextRead = max(reads.nextIntended - min(reads.nextIntended, now), Self.gatherNanoseconds)
            let pause = isSending ? min(nanosecondsToNext(), toNextRead) : 1_000_000
            if reads.outstanding > 0 {
                // The thread sleeps on one client only, so it has to look at the other one soon.
                try reading.wait(atMost: .nanoseconds(client.outstanding > 0 ? Self.gatherNanoseconds : pause))
            } else if client.outstanding > 0 {
                try client.wait(atMost: .nanoseconds(pause))
            } else {
                finishDraining(&client)
                usleep(isSending && (interval > 0 || reads.nextIntended != .max) ? UInt32(pause / 1_000) + 1 : 200)
            }
        }
    }

    /// Nothing is outstanding.
    private func finishDraining(_ client: inout Client) {
        guard page.phase == .drain, page.drained != load &+ 1 else { return }
        sessions?.retryLastCommands(client: &client)
        page.drained = load &+ 1
    }

    /// A new load begins when everything of the one before has been answered.
    private func follow(_ outstanding: Int) {
        guard page.load != load, outstanding == 0, page.phase != .drain else { return }
        load = page.load
        interval = page.commandsPerSecond > 0 ? 1e9 / page.commandsPerSecond : 0
        issued = 0
        reads?.begin()
    }
    /// When command number `number` is meant to be sent.
    private func intended(_ number: UInt64) -> UInt64 {
        page.intended(number, every: interval, offset: plan.offset)
    }
    /// How long to sleep before the next command. At high rates the thread gathers the commands of 50 µs, rather than waking up for each.
    /// In a closed loop the next command follows a reply, so the limit only lets the thread see a new phase.
    private func nanosecondsToNext() -> UInt64 {
        let longest: UInt64 = 50_000_000
        guard interval > 0 else { return longest }
        let (next, now) = (intended(issued), trm_monotonic_nanoseconds())
        return min(max(next - min(next, now), Self.gatherNanoseconds), longest)
    }

    private func submit(to client: inout Client, _ now: UInt64) throws(TriremeError) -> Bool {
        try submit(at: now) { (count, tag) throws(TriremeError) in
            guard sessions != nil else { return try staged.submit(count, to: &client, tag: tag) }
            return try staged.offer(count) { (commands, length) throws(TriremeError) in
                try sessions!.submit(commands, each: length, to: &client, tag: tag)
            } singly: { (command, place) throws(TriremeError) in
                try client.submit(command, id: sessions!.nextID, tag: tag + place)
                sessions!.noteSubmitted(1)
            }
        }
    }
    /// Whatever is due, as many commands as are written together. Returns whether the replica takes more at once.
    @inline(__always)
    private func submit(at now: UInt64, _ submit: (_ count: Int, _ tag: UInt64) throws(TriremeError) -> Int)
        throws(TriremeError) -> Bool
    {
        let left = staged.prepare()
        var count = left
        if interval > 0 { count = (0..<left).first { intended(issued + UInt64($0)) > now } ?? left }
        guard count > 0 else { return false }
        do {
            // In an open loop the number tells the intended time.
            let taken = try submit(count, interval == 0 ? now : issued)
            issued &+= UInt64(taken)
            return taken == count
        } catch {
            guard error.code == .overloaded else { throw error }
            return false
        }
    }
    private func takeReplies(of client: inout Client) -> Int {
        var meter = ReplyMeter(self)
        let taken = client.collect { meter.take($0, $1) }
        noteAnswered(taken, &meter)
        return taken
    }
    private func noteAnswered(_ taken: Int, _ meter: inout ReplyMeter) {
        meter.flush()
        guard taken > 0 else { return }
        if let onError {
            if meter.failed < taken { page.noteReplies(UInt64(taken) - meter.failed, at: trm_monotonic_nanoseconds()) }
            page.failed += meter.failed
            if let error = meter.error { onError("\(error)") }
            return
        }
        answered &+= UInt64(taken)
        sessions?.noteAnswered(total: answered)
        page.answered = answered
    }

    /// Records the latencies of one collection of replies. In a closed loop, commands that were submitted together are measured as one.
    private struct ReplyMeter {
        private let load: ClientLoad
        private let isOpenLoop: Bool
        /// Read with the first reply, since a client may sleep before that.
        private var now: UInt64 = 0
        /// The tags of what was submitted together follow each other.
        private var first: UInt64 = 0
        private var count: UInt64 = 0
        private(set) var failed: UInt64 = 0
        private(set) var error: TriremeError?

        init(_ load: ClientLoad) { (self.load, isOpenLoop) = (load, load.interval > 0) }

        @inline(__always) mutating func take(_ tag: UInt64, _ outcome: RawOutcome) {
            switch outcome {
            case .reply: break
            case .refused(let found), .unknown(let found):
                (failed, error) = (failed + 1, found)
                return
            }
            if now == 0 { now = trm_monotonic_nanoseconds() }
            if isOpenLoop { return load.latencies.record(nanoseconds: now &- min(now, load.intended(tag)), count: 1) }
            if tag &- first >= UInt64(ClientLoad.together) {
                flush()
                first = tag
            }
            count &+= 1
        }
        @inline(__always) mutating func flush() {
            load.latencies.record(nanoseconds: now &- min(now, first), count: exchange(&count, with: 0))
        }
    }
}
