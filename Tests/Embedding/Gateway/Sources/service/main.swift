// Prints its address, and serves until its input ends.
import Glibc
import Model
import Trireme
import TriremeServer

var configuration = Configuration(
    clusterID: .random(), members: [.init(id: 0, address: "127.0.0.1")], interface: "lo",
    group: .init(port: .random(in: 8_000..<9_000)), durability: .memory)
configuration.allowSingleCopy = true
let replica = try await ServiceReplica(
    configuration, id: 0, dataDirectory: CommandLine.arguments[1], format: true, service: Sum())
print("listens at", try replica.listen(on: "127.0.0.1:0").address)
fflush(nil)
_ = readLine()
replica.stop()
