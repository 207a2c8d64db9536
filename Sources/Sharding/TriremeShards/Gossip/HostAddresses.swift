// Where the other hosts' gossip is, and from which addresses hosts may send.

package struct HostAddresses: Sendable {
    /// How long a removed host may go on with its clients' SCANs. It reads their pages from the other hosts.
    package static let lingering: Duration = .seconds(600)

    /// Of the hosts whose names are known.
    private(set) var places: [Int: HostPort] = [:]
    /// Of the hosts that were removed. They are told so, and are not listened to.
    private(set) var departed: [Int: IPAddress] = [:]
    private var sources: Set<IPAddress> = []
    /// By address: until when a host that was just removed may connect.
    private var lingerers: [IPAddress: ContinuousClock.Instant] = [:]
    private(set) var numbers: [String: IPAddress] = [:]
    private(set) var hasNames: Bool = false

    /// It asks the resolver for each name.
    ///
    /// - Parameters:
    ///   - file: hosts may send from its addresses, too. It may be ahead of the directory.
    ///   - earlier: serves for a name that does not resolve now.
    init(
        _ configuration: Configuration, file: [Configuration.Member] = [], departed: [Int: String] = [:],
        earlier: HostAddresses? = nil
    ) {
        // One lookup is enough for a name that is going away.
        self.departed = departed.reduce(into: [:]) { found, host in
            found[host.key] =
                earlier?.departed[host.key] ?? earlier?.numbers[host.value]
                ?? configuration.address(of: host.value) ?? 0
        }
        lingerers = earlier?.lingerers ?? [:]
        for host in departed.keys {
            if let place = earlier?.places[host] { lingerers[place.address] = .now + Self.lingering }
        }
        let hosts = configuration.members + file.filter { departed[$0.id] == nil }
        let names =
            hosts.flatMap { [$0.address, $0.formerAddress] } + configuration.shards.flatMap(\.members).map(\.address)
        for name in Set(names.compactMap(\.self)) {
            hasNames = hasNames || HostName.isNeeded(name)
            guard let number = configuration.address(of: name) ?? earlier?.numbers[name] else {
                continue
            }
            numbers[name] = number
            sources.insert(number)
        }
        for host in configuration.members {
            guard let number = numbers[host.address], let port = configuration.gossipPort(ofHost: host.id) else {
                continue
            }
            places[host.id] = HostPort(address: number, port: port)
        }
    }

    func number(of address: String) -> IPAddress? { IPAddress(address) ?? numbers[address] }
    /// A connection to any loopback address comes from 127.0.0.1.
    func isOfHost(_ address: IPAddress) -> Bool {
        sources.contains(address) || address.isLoopback && sources.contains { $0.isLoopback }
    }
    func mayConnect(from address: IPAddress) -> Bool {
        isOfHost(address) || lingerers[address].map { .now < $0 } == true
    }
}
