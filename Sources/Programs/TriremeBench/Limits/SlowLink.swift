// Finds the host whose own link is slow, from the rates between pairs of hosts. Pure.
import TriremeTerminal

/// A sender keeps the pace of its slowest receiver. So the rate to all others is the same at every host, and only pairs tell them apart.
package struct SlowLink: Sendable, Equatable {
    package struct Pair: Sendable, Hashable {
        package let from: Int
        package let to: Int

        package init(from: Int, to: Int) { (self.from, self.to) = (from, to) }
    }

    /// Links within this factor of each other count as equal.
    private static let factor: Double = 2

    package let host: Int
    private let inBytesPerSecond: Double
    private let outBytesPerSecond: Double
    private let bestBytesPerSecond: Double

    /// Each host sends to two others and receives from two, so one slow link hides no other host's. Two may, and then none is named.
    package static func pairs(among hosts: Int) -> [Pair] {
        hosts < 3 ? [] : (0..<hosts).flatMap { from in [1, 2].map { Pair(from: from, to: (from + $0) % hosts) } }
    }

    /// `nil` where not exactly one host's link stands out.
    ///
    /// - Parameter rates: bytes a second.
    package init?(_ rates: [Pair: Double]) {
        func best(_ includes: (Pair) -> Bool) -> Double { rates.filter { includes($0.key) }.values.max() ?? 0 }
        let links = Set(rates.keys.map(\.from)).sorted().map { host in
            (host: host, into: best { $0.to == host }, out: best { $0.from == host })
        }
        bestBytesPerSecond = best { _ in true }
        let slow = links.filter { [best = bestBytesPerSecond] in min($0.into, $0.out) * Self.factor < best }
        guard slow.count == 1, let slowest = slow.first else { return nil }
        (host, inBytesPerSecond, outBytesPerSecond) = slowest
    }

    /// - Parameter address: the host's.
    package func verdict(address: String) -> String {
        func rate(_ bytes: Double) -> String { Format.significant(bytes * 8 / 1e6) + " Mbit/s" }
        return "the link of host \(host) (\(address)) is the bottleneck: it carries \(rate(inBytesPerSecond)) in and "
            + "\(rate(outBytesPerSecond)) out, and other links \(rate(bestBytesPerSecond))"
    }
}
