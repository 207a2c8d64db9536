// How many bytes may be on the way to one member (docs/internals/transport.md#the-window). Pure: time is a value, in nanoseconds.
import TriremeCore

/// Loss and standing queues shrink the window. It stays above what the path holds without a queue, so random loss cannot empty the link.
///
/// A *round* lasts until a packet is confirmed that was sent after the round began.
struct CongestionWindow {
    /// Ten packets, as TCP begins. A sender keeps its window while it is idle, so it starts from here only once.
    private static var initialBytes: Int { 14_080 }
    static var bytesMaximum: Int { HeldFrames.keptMaximum * Limits.batchBytesMaximum }
    /// The standing queue that all senders to a member may keep together.
    private static var queueBytes: Double { Double(2 * Limits.batchBytesMaximum) }
    /// Heartbeats wait in the same queue. On a slow link two batches would delay them until members suspect each other.
    private static var queueNanosecondsMaximum: Double { 3_000_000 }
    /// Shorter delays come from kernels and from the drift of clocks.
    private static var leastQueueNanoseconds: Double { 200_000 }
    /// Above this share the loss is the sender's own doing, as at a policer.
    private static var heavyLoss: Double { 0.1 }
    /// Heavy loss may still be random, so the pace never gets slower than one packet in this time.
    private static var gapNanosecondsMaximum: UInt64 { 2_000_000 }
    /// A paced run has what the path carries in this time. Timers are not much more exact.
    private static var runNanoseconds: UInt64 { 50_000 }
    /// The window drains once in each such period of the receiver's clock, so ``DelayMeter`` always remembers a drain.
    private static var drainNanoseconds: UInt64 { DelayMeter.bucketNanoseconds }

    /// What a receipt tells of its latest packet.
    struct Sample {
        var sentAt: UInt64
        var arrivedAt: UInt64
        /// The round trip without the time that the receipt was held.
        var networkNanoseconds: UInt64
        /// The usual time until a requested receipt is here.
        var answerNanoseconds: UInt64
        var loss: Double
    }
    private struct Round {
        var beganAt: UInt64 = 0
        var deliveredBytes: Int = 0
        var inflowBytes: Int = 0
        var mostInFlight: Int = 0
        var leastQueue: Double = .infinity
        var hasLoss: Bool = false
    }

    var packetBytes: Int = 1_408
    /// Set while the path carries only catch-up: its share of the member's inflow beyond which it gives way to other senders.
    var yieldsAbove: Double?
    private var size: Int = initialBytes
    private var round: Round = Round()
    /// Sums over the last rounds, in which older rounds fade.
    private var recent: (delivered: Double, inflow: Double, nanoseconds: Double) = (0, 0, 1)
    private var wasInFlight: Int = 0
    private var delays: DelayMeter = DelayMeter()
    private var roundTrips: DelayMeter = DelayMeter()
    private var latestQueue: Double = 0
    private var meanQueue: Double = 0
    private var leastRoundTrip: Double = 0
    /// The time to a receipt without the queues on the way there.
    private var baseNanoseconds: Double = 0
    private var cutAt: UInt64 = 0
    private var congestedUntil: UInt64 = 0
    /// Until then runs are short and spread over the round trip, since a queue on the path may hold less than a window.
    private var lossyUntil: UInt64 = 0
    private var drainPeriod: UInt64 = 0
    private var drain: (rounds: Int, bytes: Int) = (0, 0)
    /// The time between two packets, once the smallest window is still too much.
    private var gapNanoseconds: UInt64 = 0
    private(set) var pausedUntil: UInt64 = 0

    var bytes: Int { max(2 * packetBytes, drain.rounds > 0 ? min(size, drain.bytes) : size) }
    var bytesPerSecond: UInt64 { UInt64(min(recent.delivered / recent.nanoseconds, 1e3) * 1e9) }
    /// Whether the path has lately lost packets or held a queue.
    func isCongested(now: UInt64) -> Bool { now < congestedUntil }

    /// The most that may leave at once.
    func runBytes(now: UInt64) -> Int {
        guard now < lossyUntil else { return bytes / 2 }
        let paced = Int(min(Double(Self.runNanoseconds) / nanosecondsPerByte, Double(bytes)))
        return min(bytes / 2, max(4 * packetBytes, paced))
    }
    private var nanosecondsPerByte: Double { max(1, leastRoundTrip) / (1.25 * Double(bytes)) }

    /// A window that the load does not fill says nothing about the path, and stays as it is.
    private var isUsed: Bool { 2 * max(round.mostInFlight, wasInFlight) >= size }
    /// What the path holds at the present rate, without queues.
    private var pipeBytes: Double { recent.delivered / recent.nanoseconds * baseNanoseconds }
    /// The margin above the pipe lets the rate rise. It shrinks with the loss, since it overflows a queue that is shorter than the margin.
    private func floor(loss: Double) -> Int {
        let margin = 0.5 * (1 - loss / Self.heavyLoss)
        return 2 * packetBytes + (margin < 0 ? 0 : Int(min(pipeBytes * (1 + margin), Double(Self.bytesMaximum))))
    }

    mutating func noteSent(_ sent: Int, inFlight: Int, now: UInt64) {
        round.mostInFlight = max(round.mostInFlight, inFlight)
        guard now < lossyUntil else { return }
        let spread = UInt64(Double(sent) * nanosecondsPerByte)
        pausedUntil =
            gapNanoseconds > 0
            ? now + gapNanoseconds : min(max(pausedUntil, now - min(now, Self.runNanoseconds)), now) + spread
    }

    /// - Parameter inflow: what the member has got meanwhile from all senders.
    mutating func noteDelivered(_ delivered: Int, inflow: Int, now: UInt64) {
        round.deliveredBytes += delivered
        round.inflowBytes += inflow
        if isUsed, !isCongested(now: now), latestQueue < queueTarget / 2 {
            size = min(size + delivered, Self.bytesMaximum)
        }
    }

    mutating func noteLoss(sentAt: UInt64, loss: Double, now: UInt64) {
        round.hasLoss = true
        guard sentAt > cutAt, isUsed || loss > Self.heavyLoss / 4 else { return }
        noteCongestion(now: now)
        (cutAt, lossyUntil) = (now, congestedUntil)
        if loss > Self.heavyLoss, size <= 2 * packetBytes {
            let gap = max(gapNanoseconds + gapNanoseconds / 4, UInt64(baseNanoseconds / 2))
            gapNanoseconds = min(gap, Self.gapNanosecondsMaximum)
        }
        size = min(size, max(size * 7 / 10, floor(loss: loss)))
    }
    private mutating func noteCongestion(now: UInt64) {
        congestedUntil = now + 1_000_000_000 + 16 * UInt64(baseNanoseconds)
    }

    mutating func note(_ sample: Sample, inFlight: Int, now: UInt64) {
        delays.arrived(sentAt: sample.sentAt, arrivedAt: sample.arrivedAt, now: now)
        roundTrips.arrived(sentAt: 0, arrivedAt: sample.networkNanoseconds, now: now)
        // The one-way delay leaves out the queues on the way back. The round trip needs no second clock, and bounds it.
        let excess = roundTrips.takeLeast()
        let queue = Double(min(delays.takeLeast(), excess))
        latestQueue = queue
        meanQueue += (queue - meanQueue) / 8
        leastRoundTrip = Double(sample.networkNanoseconds - excess)
        baseNanoseconds = max(leastRoundTrip, Double(sample.answerNanoseconds) - meanQueue)
        round.leastQueue = min(round.leastQueue, queue)
        guard sample.sentAt >= round.beganAt else { return }
        endRound(sample, now: now)
        wasInFlight = round.mostInFlight
        round = Round(beganAt: now, mostInFlight: inFlight)
    }

    private mutating func endRound(_ sample: Sample, now: UInt64) {
        guard drain.rounds == 0 else {
            drain.rounds -= 1
            return
        }
        // An idle time before the round's packets would make the path look slow for many rounds.
        let nanoseconds = Double(min(now - round.beganAt, 4 * (now - sample.sentAt) + gapNanoseconds) + 1)
        recent = (
            0.75 * recent.delivered + Double(round.deliveredBytes), 0.75 * recent.inflow + Double(round.inflowBytes),
            0.75 * recent.nanoseconds + nanoseconds
        )
        if !round.hasLoss { gapNanoseconds -= min(gapNanoseconds, gapNanoseconds / 32 + 1_000) }
        if sample.loss < Self.heavyLoss / 4 { gapNanoseconds = 0 }
        guard isUsed else { return }
        let (queue, target) = (round.leastQueue, queueTarget)
        if queue > target / 2 { noteCongestion(now: now) }
        if queue > target {
            size = Int(Double(size) * max(0.7, (baseNanoseconds + target) / (baseNanoseconds + queue)))
        } else if !round.hasLoss, gapNanoseconds == 0 {
            size += packetBytes
        }
        size = min(max(size, gapNanoseconds > 0 ? 0 : floor(loss: sample.loss)), Self.bytesMaximum)
        // All senders to a member go by its clock, so they drain together, and see the delay without the cluster's own queue.
        if case let period = sample.arrivedAt / Self.drainNanoseconds, period != drainPeriod {
            drainPeriod = period
            if meanQueue > max(Self.leastQueueNanoseconds, baseNanoseconds / 8) {
                drain = (rounds: 2, bytes: Int(min(pipeBytes / 2, Double(size))))
            }
        }
    }

    /// How long a packet may wait in queues. What other traffic keeps in a queue outlasts a drain, and so counts as part of the path. The
    /// target grows with it, since TCP would otherwise push the cluster aside.
    private var queueTarget: Double {
        let inflow = max(recent.inflow, recent.delivered, 1)
        let yields = yieldsAbove.map { recent.delivered > $0 * inflow } ?? false
        let own = Self.queueBytes / (yields ? 2 : 1) * recent.nanoseconds / inflow
        return max(Self.leastQueueNanoseconds, min(own, Self.queueNanosecondsMaximum), baseNanoseconds / 2)
    }
}
