// A folder and a cluster file with two shards, for the tests of a host's commands.
import Foundation
import Trireme

final class ShardedPremises {
    let folder: String = FileManager.default.temporaryDirectory.path + "/trireme-host-\(UUID().uuidString.prefix(8))"
    var cluster: Configuration

    init() throws {
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        let hosts = (0..<3).map {
            Configuration.Member(id: $0, address: "10.0.0.\($0 + 1)", respPort: 6_379, adminAddress: "0.0.0.0:7401")
        }
        cluster = Configuration(clusterID: .random(), members: hosts, interface: "lo")
        cluster.shards = Configuration.Shard.evenly(2, over: [0, 1, 2])
    }
    deinit { try? FileManager.default.removeItem(atPath: folder) }

    func remove(_ name: String) throws { try FileManager.default.removeItem(atPath: "\(folder)/\(name)") }

    /// Empty where nothing is thrown.
    func refusal(_ body: () throws -> Any) -> String {
        do { _ = try body() } catch { return "\(error)".replacing(folder + "/", with: "") }
        return ""
    }
}
