// Fast or classic, by what was measured (PROTOCOL §7): a sequencer tries the other kind now and then, for a short while, and stays
// with the one in which batches are decided sooner.

/// What decides is the time from an origin's log to the decision there, over all origins by how much each sends: it has distances,
/// queues and collisions in it, and at a full window also the throughput.
public struct KindChoice {
    /// Microseconds to a decision in a classic and in a fast round, when last measured; 0: never.
    public private(set) var scores = InlineArray<2, UInt64>(repeating: 0)
    /// When the present round began, or the present measurement in it.
    private var since: UInt64 = 0
    private var sum: UInt64 = 0
    private var count: UInt64 = 0
    /// Samples of a member that were seen before, and in this measurement.
    private var seen = InlineArray<16, UInt32>(repeating: 0)
    private var settled = InlineArray<16, UInt32>(repeating: 0)
    public private(set) var isTrial = false
    private var trialAt: UInt64 = 0
    private var wait = KindChoice.firstWait
    /// The score of the kept kind when the other lost to it.
    private var reference: UInt64 = 0

    public init() {}

    /// Nanoseconds. A trial costs two changes of round, so what loses is tried more and more rarely.
    /// These times only pace an experiment, which counts samples: both kinds of round make progress meanwhile.
    public static let firstWait: UInt64 = 500_000_000
    public static let longestWait: UInt64 = 60_000_000_000
    /// A measurement ends with so many samples, or after so long if there are a few, or after so long in any case: where commands
    /// are rare a trial harms as few of them.
    public static let trialSamples: UInt64 = 96
    public static let trialNanoseconds: UInt64 = 400_000_000
    public static let fewSamples: UInt64 = 12
    public static let longestTrialNanoseconds: UInt64 = 8_000_000_000
    /// The next trial begins after so many times what the last one took, or later: trials take a hundredth of the time at most, and no
    /// 99th percentile tells of them.
    public static let pause: UInt64 = 99
    /// A member's first samples after a change may still stem from before it: it has not heard of the change yet, and then starts anew.
    public static let settlingSamples: UInt32 = 2

    /// A round has begun in which this replica reigns.
    public mutating func began(now: UInt64) {
        restart(now)
        settled = InlineArray(repeating: 0)
        if trialAt == 0 { trialAt = now + wait }
    }

    /// A member's status: its smoothed time to a decision and how many it has measured.
    public mutating func take(_ member: Int, microseconds: UInt32, samples: UInt32) {
        let new = samples &- seen[member]
        seen[member] = samples
        guard new > 0, new < 1 << 16 else { return }
        settled[member] &+= new
        guard settled[member] > Self.settlingSamples else { return }
        sum += UInt64(microseconds) * UInt64(new)
        count += UInt64(new)
    }

    /// The kind to change to, if any.
    public mutating func decide(_ kind: Ballot.Kind, now: UInt64) -> Ballot.Kind? {
        let place = Int(kind.rawValue)
        let other: Ballot.Kind = kind == .fast ? .classic : .fast
        let known = scores[1 - place]
        let mean = count > 0 ? sum / count : 0
        if isTrial {
            let isHopeless = count >= Self.fewSamples && known > 0 && mean > 2 * known
            guard isHopeless || isMeasured(now) || now - since >= Self.longestTrialNanoseconds else { return nil }
            isTrial = false
            let pause = Self.pause * (now - since)
            if count > 0 { scores[place] = mean }
            // A fast round has to be a twentieth better, or two that are alike would change places for ever. A classic one wins a tie.
            if count >= Self.fewSamples, mean * 20 <= known * (kind == .fast ? 19 : 20) {
                wait = Self.firstWait * 4
                trialAt = now + max(wait, pause)
                reference = mean
                restart(now)
                return nil
            }
            wait = min(Self.longestWait, wait * 2)
            trialAt = now + max(wait, pause)
            reference = known
            return other
        }
        guard isMeasured(now) else { return nil }
        // A fast round has changed, too, once it is slower than the classic one was, twice in a row.
        let isOutdone = kind == .fast && reference <= known && known < min(scores[place], mean)
        scores[place] = scores[place] == 0 ? mean : (scores[place] + mean) / 2
        let hasChanged = reference > 0 && (isOutdone || scores[place] > 2 * reference || scores[place] * 2 < reference)
        // Load or distances have changed: what lost then may win now.
        if hasChanged {
            reference = scores[place]
            wait = Self.firstWait
            trialAt = min(trialAt, now + wait)
        }
        restart(now)
        guard now >= trialAt else { return nil }
        isTrial = true
        return other
    }

    /// The trial ended before it had measured enough, for a reason of its own.
    public mutating func gaveUp(now: UInt64) {
        guard isTrial else { return }
        isTrial = false
        trialAt = now + max(wait, Self.pause * (now - since))
    }

    private func isMeasured(_ now: UInt64) -> Bool {
        count >= Self.trialSamples || count >= Self.fewSamples && now - since >= Self.trialNanoseconds
    }
    private mutating func restart(_ now: UInt64) {
        since = now
        sum = 0
        count = 0
    }
}

/// One own batch at a time on its way to a decision.
struct DecisionSample {
    var position = Position.empty
    var at: UInt64 = 0
    var microseconds: UInt32 = 0
    var count: UInt32 = 0
    private var isFirst = true

    /// Another round began: what was measured in the last one says nothing about it.
    mutating func restart() {
        position = .empty
        isFirst = true
    }

    /// It is decided: smoothed over about four.
    mutating func end(now: UInt64) {
        let took = UInt32(min((now - at) / 1_000, 1 << 30))
        microseconds = isFirst ? took : microseconds - microseconds / 4 + took / 4
        isFirst = false
        count &+= 1
        position = .empty
    }
}
