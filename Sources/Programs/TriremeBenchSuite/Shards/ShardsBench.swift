// What shards gain and what they cost: the parts of `make bench-shards`.
import Trireme
import TriremeBench
import TriremeCLISupport
import TriremeTerminal

package struct ShardsBench: Sendable {
    package enum Part: String, CaseIterable, Sendable {
        /// One to four shards of three replicas, each shard on its own links.
        case links
        /// One and two shards of one replica each, in one process.
        case cores
        /// The CPU time and memory of a shard without commands.
        case idle
        /// How long a subscriber of two shards waits for an event.
        case lag
        /// What a transaction over two shards takes.
        case transactions
    }
    /// The links of the part `links`: each namespace has so many interfaces, eth0 and up.
    package static let links: Int = 4

    package var rounds: Int = 5
    package var seconds: Double = 3
    package var data: String?
    package var linkRate: LinkRate?
    /// The shards of three replicas in the part `idle`. Two CPUs cannot start many more of them.
    package var idleShards: Int = 22
    let signals: SignalWatch

    package init(signals: SignalWatch) { self.signals = signals }

    /// A cluster in which every host keeps every shard.
    static func cluster(shards: Int, hosts: [String], durability: Configuration.Durability) throws -> Configuration {
        var configuration = Configuration(
            clusterID: .random(), members: hosts.enumerated().map { Configuration.Member(id: $0, address: $1) },
            interface: "lo", group: try FreeGroup.choose(members: 32 * shards), durability: durability)
        configuration.shards = Configuration.Shard.evenly(shards, over: Array(hosts.indices))
        configuration.encryption = .off
        // Nothing here outlives the run.
        configuration.allowSingleCopy = true
        // The parts on a disk write little, and one of them makes up to 192 logs.
        (configuration.segments, configuration.segmentMebibytes) = (8, 2)
        return configuration
    }
    static func loopback(hosts: Int) -> [String] { [String](repeating: "127.0.0.1", count: hosts) }

    /// - Throws: after Ctrl-C.
    func sleep(milliseconds: Int) throws(CLIError) {
        if case .end = signals.wait(milliseconds: milliseconds) {
            throw CLIError("interrupted; everything was ended and removed")
        }
    }
}
