// Where a replica's threads run: the CPUs that the setting stands for, and this replica's place among those of its host.
import Glibc
import TriremeRuntime

extension Placement {
    /// - Parameters:
    ///   - host: the CPUs that the process may use.
    ///   - neighbours: the members on this host, `replica` included.
    package init(
        _ wanted: ThreadPlacement, host: [HostProcessor], quota: Int?, replica: Int, neighbours: [Int]
    ) throws(TriremeError) {
        let place = neighbours.firstIndex(of: replica) ?? 0
        self = .standard(
            host, quota: quota, replicasHere: neighbours.count, replica: place,
            firstCore: neighbours.count == 1 ? replica : 0)
        switch wanted {
        case .automatic: break
        case .unpinned:
            (reactorCPU, executionCPUs, node) = (nil, [], nil)
        case .pinned(let reactor, let execution):
            let all = [reactor] + execution
            if let absent = all.first(where: { cpu in !host.contains { $0.number == cpu } }) {
                throw TriremeError(
                    .invalidConfiguration,
                    "placement names CPU \(absent), and this process may use \(host.map { "\($0.number)" }.joined(separator: ", ")): choose among those"
                )
            }
            guard Set(all).count == all.count else {
                throw TriremeError(
                    .invalidConfiguration, "placement names a CPU twice, in \(all): give each thread its own")
            }
            (reactorCPU, executionCPUs, share) = (reactor, execution, all.count)
            node = Set(host.map(\.node)).count > 1 ? host.first { $0.number == reactor }?.node : nil
        }
    }
}

extension Configuration {
    /// The members on the same host as `replica`: those at a loopback address, at its address, or at another one of this host's.
    package func neighbours(of replica: Int, hostAddresses: Set<UInt32> = Self.hostAddresses) -> [Int] {
        members.filter { member in
            guard member.id != replica, member.address != self.member(replica)?.address else { return true }
            return IPv4.parse(member.address).map { $0 >> 24 == 127 || hostAddresses.contains($0) } ?? false
        }.map(\.id)
    }

    package static var hostAddresses: Set<UInt32> {
        var list: UnsafeMutablePointer<ifaddrs>?
        guard getifaddrs(&list) == 0, let first = list else { return [] }
        defer { freeifaddrs(first) }
        return Set(
            sequence(first: first) { $0.pointee.ifa_next }.compactMap { entry in
                guard let address = entry.pointee.ifa_addr, address.pointee.sa_family == AF_INET else { return nil }
                return UInt32(bigEndian: UnsafeRawPointer(address).loadUnaligned(as: sockaddr_in.self).sin_addr.s_addr)
            })
    }
    package static func isHostAddress(_ address: UInt32) -> Bool {
        address >> 24 == 127 || hostAddresses.contains(address)
    }
}
