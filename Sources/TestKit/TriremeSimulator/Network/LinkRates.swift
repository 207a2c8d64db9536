// Links of limited rates.
import TriremeCore

/// The link into each machine, with its queue at the switch.
struct LinkRates {
    private static let queueBytes: UInt64 = 1 << 20
    /// By machine; 0: no limit.
    private let bytesPerSecond: [UInt64]
    private var freeAt: [UInt64]

    init(_ bytesPerSecond: [UInt64]) {
        self.bytesPerSecond = bytesPerSecond
        freeAt = bytesPerSecond.map { _ in 0 }
    }

    /// How long a datagram takes through the link; `nil` where the queue is full.
    mutating func pass(bytes: Int, to machine: Int, now: UInt64) -> UInt64? {
        let (rate, begin) = (bytesPerSecond[machine], max(freeAt[machine], now))
        guard rate > 0 else { return 0 }
        guard begin - now < Self.queueBytes * 1_000_000_000 / rate else { return nil }
        freeAt[machine] = begin + UInt64(bytes) * 1_000_000_000 / rate
        return freeAt[machine] - now
    }
}

extension Scenario {
    /// One run in six has links of unequal rates until everything is healed, and a load that fills the slow ones.
    mutating func drawLinkRates() {
        var random = CoreRandom(seed: TriremeSimulator.mixed(0x7261_7465, seed))
        guard random.below(6) == 0 else { return }
        linkRates = (0..<numbers).map { _ in random.pick([0, 0, 100_000_000, 12_000_000, 4_000_000]) }
        (workload.commandBytes, workload.burst, workload.intervalNanoseconds) = (1_000, 8, 1_000_000)
    }
}
