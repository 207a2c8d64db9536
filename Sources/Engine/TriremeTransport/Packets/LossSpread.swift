// Tells random loss from that of a queue which a burst has overrun. Pure: time is a value, in nanoseconds.

/// A full queue or a policer drops packets in streaks. A noisy link drops them one by one, and shorter bursts would not help there.
struct LossSpread {
    /// Even at 5 % of random loss, only a tenth of the losses follow another one so closely.
    private static var streakPackets: UInt64 { 2 }
    private static var streakShareMaximum: Double { 0.35 }
    /// A shallow queue loses no streaks while the sender keeps its bursts short. So the sender remembers a streak for so long.
    private static var memoryNanoseconds: UInt64 { 4_000_000_000 }
    /// Overtaken packets look like a streak too, until their receipts come. So streaks have to prevail for so long.
    private static var doubtNanoseconds: UInt64 { 5_000_000 }
    private static var weight: Double { 1.0 / 32 }

    /// The share of the last thirty losses or so that continued a streak.
    private var streakShare: Double = 0
    private var prevailSince: UInt64?
    private var streakyUntil: UInt64 = 0

    func isRandom(now: UInt64) -> Bool { now >= streakyUntil }

    mutating func noteLoss(packetsSinceLast: UInt64, now: UInt64) {
        let isStreak = packetsSinceLast <= Self.streakPackets
        if isStreak, let prevailSince, now >= prevailSince + Self.doubtNanoseconds {
            streakyUntil = now + Self.memoryNanoseconds
        }
        // Arithmetic on numbers very near 0 is slow.
        streakShare = max(1e-9, streakShare + ((isStreak ? 1 : 0) - streakShare) * Self.weight)
        prevailSince = streakShare > Self.streakShareMaximum ? prevailSince ?? now : nil
    }

    /// A packet that counted as lost has arrived.
    mutating func noteMistake() {
        streakShare = max(0, streakShare - Self.weight)
        if streakShare <= Self.streakShareMaximum { prevailSince = nil }
    }
}
