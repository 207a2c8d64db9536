// The TCP ports of a new local cluster.
import Trireme
import TriremeTerminal

package struct LocalPorts {
    private static var usualRespPort: Int { 6_401 }

    /// Each replica or host has so many RESP ports in a row.
    private let each: Int
    private let respPort: Int
    private let adminPort: Int?

    /// - Parameters:
    ///   - respPort: `nil` for the usual one. A cluster with shards needs many, and takes the first that are free from there on.
    ///   - draws: where the admin ports may begin.
    package init(
        members: Int, shards: Int?, respPort: UInt16?,
        draws: [Int] = (0..<64).map { _ in Int.random(in: 20_000...30_000) }
    ) throws(CLIError) {
        each = shards ?? 1
        let count = members * each
        let starts = stride(from: Self.usualRespPort, to: 20_000 - count, by: 100)
        let free = shards == nil || respPort != nil ? nil : starts.first { Self.areFree($0..<$0 + count) }
        let first = respPort.map(Int.init) ?? free ?? Self.usualRespPort
        guard first > 0, first + count - 1 <= 65_535 else {
            throw CLIError("--resp-port is \(first); \(count) ports from it on must be in 1 ... 65535")
        }
        self.respPort = first
        // The RESP ports are free too until the replicas start.
        adminPort = draws.first {
            !($0..<$0 + members).overlaps(first..<first + count) && Self.areFree($0..<$0 + members)
        }
    }

    /// Where no admin ports were free, the cluster does without a page.
    package func member(_ id: Int) -> Configuration.Member {
        Configuration.Member(
            id: id, address: "127.0.0.1", respPort: UInt16(respPort + id * each),
            adminAddress: adminPort.map { "127.0.0.1:\($0 + id)" })
    }

    private static func areFree(_ ports: Range<Int>) -> Bool {
        ports.allSatisfy { HostPort("127.0.0.1:\($0)")?.isFree == true }
    }
}
