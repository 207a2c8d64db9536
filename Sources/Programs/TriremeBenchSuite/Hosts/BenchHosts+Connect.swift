// Connects a run to the daemons of a cluster file, and refuses hosts that do not fit.
import Trireme
import TriremeBench
import TriremeCLISupport
import TriremeTerminal

extension HostsOptions {
    package init(configuration: Configuration, tokenPath: String) {
        self.init(configuration: configuration) { (pages, counters) throws(CLIError) in
            try BenchHosts.connect(configuration, tokenPath: tokenPath, pages: pages, counters: counters)
        }
    }
}

extension BenchHosts {
    fileprivate static func connect(
        _ configuration: Configuration, tokenPath: String, pages: [BenchPage], counters: [String]
    ) throws(CLIError) -> [RemoteReplica] {
        var replicas: [RemoteReplica] = []
        let token = try BenchToken(path: tokenPath)
        let clusterFile = Self.comparedText(configuration)
        for member in configuration.members {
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
        return replicas
    }

    /// Only the members have to be the same. A run brings its settings, so the daemons need no restart for others.
    static func comparedText(_ configuration: Configuration) -> String {
        let members = configuration.members.map {
            Configuration.Member(id: $0.id, address: $0.address, benchAddress: $0.benchAddress)
        }
        return ClusterFileText.json(Configuration(clusterID: configuration.clusterID, members: members)).text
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
}
