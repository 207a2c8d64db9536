// What a replica may send to those that lack something: a share of its link (`catchUpPercent`), so that its own batches keep the rest.
import TriremeTransport

struct LinkShare: Sendable {
    private let percent: UInt64
    private let leastLinkBytesPerSecond: UInt64
    private let sharers: Sharers?
    /// By how much the link is divided between shards at present.
    private var divisor: UInt64 = 1
    private var budget: ShareBudget
    /// What the share comes to at present.
    private var bytesPerSecond: UInt64 = 1
    /// Bytes of own batches sent per second of late.
    private var ownRate: UInt64 = 0
    private var measuredAt: UInt64 = 0
    private var measuredBytes: UInt64 = 0

    /// - Parameter burstBytes: what may go at once after a rest.
    init(_ settings: EngineSettings, burstBytes: UInt64, leastPercent: Int = 0) {
        percent = UInt64(max(settings.catchUpPercent, leastPercent))
        leastLinkBytesPerSecond = settings.catchUpLinkBytesPerSecond
        sharers = settings.linkSharers
        budget = ShareBudget(burstBytes: burstBytes)
    }
    /// To be called before bytes are taken.
    mutating func refill<Wire: Network & ~Copyable>(
        now: UInt64, _ network: borrowing Wire, _ counters: borrowing EngineCounters, isWhole: Bool = false
    ) {
        measure(now, counters.ownPayloadBytes)
        // The share of what this replica sends; where that is little, of what its link carries at least; never more than the share of a
        // link that is known to be full.
        let link = network.linkBytesPerSecond
        let rate = max(ownRate, leastLinkBytesPerSecond / divisor)
        bytesPerSecond = max(1, (link > 0 ? min(link, rate) : rate) / 100 * (isWhole ? 100 : percent))
        budget.refill(bytesPerSecond: bytesPerSecond, now: now)
    }
    /// Takes so many bytes if they are there.
    mutating func take(_ bytes: Int) -> Bool { budget.take(bytes) }
    /// How long until so many bytes may go, in nanoseconds.
    func wait(for bytes: Int) -> UInt64 { budget.wait(for: bytes, bytesPerSecond: bytesPerSecond) }

    private mutating func measure(_ now: UInt64, _ sentBytes: UInt64) {
        // A window for averaging, and not a timeout.
        let window: UInt64 = 100_000_000
        guard now - measuredAt >= window else { return }
        divisor = sharers?.divisor(ofPercent: percent, now: now) ?? 1
        let bytes = sentBytes - measuredBytes
        let elapsed = now - measuredAt
        // After a long time without anybody to serve the average says nothing of the present.
        ownRate = elapsed < 10 * window ? bytes * 1_000 / (elapsed / 1_000_000) : 0
        measuredAt = now
        measuredBytes = sentBytes
    }
}
