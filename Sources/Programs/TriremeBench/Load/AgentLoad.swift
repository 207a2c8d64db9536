// The benchmark's default load: an agent, as any embedder can write one. The reactor's thread; nothing is allocated after start.
import Trireme

/// How one replica's clients behave.
package struct LoadPlan: Sendable {
    /// Commands a second of this lane, sent at even intended times whatever becomes of earlier ones (open loop); `nil`: full
    /// batches as fast as they are taken (closed loop). Later loads' rates come with the page.
    package var commandsPerSecond: Double?
    /// Part of an interval by which this lane's intended times lie after the start, so that the lanes alternate.
    package var offset: Double
    /// Whether this lane sends at all.
    package var isActive: Bool

    package init(
        commandsPerSecond: Double? = nil, offset: Double = 0, isActive: Bool = true
    ) {
        self.commandsPerSecond = commandsPerSecond
        self.offset = offset
        self.isActive = isActive
    }
}

/// Submits generated commands, and measures how long each takes to be answered.
///
/// Closed loop: from submission, which is when a batch can leave. Open loop: from each command's intended time, so that a stall is charged to all
/// the commands that it delayed, sent or not.
package final class AgentLoad {
    /// Submissions of a closed loop that are in flight at most; any window is smaller. A power of two.
    private static let ring: Int = 2_048
    /// The window limits the load, and not this.
    package static let outstanding: Int = 1 << 23
    /// How soon a load that has not begun looks at its phase again.
    private static let lookNanoseconds: UInt64 = 1_000_000
    /// While a batch is in flight, the next one gathers the commands of so long, unless a turn comes sooner.
    private static let gatherNanoseconds: UInt64 = 150_000

    private let page: BenchPage
    private let latencies: LatencyRecorder
    private let recorder: (() -> LatencyRecorder)?
    private let source: any LoadSource
    private let stride: Int
    private let plan: LoadPlan
    private let reads: ReadLoad?
    private let sent: UnsafeMutablePointer<(at: UInt64, end: UInt64)> = .allocate(capacity: ring)
    @exclusivity(unchecked) private var staged: StagedCommands
    @exclusivity(unchecked) private var firstSent: Int = 0
    @exclusivity(unchecked) private var endSent: Int = 0
    /// Nanoseconds between two intended times; 0 in a closed loop.
    @exclusivity(unchecked) private var interval: Double
    @exclusivity(unchecked) private var load: UInt64 = 0
    @exclusivity(unchecked) private var isSending: Bool = false
    /// Commands of the present load that were submitted, and those that have an outcome.
    @exclusivity(unchecked) private var issued: UInt64 = 0
    @exclusivity(unchecked) private var settled: UInt64 = 0
    @exclusivity(unchecked) private var answered: UInt64 = 0

    /// - Parameters:
    ///   - reads: `nil` for a lane that sends commands only.
    ///   - recorder: where the latencies of the replies that have just come go; `nil`: all into the page.
    package init(
        page: BenchPage, source: any LoadSource, plan: LoadPlan, reads: ReadLoad? = nil,
        recorder: (() -> LatencyRecorder)? = nil
    ) {
        (self.page, self.source, self.plan, self.reads, self.recorder) = (page, source, plan, reads, recorder)
        (latencies, stride) = (page.latencies, source.stride)
        staged = StagedCommands(source, together: 32)
        interval = plan.commandsPerSecond.map { 1e9 / $0 } ?? 0
    }

    deinit { sent.deallocate() }

    /// Reads get an agent of their own, because a read waits for the earlier commands of its client.
    package func start(at host: ReplicaHost) throws(TriremeError) {
        try host.startAgent(outstanding: Self.outstanding) { self.work(&$0) }
        guard let reads else { return }
        let reader = ClientReads(reads)
        try host.startAgent(outstanding: Client.defaultOutstanding) { [self] client in
            let now = client.now
            _ = reader.collect(from: &client)
            while isSending, (try? reader.submit(to: &client, now: now, commands: issued)) == true {}
            // Reads that are overdue wait for room, which comes with an answer.
            client.callAgain(at: isSending && reads.nextIntended > now ? reads.nextIntended : .max)
        }
    }

    package func work(_ client: inout AgentClient) {
        let now = client.now
        var replies: UInt64 = 0
        let outcomes = client.collect { _, outcome in if case .reply = outcome { replies &+= 1 } }
        if outcomes > 0 { measure(outcomes, replies: replies, now: now) }
        look()
        client.wantsRoom = false
        guard isSending, now >= page.startNanoseconds else {
            let isWaiting = plan.isActive && page.phase != .stop
            return client.callAgain(
                at: isSending ? page.startNanoseconds : isWaiting ? now + Self.lookNanoseconds : .max)
        }
        guard reads?.allowsCommands(after: issued) != false else { return }
        if interval > 0 { submitDue(&client, now: now) } else { fillBatch(&client, now: now) }
    }

    private func look() {
        // The phase is read before what belongs to it: that was written first.
        let phase = page.phase
        let isLoaded = phase == .warmUp || phase == .measure
        isSending = isLoaded && plan.isActive
        guard issued == settled, reads?.outstanding ?? 0 == 0 else { return }
        if phase.rawValue >= BenchPhase.drain.rawValue, page.drained != load &+ 1 { page.drained = load &+ 1 }
        // A new load numbers its commands from its own start.
        guard isLoaded, case let number = page.load, number != load else { return }
        (load, issued, settled) = (number, 0, 0)
        interval = page.commandsPerSecond > 0 ? 1e9 / page.commandsPerSecond : 0
        reads?.begin()
    }

    private func intended(_ number: UInt64) -> UInt64 { page.intended(number, every: interval, offset: plan.offset) }

    private func submitDue(_ client: inout AgentClient, now: UInt64) {
        var next = intended(issued)
        if next <= now {
            var end = max(issued + 1, UInt64(max(0, Double(now - page.startNanoseconds) / interval - plan.offset + 1)))
            // The rounding of the division may put the last one a nanosecond into the future.
            if end > issued + 1, intended(end - 1) > now { end -= 1 }
            while issued < end, submit(Int(end - issued), &client) {}
            next = intended(issued)
        }
        // Commands that are overdue wait for room, which comes with a turn.
        client.callAgain(at: next <= now ? .max : issued > settled ? max(next, now + Self.gatherNanoseconds) : next)
    }

    private func fillBatch(_ client: inout AgentClient, now: UInt64) {
        client.wantsRoom = endSent - firstSent < Self.ring
        let before = issued
        while client.wantsRoom, client.hasRoom, submit(.max, &client) {}
        guard issued > before else { return }
        sent[endSent & (Self.ring - 1)] = (now, issued)
        endSent += 1
    }

    /// Returns whether the replica took any. Under the benchmark's faults it refuses for a while, and the load goes on.
    private func submit(_ count: Int, _ client: inout AgentClient) -> Bool {
        let taken =
            if client.writesInPlace(stride) {
                try? client.submit(count: min(count, source.count(fitting: 65_536)), each: stride, tag: issued) {
                    _ = source.fill($0.baseAddress!, count: $0.count / stride)
                }
            } else {
                try? staged.submit(min(count, staged.prepare()), to: &client, tag: issued)
            }
        issued += UInt64(taken ?? 0)
        return taken != nil
    }

    /// A command that fails counts with its wait so far. Otherwise a long standstill would look better than a short one.
    private func measure(_ outcomes: Int, replies: UInt64, now: UInt64) {
        let (latencies, end) = (recorder?() ?? latencies, settled + UInt64(outcomes))
        if interval > 0 { latencies.record(from: now - min(now, intended(settled)), every: interval, count: outcomes) }
        while interval == 0, settled < end {
            let oldest = sent[firstSent & (Self.ring - 1)]
            let reached = min(end, oldest.end)
            latencies.record(nanoseconds: now - oldest.at, count: reached - settled)
            if reached == oldest.end { firstSent += 1 }
            settled = reached
        }
        (settled, answered) = (end, answered + replies)
        page.answered = answered
    }
}
