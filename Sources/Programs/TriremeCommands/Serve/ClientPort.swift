// The setting with the port at which a service's own clients connect.
import ArgumentParser
import Trireme

package enum ClientPort: Sendable {
    /// Redis clients.
    case resp
    /// Trireme's own remote clients.
    case native

    var path: WritableKeyPath<Configuration.Member, UInt16?> { self == .resp ? \.respPort : \.clientPort }
    var setting: String { self == .resp ? "respPort" : "clientPort" }
    /// Without its dashes.
    var option: String { self == .resp ? "resp-port" : "client-port" }
    /// What stands before the address in the line that tells of a start.
    var label: String { self == .resp ? "resp" : "clients" }
    /// The first one of a local cluster.
    var usual: Int { self == .resp ? 6_401 : 7_601 }

    /// How many ports in a row a process takes. With shards, the `clientPort` itself only hands out the map.
    func count(shards: Int?) -> Int { shards.map { self == .resp ? $0 : $0 + 1 } ?? 1 }

    /// Those at which the replicas of one process serve, each with its shard.
    package func ports(of id: Int, in file: Configuration) -> [(shard: Int, port: UInt16)] {
        guard let first = file.member(id)?[keyPath: path] else { return [] }
        guard !file.shards.isEmpty else { return [(0, first)] }
        return file.shards.filter { $0.seat(of: id) != nil }.map {
            ($0.id, first &+ UInt16(clamping: ($0.portOffset ?? $0.id) + (self == .resp ? 0 : 1)))
        }
    }
}

/// `--resp-port` or `--client-port`.
struct PortOption<Service: ServedService>: ParsableArguments {
    @Option(
        name: .customLong(Service.port.option),
        help: ArgumentHelp("The TCP port for this replica's clients.", valueName: "port"))
    var port: UInt16?
}
