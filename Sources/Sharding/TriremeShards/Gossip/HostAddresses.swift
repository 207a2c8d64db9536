// Where the other hosts' gossip is, and from which addresses each may send.

struct HostAddresses: Sendable {
    /// Of the hosts whose names are known.
    private(set) var places: [Int: HostPort] = [:]
    private var sources: [Int: Set<UInt32>] = [:]
    private var numbers: [String: UInt32] = [:]
    private(set) var hasNames: Bool = false

    init() {}

    /// It asks the resolver for each name.
    ///
    /// - Parameters:
    ///   - guests: hosts that get answers, and no probes.
    ///   - earlier: serves for a name that does not resolve now.
    init(_ configuration: Configuration, guests: [Configuration.Member], earlier: HostAddresses) {
        var names = (configuration.members + guests).flatMap { host in
            [host.address, host.formerAddress].compactMap { $0.map { (host.id, $0) } }
        }
        names += configuration.shards.flatMap(\.members).compactMap { seat in seat.address.map { (seat.host, $0) } }
        for (host, name) in names {
            hasNames = hasNames || HostName.isNeeded(name)
            guard let number = numbers[name] ?? (try? HostName.onlyAddress(name, "")) ?? earlier.numbers[name] else {
                continue
            }
            numbers[name] = number
            sources[host, default: []].insert(number)
        }
        for host in configuration.members {
            guard let number = numbers[host.address], let port = configuration.gossipPort(ofHost: host.id) else {
                continue
            }
            places[host.id] = HostPort(address: number, port: port)
        }
    }

    func number(of address: String) -> UInt32? { IPv4.parse(address) ?? numbers[address] }
    func has(_ address: UInt32, host: Int) -> Bool { sources[host]?.contains(address) == true }
    /// A connection to any loopback address comes from 127.0.0.1.
    func isOfHost(_ address: UInt32) -> Bool {
        numbers.values.contains { $0 == address || $0 >> 24 == 127 && address >> 24 == 127 }
    }
}
