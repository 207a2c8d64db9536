// Embeds a typed service, with its admin page, until it is killed. A host listens at its clientPort instead of ADDRESS.
//   typed-service CLUSTER-FILE ID DIRECTORY ADDRESS [--format | --join]
import Glibc
import TriremeAdmin
import TriremeServer
import TriremeShards

func serve(_ words: [String]) async throws -> Any {
    let (configuration, id) = (try Configuration(file: words[1]), Int(words[2]) ?? -1)
    let (format, joins) = (words.contains("--format"), words.contains("--join"))
    guard configuration.shards.isEmpty else {
        let host = try await ServiceHost(configuration, id: id, dataDirectory: words[3], format: format, joins: joins) {
            _ in Tallies()
        }.raw
        return try await ReplicaAdmin.serve(
            host: id, of: configuration, inForce: { host.configurationInForce },
            shards: { (host.replicas, host.failures) })
    }
    let replica = try await ServiceReplica(
        configuration, id: id, dataDirectory: words[3], format: format, joins: joins, service: Tallies())
    return (replica, try replica.listen(on: words[4]), try await replica.raw.serveAdmin())
}

do {
    let running = try await serve(CommandLine.arguments)
    while true {
        try await Task.sleep(for: .seconds(3_600))
        extendLifetime(running)
    }
} catch {
    print("typed-service: \(error)")
    exit(1)
}
