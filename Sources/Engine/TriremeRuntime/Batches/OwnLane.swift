// This replica's own lane in its present generation: when a batch may be sealed, and what it is called (PROTOCOL §3.1, §3.5;
// ARCHITECTURE, principle 5). The reactor's thread.
import CTrireme
import TriremeCore
import TriremeStorage

public struct OwnLane: ~Copyable {
    /// With more own batches in flight, the CPUs or the disks limit the cluster, not the time that a decision takes.
    static var fewBatches: UInt64 { 2 }

    private let pinned = Pinned()
    private let settings: EngineSettings
    private var laggards: Laggards
    var sizer: WindowSizer
    private(set) var path: PathWindow
    private let isDurable: Bool
    private(set) var sealed: UInt64 = 0
    /// The last batch without commands.
    private var empty: UInt64 = 0
    private var digest: UInt64 = 0
    private var sealedAt: UInt64 = 0
    private(set) var executed: UInt64 = 0
    /// How many times fewer pages the latest batches took for being compressed, in 256ths.
    private var gain: Int = 256

    public init(_ settings: EngineSettings, isDurable: Bool) {
        self.settings = settings
        laggards = Laggards(settings, isDurable: isDurable)
        path = PathWindow(window: settings.windowBatches, most: settings.inFlightMaximum - settings.windowBatches)
        sizer = WindowSizer(whole: settings.windowBatches)
        self.isDurable = isDurable
    }

    /// Batches that are sealed and not executed here.
    public var inFlight: UInt64 { sealed - executed }

    /// One empty batch is in flight at most: reads that come meanwhile share the next.
    var maySealEmpty: Bool { empty <= executed }

    /// Names the next batch.
    public mutating func seal(_ submission: Submission, payload: UnsafeRawPointer, fullBytes: Int? = nil, now: UInt64)
        -> BatchDescriptor
    {
        let checksum = trm_crc32c(0, payload, submission.payloadBytes)
        let bytes = UInt32(submission.payloadBytes)
        sealed += 1
        if submission.isEmpty { empty = sealed }
        sealedAt = now
        laggards.noteSealed(payloadBytes: submission.originalBytes ?? submission.payloadBytes, fullBytes: fullBytes)
        let shrunk = submission.originalBytes.map {
            256 * roundedToPages(Limits.headerBytes + $0) / roundedToPages(Limits.headerBytes + submission.payloadBytes)
        }
        gain += ((shrunk ?? 256) - gain) >> 3
        digest = BatchDescriptor.chain(digest, checksum: checksum, payloadBytes: bytes)
        var batch = BatchDescriptor(
            lane: settings.core.me, generation: settings.generation, sequence: sealed, payloadBytes: bytes,
            payloadChecksum: checksum, count: UInt32(submission.count),
            stride: submission.form.field(stride: submission.stride),
            digest: digest)
        batch.isCompressed = shrunk != nil
        return batch
    }
    public mutating func noteExecuted(_ sequence: UInt64) { executed = sequence }
    /// Another member's snapshot reaches so far in this lane. Returns how many own batches that are not empty it has executed in this replica's place.
    public mutating func skip(to position: Position) -> Int {
        guard position.generation == settings.generation, position.sequence > executed else { return 0 }
        defer { executed = position.sequence }
        return Int(position.sequence - executed) - (executed < empty && empty <= position.sequence ? 1 : 0)
    }

    // MARK: Partial batches

    func isDecided(core: borrowing ReplicaCore) -> Bool {
        let decided = core.learner.committed[settings.core.me.index]
        return inFlight == 0 || decided.generation == settings.generation && decided.sequence >= sealed
    }
    /// Whether a partial batch leaves at once: the others order it while this replica executes those before it. Where execution lags, the batch
    /// fills up instead. It also does so in a fast round, where more proposals collide more often.
    func maySealPartial(core: borrowing ReplicaCore) -> Bool {
        let unexecuted = core.election.currentBallot.kind == .classic ? Self.fewBatches : 0
        return inFlight <= unexecuted && isDecided(core: core)
    }
    /// When a partial batch leaves although others are in flight. Over long distances the window is spread over the time of a decision.
    /// Otherwise it would all leave in the first moments, and later commands would wait for a round trip.
    ///
    /// - Parameter waitedAt: when it has waited for as long as the settings allow.
    public func sealDueAt(waitedAt: UInt64, decisionRoundTrip: @autoclosure () -> UInt64) -> UInt64 {
        let window = UInt64(settings.windowBatches)
        guard inFlight > window / 4 else { return waitedAt }
        return max(waitedAt, sealedAt + decisionRoundTrip() / (window - window / 8))
    }

    // MARK: Windows

    /// Once per turn, before anything is sealed.
    mutating func review(core: borrowing ReplicaCore, diskNanoseconds: UInt64, now: UInt64) {
        laggards.review(sealed: sealed, core: core, now: now)
        if path.isDue(now: now) {
            // Even the sequencer may need two round trips, since its cut may wait for the reports of a quorum.
            let network = settings.pathBatches > 0 ? max(core.decisionRoundTrip, 2 * core.timeouts.quorumRoundTrip) : 0
            // The batch is written, and then the votes for it. Twice that time lets the rate rise, from which the window follows.
            path.review(executed: executed, roundTrip: network + 4 * diskNanoseconds, now: now)
        }
    }

    /// Tells the sizer when a well filled batch has closed the window. A cluster in memory keeps the whole window, which saves its CPUs turns.
    mutating func noteAppended(originalBytes: Int, recordsWaiting: UInt64) {
        guard isDurable, originalBytes > settings.batchBytes / 2, inFlight >= window(recordsWaiting: recordsWaiting)
        else { return }
        sizer.noteFull()
    }

    /// Own batches in flight at most: as few as keep the disk busy. While 10 records wait behind a write, a fifth of the window is enough, 3 by
    /// default. More batches would only wait longer: with the whole window, the median latency of `make bench` rises by an eighth, and the throughput
    /// stays the same. With 6 records it lost up to 6 % of its throughput; with 4 records and 2 batches, `--replicas 5` lost a sixth.
    ///
    /// It is bytes that keep a disk busy, so both numbers grow by as much as compression shrinks the records.
    /// This rule reacts to a burst. ``WindowSizer`` sets the limit for a lasting load.
    public func window(recordsWaiting: UInt64) -> Int {
        let whole = settings.windowBatches
        return recordsWaiting << 8 < 10 * gain ? sizer.window : min(sizer.window, (max(3, whole / 5) * gain) >> 8)
    }
    /// Whether own execution is within a window, and no member that counts lags too far.
    func isWindowOpen(recordsWaiting: UInt64, core: borrowing ReplicaCore, store: borrowing BatchStore, now: UInt64)
        -> Bool
    {
        inFlight < UInt64(window(recordsWaiting: recordsWaiting) + path.batches)
            && laggards.allowNext(after: sealed, sealedAt: sealedAt, core: core, store: store, now: now)
    }

    /// Whether the lane takes one more batch: after many restarts older generations are decided first (`Limits.generationsPerLane`), and the
    /// undecided part of all generations is bounded to what every replica has buffers and log for.
    ///
    /// - Parameter logBytes: what the log holds; `nil` in memory.
    func hasRoom(logBytes: UInt64?, core: borrowing ReplicaCore, batches: borrowing BatchCache) -> Bool {
        let me = settings.core.me
        let committed = core.learner.committed[me.index]
        let share = logBytes.map { $0 / UInt64(2 * core.membership.width * settings.batchBytes) } ?? .max
        return core.lanes.undecided(me, committed: committed)
            < max(1, min(UInt64(settings.unacknowledgedBatches), share))
            && batches.isNameable(me, settings.generation, sealed + 1, core: core)
            && core.lanes.arriving(me, settings.generation, sealed + 1, committed: committed) == .next
    }

    /// Whether the oldest batch has been in flight for twice the stuck timeout.
    func isStalled(core: borrowing ReplicaCore, store: borrowing BatchStore, now: UInt64) -> Bool {
        guard inFlight > 0, let oldest = store.cell(settings.core.me, settings.generation, executed + 1) else {
            return false
        }
        return now - min(now, oldest.pointee.sealedAt) > 2 * core.timeouts.stuck
    }
}
