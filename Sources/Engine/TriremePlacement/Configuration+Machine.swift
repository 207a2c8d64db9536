// The members of a cluster that share this machine, and the plan for them.
import Glibc
import TriremeConfiguration

extension Configuration {
    /// The plan for the machine of a member without shards, and the members that it places.
    ///
    /// - Parameter replicasHere: how many members share the machine, where their addresses do not tell. Their ids follow each other.
    package func machinePlan(
        for replica: Int, dataDirectory: String?, replicasHere: Int? = nil, _ files: KernelFiles = .here
    )
        throws(TriremeError) -> (plan: MachinePlan, members: [Int])
    {
        let topology = Topology(files)
        var ids =
            replicasHere.map { count in (0..<count).map { replica / count * count + $0 } } ?? neighbours(of: replica)
        let place = ids.firstIndex(of: replica) ?? 0
        // Units that run a profile usually divide a machine by their CPUAffinity.
        if profile != nil, replicasHere == nil, topology.allowed.count * ids.count <= topology.cpus.count {
            ids = [replica]
        }
        // A process does not know the disks of its neighbours, and all must come to the same plan.
        let log = ids.count == 1 && durability == .disk ? member(replica)?.logDevice ?? dataDirectory : nil
        let replicas = ids.map {
            PlacementPlanner.Replica(
                card: NetworkCard(interface(of: replicasHere == nil ? $0 : replica).name, files),
                diskNode: log.flatMap(DiskDevice.init)?.node(files))
        }
        return (
            try PlacementPlanner(
                topology, self, replicas: replicas,
                turn: ids.count == 1 ? max(place, PlacementPlanner.turn(of: replica, replicas)) : 0
            ).plan(), ids
        )
    }

    /// The members on the same host as `replica`: those at a loopback address, at its address, or at another one of this host's.
    package func neighbours(of replica: Int, hostAddresses: Set<IPAddress> = Self.hostAddresses) -> [Int] {
        members.filter { member in
            guard member.id != replica, member.address != self.member(replica)?.address else { return true }
            return IPAddress(member.address).map { $0.isLoopback || hostAddresses.contains($0) } ?? false
        }.map(\.id)
    }

    package static var hostAddresses: Set<IPAddress> {
        var list: UnsafeMutablePointer<ifaddrs>?
        guard getifaddrs(&list) == 0, let first = list else { return [] }
        defer { freeifaddrs(first) }
        return Set(
            sequence(first: first) { $0.pointee.ifa_next }.compactMap { entry in
                guard let address = entry.pointee.ifa_addr,
                    [AF_INET, AF_INET6].contains(Int32(address.pointee.sa_family))
                else { return nil }
                return IPAddress.read(address).address
            })
    }
    package static func isHostAddress(_ address: IPAddress) -> Bool {
        address.isLoopback || hostAddresses.contains(address)
    }
}
