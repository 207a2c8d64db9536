// What the origins had measured of the paths to the other members when a run ended.
import Trireme
import TriremeTerminal

package struct PathFigures: Sendable {
    private struct Path {
        let from: Int
        let to: Int
        let way: String
        let lossPercent: Double
        let roundTripMicroseconds: Double
        let windowBytes: UInt64
        /// Whether congestion held the sender's batches back.
        let isSenderPaced: Bool

        var cells: [String] {
            [
                "\(from) to \(to)", way, Format.fixed(lossPercent, 2) + " %",
                Format.duration(microseconds: roundTripMicroseconds),
                Format.grouped(windowBytes) + " bytes",
            ]
        }
        var bytesPerMicrosecond: Double { Double(windowBytes) / max(roundTripMicroseconds, 1) }
    }
    private var paths: [Path] = []
    private var ways: Set<String> = []
    /// How the batches really travelled. Where multicast does not reach a member, its origin falls back to unicast or to the ring.
    package var way: String { ways.isEmpty ? "none" : ways.sorted(by: >).joined(separator: " and ") }

    package init() {}
    /// - Parameter counter: reads a replica's counter by its name.
    package init(replicas: [Int], counter: (Int, String) -> UInt64?) {
        for from in replicas {
            for to in replicas {
                func value(_ name: String) -> UInt64 { counter(from, "member\(to)\(name)") ?? 0 }
                let way =
                    counter(from, "way") ?? 0 >= 2
                    ? "ring" : counter(from, "way") == 1 || value("IsByUnicast") == 1 ? "unicast" : "multicast"
                if to != from { ways.insert(way) }
                guard value("WindowBytes") > 0 else { continue }
                paths.append(
                    Path(
                        from: from, to: to, way: value("IsLinkSlow") == 1 ? "left behind" : way,
                        lossPercent: Double(value("LossPerMillion")) / 1e4,
                        roundTripMicroseconds: Double(value("PacketRoundTripNanoseconds")) / 1e3,
                        windowBytes: value("WindowBytes"),
                        isSenderPaced: counter(from, "paceBytesPerSecond") ?? 0 > 0))
            }
        }
    }

    /// Empty on loopback.
    var lines: [String] {
        paths.isEmpty ? [] : Format.named([["path", "way", "loss", "round trip", "window"]] + paths.map(\.cells))
    }
    /// Names the narrowest path of a sender that congestion held back.
    var bottleneck: String? {
        paths.filter(\.isSenderPaced).min { $0.bytesPerMicrosecond < $1.bytesPerMicrosecond }.map(\.cells).map {
            "the path from replica \($0[0]) is the bottleneck: \($0[2]) of its packets are lost, and a round trip takes \($0[3])"
        }
    }
    var json: JSON {
        .array(
            paths.map {
                .members([
                    "from": .integer($0.from), "to": .integer($0.to), "way": .string($0.way),
                    "lossPercent": .number($0.lossPercent),
                    "roundTripMicroseconds": .number($0.roundTripMicroseconds),
                    "windowBytes": .unsigned($0.windowBytes),
                ])
            })
    }
}
