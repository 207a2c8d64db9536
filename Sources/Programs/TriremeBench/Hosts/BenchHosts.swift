// All hosts of a run that is measured from elsewhere: the daemons of a cluster's file, and whether they are alike.
import CTrireme
import Glibc
import Trireme
import TriremeCLISupport
import TriremeTerminal

/// What a run on several hosts needs to know.
package struct HostsOptions: Sendable {
    /// As in the cluster's file.
    package var configuration: Configuration
    package var tokenPath: String
    package init(configuration: Configuration, tokenPath: String) {
        self.configuration = configuration
        self.tokenPath = tokenPath
    }
}

package final class BenchHosts {
    private(set) var replicas: [RemoteReplica] = []
    var facts: [HostFacts] { replicas.map(\.greeting.facts) }

    /// Connects to the daemons of all members.
    /// - Throws: where one is missing, has another build, or another cluster's file.
    init(_ options: HostsOptions, pages: [BenchPage], counters: [String]) throws(CLIError) {
        let token = try BenchToken(path: options.tokenPath)
        let clusterFile = Self.comparedText(options.configuration)
        for member in options.configuration.members {
            guard let address = member.benchAddress.flatMap(HostPort.init) else {
                throw CLIError(
                    "members.\(member.id).benchAddress is missing in the cluster file: it says where that host's bench-daemon listens"
                )
            }
            let replica = try RemoteReplica(
                member.id, at: address, token: token, page: pages[member.id],
                countersPath: counters[member.id])
            if let refusal = Self.refusal(replica.name, replica.greeting, member.id, clusterFile) {
                throw CLIError(refusal)
            }
            replicas.append(replica)
        }
        for replica in replicas { try replica.open() }
    }

    func close() { for replica in replicas { replica.close() } }

    // MARK: Alike

    /// The cluster file without the paths of secrets. Those depend on where a host keeps the file, and a run uses none of them.
    static func comparedText(_ configuration: Configuration) -> String {
        var compared = configuration
        (compared.keyFile, compared.usersFile, compared.tls) = (nil, nil, nil)
        BenchDevices().assign(in: &compared)
        return ClusterFileText.json(compared).text
    }

    /// Why a host cannot take part, in one sentence.
    package static func refusal(_ name: String, _ greeting: HostGreeting, _ id: Int, _ clusterFile: String) -> String? {
        if greeting.build != BuildMark.own {
            return "\(name) has another build of trireme than this one: install the same one everywhere"
        }
        if greeting.replica != id {
            return
                "\(name) was started with --replica \(greeting.replica), and the cluster file has member \(id) at its address"
        }
        guard greeting.clusterFile != clusterFile else { return nil }
        let theirs = greeting.clusterFile.split(separator: "\n")
        let mine = clusterFile.split(separator: "\n")
        func only(_ lines: [Substring], _ others: [Substring]) -> String {
            let known = Set(others.map(trimmed))
            return lines.map(trimmed).first { !known.contains($0) } ?? "nothing in its place"
        }
        let (there, here) = (only(theirs, mine), only(mine, theirs))
        let difference = there == here ? "its values stand in other places" : "there \(there), here \(here)"
        return
            "\(name) has a different cluster file (\(difference)): copy the same one to every host, and start its daemon again"
    }
    private static func trimmed(_ line: Substring) -> String {
        String(line.drop(while: \.isWhitespace).reversed().drop { $0 == "," }.reversed())
    }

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
        guard let hosts else { return [] }
        for (index, replica) in hosts.replicas.enumerated() { replica.post(request(index)) }
        return try hosts.replicas.map { try answer(of: $0, what, seconds: seconds) }
    }
    func answer(of replica: RemoteReplica, _ what: String, seconds: Double) throws -> HostAnswer {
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
