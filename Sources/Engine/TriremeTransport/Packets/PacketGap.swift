// Moves packets apart where even the smallest window loses too many, as at a policer. Pure: time is a value, in nanoseconds.

/// A bad cable loses as much at any pace. If the widest gap does not help, the loss counts as random, and the window ignores it for a while.
struct PacketGap {
    private static var nanosecondsMaximum: UInt64 { 2_000_000 }
    /// After so many rounds, the measured loss is that of the slow pace.
    private static var slowRoundsMaximum: Int { 128 }
    private static var toleranceNanoseconds: UInt64 { 10_000_000_000 }
    /// A queue that overflows for a moment does not keep the gap wide for so many rounds.
    private static var suspectRounds: Int { 8 }

    /// The time between two packets; 0: the window alone decides.
    private(set) var nanoseconds: UInt64 = 0
    private var slowRounds: Int = 0
    private var countedAt: UInt64 = 0
    private var random: (loss: Double, until: UInt64) = (0, 0)

    /// The part of a loss that a lower rate may avoid.
    func avoidable(_ loss: Double, now: UInt64) -> Double { now < random.until ? max(0, loss - random.loss) : loss }

    /// Whether the link loses packets even at the slowest pace.
    func isFaulty(now: UInt64) -> Bool {
        now < random.until || slowRounds >= Self.suspectRounds && now < countedAt + Self.toleranceNanoseconds
    }

    /// Whether the link loses so much at any pace that waiting for it would nearly stop the sender.
    func isHopeless(now: UInt64) -> Bool { now < random.until && random.loss > 0.4 }

    /// Postpones the next measurement of the loss. The group goes on without this member, whose repairs would fall behind at the slow pace.
    mutating func keepTolerance(now: UInt64) {
        if now < random.until { random.until = now + Self.toleranceNanoseconds }
    }

    mutating func widen(toAtLeast least: UInt64) {
        nanoseconds = min(max(nanoseconds + nanoseconds / 4, least), Self.nanosecondsMaximum)
    }

    mutating func endRound(hasLoss: Bool, loss: Double, now: UInt64) {
        if loss < random.loss / 8 { random = (0, 0) }
        if !hasLoss { nanoseconds -= min(nanoseconds, nanoseconds / 32 + 1_000) }
        // Rounds are shorter than the gap while the group does not wait for this member, as in a trial. They count at the slow pace only.
        guard now >= countedAt + nanoseconds / 2 else { return }
        countedAt = now
        slowRounds = max(0, slowRounds + (2 * nanoseconds >= Self.nanosecondsMaximum ? 1 : -1))
        guard slowRounds >= Self.slowRoundsMaximum else { return }
        random = (loss, now + Self.toleranceNanoseconds)
        (nanoseconds, slowRounds) = (0, 0)
    }
}
