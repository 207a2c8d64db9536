// The TCP ports of a new local cluster.
import Trireme
import TriremeTerminal

package struct LocalPorts {
    private let kind: ClientPort
    /// Each replica or host has so many ports for clients in a row.
    private let each: Int
    private let firstPort: Int
    private let adminPort: Int?

    /// - Parameters:
    ///   - port: `nil` for the usual one. A cluster with shards needs many, and takes the first that are free from there on.
    ///   - draws: where the admin ports may begin.
    package init(
        members: Int, shards: Int?, port: UInt16?, kind: ClientPort = .resp,
        draws: [Int] = (0..<64).map { _ in Int.random(in: 20_000...30_000) }
    ) throws(CLIError) {
        (self.kind, each) = (kind, kind.count(shards: shards))
        let count = members * each
        let starts = stride(from: kind.usual, to: 20_000 - count, by: 100)
        let free = shards == nil || port != nil ? nil : starts.first { Self.areFree($0..<$0 + count) }
        let first = port.map(Int.init) ?? free ?? kind.usual
        guard first > 0, first + count - 1 <= 65_535 else {
            throw CLIError("--\(kind.option) is \(first); \(count) ports from it on must be in 1 ... 65535")
        }
        firstPort = first
        // The clients' ports are free too until the replicas start.
        adminPort = draws.first {
            !($0..<$0 + members).overlaps(first..<first + count) && Self.areFree($0..<$0 + members)
        }
    }

    /// Where no admin ports were free, the cluster does without a page.
    package func member(_ id: Int) -> Configuration.Member {
        var member = Configuration.Member(
            id: id, address: "127.0.0.1", adminAddress: adminPort.map { "127.0.0.1:\($0 + id)" })
        member[keyPath: kind.path] = UInt16(firstPort + id * each)
        return member
    }

    private static func areFree(_ ports: Range<Int>) -> Bool {
        ports.allSatisfy { HostPort("127.0.0.1:\($0)")?.isFree == true }
    }
}
