// Decides by the receipts whether the packets for one member need another way (docs/internals/transport.md#lossy-ways). Pure: time is a
// value, in nanoseconds.

/// A way that keeps losing over a fifth of its packets first gets another source port, since bonds and routers choose a link by it. If
/// multicast still loses them while unicast arrives, the member gets unicast copies.
package struct WayJudge {
    package enum Verdict: Equatable {
        case newPort(ofMulticast: Bool)
        case unicast
        /// Multicast has passed its trial.
        case multicast
    }
    package static var periodNanoseconds: UInt64 { 500_000_000 }
    private static var badLoss: Double { 0.2 }
    /// A period lasts until so many packets have arrived or were lost.
    private static var leastPackets: Int { 20 }
    /// The wait before multicast is tried again. It doubles with each trial that fails.
    private static var retryNanoseconds: ClosedRange<UInt64> { 4_000_000_000...8_000_000_000 }

    /// The share of the packets that the last period lost, and the share that led to the last verdict.
    package private(set) var loss: Double = 0
    package private(set) var judgedLoss: Double = 0
    package var needsUnicast: Bool { retryAt != nil }

    private var before: (group: PacketCounts, direct: PacketCounts) = (PacketCounts(), PacketCounts())
    /// Bad periods in a row.
    private var bad: (multicast: Int, unicast: Int) = (0, 0)
    private var retryAt: UInt64?
    private var retryWait: UInt64 = retryNanoseconds.lowerBound
    /// The good periods that a trial of multicast still needs.
    private var trialPeriods: Int = 0

    package init() {}

    var isOnTrial: Bool { trialPeriods > 0 }

    /// Ends a trial of multicast at its first losses, so that frequent trials cost little. Returns whether it has.
    package mutating func failsTrial(group: PacketCounts, now: UInt64) -> Bool {
        let ofTrial = group - before.group
        guard isOnTrial, ofTrial.lost >= Self.leastPackets / 2, ofTrial.loss > Self.badLoss else { return false }
        before.group = group
        beginUnicast(now: now)
        return true
    }

    private mutating func beginUnicast(now: UInt64) {
        (retryAt, trialPeriods, bad.multicast) = (now + retryWait, 0, 0)
        retryWait = min(2 * retryWait, Self.retryNanoseconds.upperBound)
    }

    /// Ends a period.
    ///
    /// - Parameters:
    ///   - isMulticast: whether the group flow reaches the member by multicast.
    ///   - isUnreached: whether the member speaks, and confirms none of the packets that it is sent.
    ///   - mayBeOverrun: whether the member may get more than its link carries. Only the loss of everything counts then.
    package mutating func review(
        group: PacketCounts, direct: PacketCounts, isMulticast: Bool, isUnreached: Bool, mayBeOverrun: Bool = false,
        now: UInt64
    ) -> Verdict? {
        if now >= retryAt ?? .max { (retryAt, trialPeriods) = (nil, 4) }
        let (ofGroup, ofDirect) = (group - before.group, direct - before.direct)
        let all = PacketCounts(delivered: ofGroup.delivered + ofDirect.delivered, lost: ofGroup.lost + ofDirect.lost)
        guard all.all >= Self.leastPackets || isUnreached else {
            // An idle sender would report a past outage for ever.
            if loss == 1 { loss = 0 }
            return nil
        }
        before = (group, direct)
        loss = isUnreached ? 1 : min(1, all.loss)
        guard
            !mayBeOverrun || max(loss, ofGroup.loss) <= Self.badLoss || isUnreached
                || (ofGroup.delivered == 0 && ofGroup.lost > 0)
        else {
            bad = (0, 0)
            return nil
        }
        let unicastLoss = isMulticast && !isUnreached ? ofDirect.loss : loss
        let multicastLoss = !isMulticast ? 0 : isUnreached ? 1 : ofGroup.loss
        // Beside multicast only the few repeats go by unicast, so their loss varies more.
        bad.unicast = unicastLoss > (loss > Self.badLoss ? 1 : 3) * Self.badLoss ? bad.unicast + 1 : 0
        bad.multicast = multicastLoss > Self.badLoss ? bad.multicast + 1 : 0
        judgedLoss = min(1, max(multicastLoss, unicastLoss))
        if bad.multicast >= (trialPeriods > 0 ? 1 : 4), ofDirect.delivered > 0, unicastLoss < multicastLoss / 4 {
            let isNews = trialPeriods == 0
            beginUnicast(now: now)
            return isNews ? .unicast : nil
        }
        if bad.multicast > 0, bad.multicast % 2 == 0, isUnreached || unicastLoss < multicastLoss / 2 {
            return .newPort(ofMulticast: true)
        }
        if bad.unicast >= 2 {
            bad.unicast = 0
            return .newPort(ofMulticast: false)
        }
        guard trialPeriods > 0, isMulticast, bad.multicast == 0 else { return nil }
        trialPeriods -= 1
        guard trialPeriods == 0 else { return nil }
        retryWait = Self.retryNanoseconds.lowerBound
        return .multicast
    }
}
