// The simulator for a service with home shards: one simulated cluster for each site, with a member in every site.
import Trireme

/// Runs a service with a home shard for each of some sites, once for each seed. The other parameters are those of `simulate`.
public func simulate<Service: CommutingService>(
    _ make: @escaping () -> Service, sites: Int, seeds: ClosedRange<UInt64> = 1...20, seed: UInt64? = nil,
    faults: SimulatedFaults = .all, _ body: (SimulatedSites<Service>) throws -> Void
) throws {
    guard (3...15).contains(sites) else {
        throw TriremeError(.invalidArgument, "sites is \(sites); a number from 3 to 15 is needed")
    }
    try Simulation(Blueprint(service: make), members: sites, seeds: seeds, seed: seed, faults: faults)
        .run(clusters: sites) { try body(SimulatedSites(homes: $0.map { SimulatedCluster(service: $0) })) }
}

/// Sites in virtual time. Member `i` of each shard is in site `i`.
public struct SimulatedSites<Service: CommutingService> {
    /// The home shard of each site, for its faults, invariants, sessions and events.
    public let homes: [SimulatedCluster<Service>]

    /// Sends a command as a caller in a site does: home if it commutes, and otherwise by its key. It is repeated until it has an outcome.
    @discardableResult public func send(_ command: Service.Command, from site: Int) throws -> SimulatedCommand<
        Service.Reply
    > {
        guard homes.indices.contains(site) else {
            throw TriremeError(.invalidArgument, "there is no site \(site); the sites are 0 to \(homes.count - 1)")
        }
        return try homes[
            Service.commutes(command) ? site : Service.key(of: command).range * homes.count / KeyRange.count
        ].send(command)
    }

    /// Crashes a site's member of every shard, until ``heal()``.
    public func kill(site: Int) throws { for home in homes { try home.kill(.member(site)) } }
    /// Restarts the members that you have killed.
    public func heal() throws { for home in homes { try home.heal() } }
    /// Lets time pass in all shards.
    public func advance(by duration: Duration) throws { for home in homes { try home.advance(by: duration) } }

    /// A linearizable view of all shares.
    public func view<Value>(
        _ query: Service.Query, into initial: Value, _ fold: (inout Value, _ shard: Int, Service.Answer) -> Void
    ) throws -> Value {
        try homes.enumerated().reduce(into: initial) { fold(&$0, $1.offset, try $1.element.query(query)) }
    }
}
