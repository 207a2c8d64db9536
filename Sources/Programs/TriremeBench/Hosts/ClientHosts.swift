// The hosts whose threads load a cluster over TCP, as the measuring process sees them.
import TriremeConfiguration
import TriremeTerminal

struct ClientHosts {
    /// Both are empty where the replicas make their own load.
    private(set) var hosts: [any HostedReplica] = []
    private(set) var pages: [BenchPage] = []

    mutating func connect(_ load: LoadOptions, _ workspace: BenchWorkspace, firstPage: Int) throws(CLIError) {
        let numbers = firstPage..<firstPage + load.order.hosts
        for number in numbers { pages.append(try BenchPage(path: workspace.page(number))) }
        hosts = try load.connect(pages, numbers.map(workspace.counters))
    }

    /// Returns what each host is, once all their threads are ready.
    func start(_ load: LoadOptions, in run: BenchRun) throws -> [HostFacts] {
        var order = load.order
        (order.commandBytes, order.service, order.payload) = (
            run.options.commandBytes, run.service.name, run.options.payload.kind
        )
        if let cluster = run.cluster {
            order.addresses = cluster.members.prefix(run.lanes).map { Self.address(of: $0, in: cluster) }
        }
        try run.sendCommands(to: hosts)
        let answers = try run.ask(hosts, to: "start its clients", seconds: 30) { host in
            order.host = host
            return .load(order)
        }
        try run.wait(seconds: 30, for: "the clients to connect") { pages.allSatisfy(\.isReady) }
        return answers.map { if case .loads(let facts) = $0 { facts } else { HostFacts() } }
    }

    /// A measured replica serves client hosts at the TCP port with the number of its UDP port.
    static func address(of member: Configuration.Member, in cluster: Configuration) -> String {
        let host = member.advertisedAddresses[0]
        return IPAddress.join(
            (try? IPAddress.all(of: host).first)?.description ?? host, Int(cluster.group.port) + 2 + member.id)
    }

    func close() {
        for host in hosts { host.close() }
    }
}
