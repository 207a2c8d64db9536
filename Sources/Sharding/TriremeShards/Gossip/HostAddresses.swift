// Where the other hosts' gossip is, and from which addresses hosts may send.

package struct HostAddresses: Sendable {
    /// How long a removed host may go on with its clients' SCANs. It reads their pages from the other hosts.
    package static let lingering: Duration = .seconds(600)

    /// Of the hosts whose names are known.
    private(set) var places: [Int: HostPort] = [:]
    /// Of the hosts that were removed. They are told so, and are not listened to.
    private(set) var departed: [Int: UInt32] = [:]
    private var sources: Set<UInt32> = []
    /// By address: until when a host that was just removed may connect.
    private var lingerers: [UInt32: ContinuousClock.Instant] = [:]
    private(set) var numbers: [String: UInt32] = [:]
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
                ?? (try? HostName.onlyAddress(host.value, "")) ?? 0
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
            guard let number = (try? HostName.onlyAddress(name, "")) ?? earlier?.numbers[name] else {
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

    func number(of address: String) -> UInt32? { IPv4.parse(address) ?? numbers[address] }
    /// A connection to any loopback address comes from 127.0.0.1.
    func isOfHost(_ address: UInt32) -> Bool {
        sources.contains(address) || address >> 24 == 127 && sources.contains { $0 >> 24 == 127 }
    }
    func mayConnect(from address: UInt32) -> Bool {
        isOfHost(address) || lingerers[address].map { .now < $0 } == true
    }
}
