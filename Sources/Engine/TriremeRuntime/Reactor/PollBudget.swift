// Whether it pays to poll for a decision on a shared processor. Pure: time is a value, in nanoseconds. Its durations describe
// the local scheduler, and no member or disk.

/// A poll that sees its answer spares a wake-up. A poll for a distant member wastes processor time. A poll that yields to a busy
/// program loses the processor for milliseconds, where a sleeping thread would be woken at once. So the reactor keeps an account of both, and
/// pauses polling when the losses are larger.
public struct PollBudget: Sendable {
    /// The longest poll: a round trip in memory between members that have to be woken.
    public static let pollNanoseconds: UInt64 = 200_000
    /// What a wake-up costs the sender and the sleeper on a virtual machine.
    private static let gainNanoseconds: UInt64 = 20_000
    /// A poll that lasts longer has lost its processor to more than another replica's turn.
    private static let displacedNanoseconds: UInt64 = 1_000_000
    /// Enough to outlast a short standstill of the machine.
    private static let creditMostNanoseconds: UInt64 = 20_000_000
    /// A pause is so many times as long as the loss that caused it, up to ``pauseMostNanoseconds``.
    private static let pauseFactor: UInt64 = 200
    private static let pauseMostNanoseconds: UInt64 = 1_000_000_000

    private var credit: UInt64 = 0
    private var pausedUntil: UInt64 = 0

    public init() {}

    public func mayPoll(now: UInt64) -> Bool { now >= pausedUntil }

    /// Accounts for one poll.
    ///
    /// - Parameter foundWork: false if the reactor has to sleep after all.
    public mutating func polled(from start: UInt64, to end: UInt64, foundWork: Bool) {
        let took = end - start
        guard !foundWork || took > Self.displacedNanoseconds else {
            credit = min(credit + Self.gainNanoseconds, Self.creditMostNanoseconds)
            return
        }
        let covered = min(credit, took)
        credit -= covered
        pausedUntil = end + min((took - covered) * Self.pauseFactor, Self.pauseMostNanoseconds)
    }
}
