import CTrireme
// All hosts of a run that is measured from elsewhere: the daemons of a cluster's file, and whether they are alike.
import FoundationEssentials
import Glibc
import Trireme
import TriremeCLISupport
import TriremeTerminal

/// What a run on several hosts needs to know.
package struct HostsOptions: Sendable {
    /// As in the cluster's file.
    package var configuration: Configuration
    /// Connects to the daemons of all members, given each one's page and the path of its counters.
    let connect: Connect
    package typealias Connect = @Sendable ([BenchPage], [String]) throws(CLIError) -> [any HostedReplica]

    package init(configuration: Configuration, connect: @escaping Connect) {
        (self.configuration, self.connect) = (configuration, connect)
    }
}

/// A replica that a daemon runs on another host.
package protocol HostedReplica: ReplicaProcess {
    var greeting: HostGreeting { get }
    var logBytes: Int { get }
    func post(_ request: HostRequest)
    func takeAnswer() throws(CLIError) -> HostAnswer?
    func close()
}

package final class BenchHosts {
    let replicas: [any HostedReplica]
    var facts: [HostFacts] { replicas.map(\.greeting.facts) }

    /// Connects to the daemons of all members.
    /// - Throws: where one is missing, has another build, or another cluster's file.
    init(_ options: HostsOptions, pages: [BenchPage], counters: [String]) throws(CLIError) {
        replicas = try options.connect(pages, counters)
    }

    func close() { for replica in replicas { replica.close() } }

    /// What differs between hosts, one line for each setting.
    package static func differences(_ facts: [HostFacts]) -> [String] {
        guard let first = facts.first else { return [] }
        return first.comparable.compactMap { name, _ in
            let values = facts.map { facts in facts.comparable.first { $0.name == name }?.value ?? "none" }
            guard Set(values).count > 1 else { return nil }
            let list = values.enumerated().map { "\($0.element) on host \($0.offset)" }.joined(separator: ", ")
            return "the hosts differ in \(name): \(list)"
        }
    }
}

extension BenchRun {
    /// Has every host do something, and waits for all answers. Only for a run on other hosts.
    func askHosts(_ what: String, seconds: Double, _ request: (Int) -> HostRequest) throws -> [HostAnswer] {
        try ask(hosts?.replicas ?? [], to: what, seconds: seconds, request)
    }

    func ask(_ hosts: [any HostedReplica], to what: String, seconds: Double, _ request: (Int) -> HostRequest) throws
        -> [HostAnswer]
    {
        for (index, host) in hosts.enumerated() { host.post(request(index)) }
        return try hosts.map { try answer(of: $0, what, seconds: seconds) }
    }

    func sendCommands(to hosts: [any HostedReplica]) throws {
        let commands = options.payload.file?.bytes ?? []
        for start in stride(from: 0, to: commands.count, by: HostRequest.pieceBytes) {
            let piece = Data(commands[start...].prefix(HostRequest.pieceBytes))
            _ = try ask(hosts, to: "take the commands", seconds: 30) { _ in .commands(piece) }
        }
    }
    func answer(of replica: any HostedReplica, _ what: String, seconds: Double) throws -> HostAnswer {
        let end = trm_monotonic_nanoseconds() + UInt64(seconds * 1e9)
        while true {
            if let answer = try replica.takeAnswer() { return answer }
            guard trm_monotonic_nanoseconds() < end else {
                throw CLIError("waited \(Int(seconds)) s for \(replica.name) to \(what), in vain")
            }
            if case .end = signals.wait(milliseconds: 5) { throw Interrupted() }
        }
    }
}
