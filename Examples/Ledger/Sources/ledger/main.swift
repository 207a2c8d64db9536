// One replica of three on this machine: "ledger 0 DIRECTORY", and the same with 1 and 2.
import Foundation
import Trireme

let arguments = CommandLine.arguments
guard arguments.count >= 3, let id = Int(arguments[1]) else { fatalError("ledger 0|1|2 DIRECTORY") }
let configuration = Configuration(
    clusterID: ClusterID("5f0d7c3e9a1b4d2f8c6e0a9b7d5f3e11")!,
    members: (0..<3).map { .init(id: $0, address: "127.0.0.1") }, interface: "lo")
let replica = try await ServiceReplica(
    configuration, id: id, dataDirectory: "\(arguments[2])/\(id)", format: true,
    service: Ledger(), onFailure: { _ in exit(1) })

try listen(port: UInt16(7001 + id), replica)
print("replica \(id) answers at 127.0.0.1:\(7001 + id)")
await endIsWanted()
await replica.stop(within: .seconds(5))
