// What a configuration with shards must satisfy, beside the rules for its hosts and for each shard as a cluster.

struct ShardRules {
    private let whole: Configuration

    init(_ whole: Configuration) { self.whole = whole }

    func check() throws(TriremeError) {
        try checkNothingIsMisplaced()
        _ = try whole.shardMap
        var (ports, paths, counts) = (Claims(), Claims(), [Int: Int]())
        for host in whole.members { try claim(host, ports: &ports, paths: &paths) }
        for shard in whole.shards {
            let own = try whole.ofShard(shard.id)
            for (seat, member) in zip(shard.members, own.members) {
                try check(seat, of: shard)
                counts[seat.host, default: 0] += 1
                let user = "shard \(shard.id) at member \(seat.host)"
                try ports.claim(member.respPort.map { "TCP port \($0)" }, at: member.address, for: "RESP of \(user)")
                try ports.claim(
                    member.shardPort.map { "TCP port \($0)" }, at: member.address, for: "the clients of \(user)")
                try paths.claim(seat.logDevice, at: whole.member(seat.host)?.address ?? "", for: "the log of \(user)")
            }
            do { try own.validate() } catch {
                throw error.about("shard \(shard.id)")
            }
        }
        if let (host, count) = counts.filter({ $0.value > Configuration.Shard.mostOnHost }).min(by: { $0.key < $1.key })
        {
            throw invalid(
                "shards: member \(host) has \(count) shards; a host runs \(Configuration.Shard.mostOnHost) at most: use fewer shards, or more hosts"
            )
        }
    }

    /// Settings that describe one order.
    private func checkNothingIsMisplaced() throws(TriremeError) {
        let ofOrder = [
            ("quorums", whole.quorums != nil), ("founded", whole.founded != nil), ("epoch", whole.epoch != 1),
        ]
        if let (name, _) = ofOrder.first(where: \.1) {
            throw invalid("\(name) is set beside shards, and each shard has its own: move it into the shards")
        }
        for host in whole.members where host.role != .voter || host.logDevice != nil {
            throw invalid(
                "members: member \(host.id) has a \(host.role != .voter ? "role" : "logDevice"), and with shards that belongs to one shard: "
                    + "move it into the shard's members, as {\"host\": \(host.id), …}")
        }
    }

    private func check(_ seat: Configuration.Shard.Seat, of shard: Configuration.Shard) throws(TriremeError) {
        guard shard.seat(of: seat.host) == seat else {
            throw invalid(
                "shards: shard \(shard.id) has the member \(seat.host) twice; a host keeps one copy of a shard: name another host"
            )
        }
        if let offset = shard.portOffset, !(0...65_535).contains(offset) {
            throw invalid("shards: shard \(shard.id) has portOffset \(offset); it must be in 0 ... 65535")
        }
        let disks = whole.member(seat.host)?.disks.count ?? 0
        if let disk = shard.disk, !(0..<max(1, disks)).contains(disk) {
            throw invalid(
                "shards: shard \(shard.id) has disk \(disk), and member \(seat.host) lists \(disks) disks, which count from 0: list more, "
                    + "or choose another")
        }
    }

    private func claim(_ host: Configuration.Member, ports: inout Claims, paths: inout Claims) throws(TriremeError) {
        guard host.clientPort != 0 else {
            throw invalid("members: member \(host.id) has clientPort 0; a port from 1 to 65535 is needed")
        }
        try ports.claim(
            host.clientPort.map { "TCP port \($0)" }, at: host.address, for: "clientPort of member \(host.id)")
        if let admin = host.adminAddress.flatMap(HostPort.init) {
            try ports.claim(
                "TCP port \(admin.port)",
                at: admin.address.isAny || admin.address.isLoopback && !IPAddress.isLoopback(host.address)
                    ? host.address : admin.address.description, for: "adminAddress of member \(host.id)")
        }
        for (place, disk) in host.disks.enumerated() {
            guard disk.hasPrefix("/"), !disk.utf8.contains(0) else {
                throw invalid(
                    "members: member \(host.id) has the disk \"\(disk)\"; the absolute path of a directory is needed, such as /mnt/nvme0/trireme"
                )
            }
            let path = "/" + disk.split(separator: "/").joined(separator: "/")
            try paths.claim(path, at: host.address, for: "disk \(place) of member \(host.id)")
        }
    }

    private func invalid(_ message: String) -> TriremeError { TriremeError(.invalidConfiguration, message) }

    /// Ports or paths of which a machine has one.
    private struct Claims {
        private var users: [String: String] = [:]

        mutating func claim(_ thing: String?, at address: String, for user: String) throws(TriremeError) {
            guard let thing, let other = users.updateValue(user, forKey: "\(address.lowercased()) \(thing)") else {
                return
            }
            let advice =
                thing.hasPrefix("/")
                ? "give each its own"
                : "shard s takes respPort + s and clientPort + 1 + s, so set the ports further apart"
            throw TriremeError(
                .invalidConfiguration, "\(other) and \(user) both need \(thing) at \(address); \(advice)")
        }
    }
}
