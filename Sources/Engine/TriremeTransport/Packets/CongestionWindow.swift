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
    /// The queue that a sender may add, as a share of the delay without it. That gives the cluster about two fifths of a link beside TCP.
    private static var margin: Double { 0.7 }
    /// Above this share the loss is the sender's own doing, as at a policer.
    private static var heavyLoss: Double { 0.1 }
    /// A paced run has what the path carries in this time. Timers are not much more exact.
    private static var runNanoseconds: UInt64 { 50_000 }

    /// Random loss does not take the window below this. One batch can then leave whole while the one before is repaired.
    private static var wholeBatchesBytes: Int { 2 * Limits.batchBytesMaximum }
    /// A queue of two batches takes a little less than this at 1 Gbit/s. A longer queue may itself lose the packets.
    private static var strayQueueNanoseconds: Double { 1_200_000 }

    /// A longer route multiplies the window by at most this, which bounds the harm of a mistake.
    private static var routeGrowthMaximum: Double { 8 }

    private struct Round {
        var beganAt: UInt64 = 0
        var deliveredBytes: Int = 0
        var inflowBytes: Int = 0
        var mostInFlight: Int = 0
        var leastQueue: Double = .infinity
        var hasLoss: Bool = false
        /// Whether a batch left in parts, since some member's window had no room for it.
        var wasHeldBack: Bool = false
    }

    var packetBytes: Int = 1_408
    /// Set while the path carries only catch-up: its share of the member's inflow beyond which it gives way to other senders.
    var yieldsAbove: Double?
    private var size: Int = initialBytes
    private var round: Round = Round()
    /// Sums over the last rounds, in which older rounds fade.
    private var recent: (delivered: Double, inflow: Double, nanoseconds: Double) = (0, 0, 1)
    /// The highest rate at which the member has lately received, from all senders.
    private var mostInflow: Double = 0
    private var wasInFlight: Int = 0
    private(set) var delay: PathDelay = PathDelay()
    /// The least round trip on the present route. ``delay`` forgets it, and then takes a queue that lasts for the path.
    private(set) var shortestRoundTrip: Double = .infinity
    private var route: RouteWatch = RouteWatch()
    /// The window before the delay jumped. The jump looks like a queue until ``route`` has confirmed it.
    private var beforeJump: (size: Int, congestedUntil: UInt64, overloadedUntil: UInt64) = (0, 0, 0)
    private var cutAt: UInt64 = 0
    private var overloadedUntil: UInt64 = 0
    private var congestedUntil: UInt64 = 0
    /// Until then runs are short and spread over the round trip, since a queue on the path may hold less than a window.
    private var lossyUntil: UInt64 = 0
    private var losesMuchUntil: UInt64 = 0
    var gap: PacketGap = PacketGap()
    var spread: LossSpread = LossSpread()
    private(set) var pausedUntil: UInt64 = 0

    var bytes: Int { max(2 * packetBytes, min(size, delay.drain.limitBytes ?? size)) }
    var bytesPerSecond: UInt64 { UInt64(min(bytesPerNanosecond, 1e3) * 1e9) }
    /// Whether the path has lately lost packets or held a queue.
    func isCongested(now: UInt64) -> Bool { now < congestedUntil }
    /// Whether that was more than a stray loss.
    func isOverloaded(now: UInt64) -> Bool { now < overloadedUntil }

    /// The most that may leave at once.
    func runBytes(now: UInt64) -> Int {
        guard now < lossyUntil else { return bytes / 2 }
        let paced = Int(min(Double(Self.runNanoseconds) / nanosecondsPerByte, Double(bytes)))
        return min(bytes / 2, max(4 * packetBytes, paced))
    }
    var holdsWholeBatches: Bool { bytes >= Self.wholeBatchesBytes }
    func losesMuch(now: UInt64) -> Bool { now < losesMuchUntil }
    private var nanosecondsPerByte: Double { max(1, delay.leastRoundTrip) / (1.25 * Double(bytes)) }

    /// A window that the load does not fill says nothing about the path, and stays as it is.
    private var isUsed: Bool { 2 * max(round.mostInFlight, wasInFlight) >= size }
    private var bytesPerNanosecond: Double { recent.delivered / recent.nanoseconds }
    /// The margin leaves out the queue on the way back. Members that send to each other would otherwise drive each other's queues up.
    private var marginNanoseconds: Double {
        Self.margin * max(delay.leastRoundTrip, delay.base - delay.meanReturnQueue)
    }
    /// What the path holds at the present rate, and a margin that lets the rate rise.
    /// The margin shrinks with the loss, since it overflows a queue that is shorter than the margin.
    private func floor(loss: Double) -> Int {
        let margin = marginNanoseconds * (1 - loss / Self.heavyLoss)
        return 2 * packetBytes
            + (margin < 0 ? 0 : Int(min(bytesPerNanosecond * (delay.base + margin), Double(Self.bytesMaximum))))
    }

    mutating func noteHeldBack() { round.wasHeldBack = true }
    mutating func noteSent(_ sent: Int, inFlight: Int, now: UInt64) {
        round.mostInFlight = max(round.mostInFlight, inFlight)
        // The group may not wait for this member. Its packets must not put the repeats off for ever.
        guard now < lossyUntil, now >= pausedUntil else { return }
        let credit = max(Self.runNanoseconds, UInt64(Double(2 * packetBytes) * nanosecondsPerByte))
        let spread = UInt64(Double(min(sent, bytes / 2)) * nanosecondsPerByte)
        pausedUntil =
            gap.nanoseconds > 0
            ? now + gap.nanoseconds : max(pausedUntil, now - min(now, credit)) + spread
    }

    /// - Parameter inflow: what the member has got meanwhile from all senders.
    mutating func noteDelivered(_ delivered: Int, inflow: Int, now: UInt64) {
        round.deliveredBytes += delivered
        round.inflowBytes += inflow
        route.note(inflowBytes: inflow)
        if isUsed, !isCongested(now: now), delay.latestQueue < queueTarget / 2 {
            size = min(size + delivered, Self.bytesMaximum)
        }
    }

    mutating func noteLoss(sentAt: UInt64, loss: Double, now: UInt64) {
        round.hasLoss = true
        if loss > Self.heavyLoss / 4 { losesMuchUntil = now + 1_000_000_000 }
        let loss = gap.avoidable(loss, now: now)
        guard isUsed || loss > Self.heavyLoss / 4 else { return }
        noteCongestion(isOverload: loss > Self.heavyLoss / 2, now: now)
        guard sentAt > cutAt else { return }
        cutAt = now
        guard !isStray(loss: loss, now: now) else {
            size = min(size, max(size * 7 / 10, floor(loss: loss), Self.wholeBatchesBytes))
            if gap.nanoseconds == 0 { lossyUntil = now }
            return
        }
        lossyUntil = congestedUntil
        if loss > Self.heavyLoss, size <= 2 * packetBytes {
            gap.widen(toAtLeast: UInt64(delay.base / 2))
        }
        size = min(size, max(size * 7 / 10, floor(loss: loss)))
    }
    /// Whether a loss is rare and random, on a path whose queue is short. Smaller sends would then only cost more receipts and turns.
    private func isStray(loss: Double, now: UInt64) -> Bool {
        loss < Self.heavyLoss / 2 && spread.isRandom(now: now)
            && delay.meanQueue < Self.strayQueueNanoseconds
    }
    private mutating func noteCongestion(isOverload: Bool, now: UInt64) {
        congestedUntil = now + 1_000_000_000 + 16 * UInt64(delay.base)
        if isOverload { overloadedUntil = congestedUntil }
    }

    /// Returns whether a packet has confirmed a longer route. The window then grows with the round trip, so that the rate stays.
    mutating func followRoute(sentAt: UInt64, arrivedAt: UInt64, roundTrip: UInt64, now: UInt64) -> Bool {
        if !route.hasJump { beforeJump = (size, congestedUntil, overloadedUntil) }
        guard let jump = route.note(sentAt: sentAt, arrivedAt: arrivedAt),
            // A clock that was set does not change the round trip.
            Double(roundTrip) > delay.leastRoundTrip + Double(jump) / 2
        else { return false }
        (size, congestedUntil, overloadedUntil) = beforeJump
        let growth = min(Double(roundTrip) / max(1, delay.leastRoundTrip), Self.routeGrowthMaximum)
        // Losses show a full queue, which other traffic may have filled at once.
        if isUsed, now >= lossyUntil { size = min(Int(Double(size) * growth), Self.bytesMaximum) }
        shortestRoundTrip = .infinity
        (delay, round) = (PathDelay(), Round(beganAt: now, mostInFlight: size))
        return true
    }

    mutating func note(_ sample: PathDelay.Sample, loss: Double, inFlight: Int, now: UInt64) {
        delay.note(sample, now: now)
        shortestRoundTrip = min(shortestRoundTrip, delay.leastRoundTrip)
        round.leastQueue = min(round.leastQueue, delay.latestQueue)
        guard sample.sentAt >= round.beganAt else { return }
        endRound(sample, loss: loss, now: now)
        wasInFlight = round.mostInFlight
        round = Round(beganAt: now, mostInFlight: inFlight)
    }

    private mutating func endRound(_ sample: PathDelay.Sample, loss: Double, now: UInt64) {
        guard delay.drain.limitBytes == nil else { return delay.drain.endRound() }
        // An idle time before the round's packets would make the path look slow for many rounds.
        let nanoseconds = Double(min(now - round.beganAt, 4 * (now - sample.sentAt) + gap.nanoseconds) + 1)
        // A long round has enough packets to stand almost alone.
        let kept = nanoseconds > 10_000_000 ? 0.25 : 0.75
        recent = (
            kept * recent.delivered + Double(round.deliveredBytes), kept * recent.inflow + Double(round.inflowBytes),
            kept * recent.nanoseconds + nanoseconds
        )
        gap.endRound(hasLoss: round.hasLoss, loss: loss, now: now)
        let loss = gap.avoidable(loss, now: now)
        // While another member's window limits the group, this one stays large. Many senders could fill the queue here without noticing it.
        if round.wasHeldBack, !isUsed, round.leastQueue > queueTarget {
            size = 2 * max(round.mostInFlight, wasInFlight)
        }
        guard isUsed else { return }
        let (queue, target) = (round.leastQueue, queueTarget)
        if queue > target / 2 { noteCongestion(isOverload: true, now: now) }
        if queue > target {
            size = Int(Double(size) * max(0.7, (delay.base + target) / (delay.base + queue)))
        } else if !round.hasLoss || size < Self.wholeBatchesBytes && isStray(loss: loss, now: now),
            gap.nanoseconds == 0, loss <= Self.heavyLoss
        {
            size += packetBytes
        }
        let least = gap.nanoseconds > 0 ? 0 : floor(loss: loss)
        let inflow = recent.inflow / recent.nanoseconds
        mostInflow = max(inflow, mostInflow - mostInflow / 256)
        delay.drain.review(
            hasQueue: delay.meanQueue + delay.foreignQueue
                > max(Self.leastQueueNanoseconds, delay.base / 8),
            isCrowdedOut: size <= least && queue > target && inflow < mostInflow / 2,
            pipeBytes: Int(min(bytesPerNanosecond * max(delay.leastRoundTrip, delay.drain.roundTrip), Double(size))),
            receiverClock: sample.arrivedAt)
        size = min(max(size, least), Self.bytesMaximum)
    }

    /// How long a packet may wait in queues. What other traffic keeps in a queue outlasts a drain, and so counts as part of the path. The
    /// target grows with it, since TCP would otherwise push the cluster aside.
    private var queueTarget: Double {
        let inflow = max(recent.inflow, recent.delivered, 1)
        let share = max(0.1, recent.delivered / inflow)
        let whole = min(Self.queueBytes * recent.nanoseconds / inflow, Self.queueNanosecondsMaximum)
        // A sender with a large share backs off first, which evens the shares out.
        var own = share > yieldsAbove ?? 1 ? whole / 2 : whole * 0.75 / share.squareRoot()
        // The only sender on a fast link may keep the whole queue. Its window then holds two batches.
        if yieldsAbove == nil, share > 0.95, whole < Self.queueNanosecondsMaximum { own = whole }
        return max(Self.leastQueueNanoseconds, own, marginNanoseconds)
    }
}
