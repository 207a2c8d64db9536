// The cluster file that `trireme init` writes. It names only what has no default, so that a person can read and extend it.
import TriremeConfiguration
import TriremeTerminal

struct NewClusterFile {
    static let name: String = "cluster.json"
    static let keyName: String = "cluster.key"
    static let usersName: String = "users"

    let text: String
    /// What a replica reads from the text.
    let configuration: Configuration
    /// The host names that this machine cannot look up. The members may still know them.
    let unknownNames: [String]

    /// - Parameter hosts: one for each member. Members that share a host get the ports after those that are named.
    init(hosts: [CertifiedHost], clients: (kind: ClientPort, port: Int), adminPort: Int) throws {
        if let local = hosts.first(where: \.isLoopback), let other = hosts.first(where: { !$0.isLoopback }) {
            throw CLIError(
                "\(other.address) cannot reach a member at \(local.address): give that member its address in the network"
            )
        }
        let offsets = hosts.indices.map { id in hosts[..<id].count { $0.address == hosts[id].address } }
        try Self.checkPorts(clients, admin: adminPort, count: (offsets.max() ?? 0) + 1)

        // The addresses decide the family, and so which address of a name counts.
        let id = ClusterID.random()
        let draft = Configuration(
            clusterID: id, members: hosts.enumerated().map { .init(id: $0, address: $1.address) }, interface: "")
        let found = CertifiedHost.merged(hosts).map { (name: $0.address, address: draft.address(of: $0.address)) }
        let isV6 = found.contains { $0.address?.isV6 == true }
        unknownNames = found.filter { $0.address == nil }.map(\.name)

        let members = hosts.enumerated().map { id, host in
            // An admin address takes no name, and the address behind a name may change.
            let anyAddress = host.isLoopback ? (isV6 ? "::1" : "127.0.0.1") : (isV6 ? "::" : "0.0.0.0")
            let admin = IPAddress.join(
                HostName.isNeeded(host.address) ? anyAddress : host.address, adminPort + offsets[id])
            return JSON.members([
                "id": .integer(id), "address": .string(host.address),
                clients.kind.setting: .integer(clients.port + offsets[id]),
                "adminAddress": .string(admin),
            ]).line
        }
        let tls = JSON.members([
            "certificate": .string(CertifiedHost.certificateName), "privateKey": .string(CertifiedHost.privateKeyName),
            "authority": .string(CertifiedHost.authorityName),
        ])
        text = """
            {
              "clusterID": "\(id)",
              "members": [
                \(members.joined(separator: ",\n    "))
              ],\(Self.quorumSetting(members: hosts.count).map { "\n  \($0)," } ?? "")
              \(clients.kind == .resp ? "" : "\"operable\": true,\n  ")"keyFile": "\(Self.keyName)",
              "usersFile": "\(Self.usersName)",
              "tls": \(tls.line)
            }

            """
        configuration = try ClusterFile.parse(text.utf8)
    }

    /// With the default quorums, one of two members would decide alone. Only a cluster of one keeps a single copy.
    private static func quorumSetting(members: Int) -> String? {
        switch members {
        case 1: #""allowSingleCopy": true"#
        case 2: #""quorums": [2, 2, 2]"#
        default: nil
        }
    }

    /// - Parameter count: how many ports of each kind the fullest host needs.
    private static func checkPorts(_ clients: (kind: ClientPort, port: Int), admin: Int, count: Int) throws {
        let name: String = "--" + clients.kind.option
        let allowed = 1...max(1, Int(UInt16.max) + 1 - count)
        for (option, port) in [(name, clients.port), ("--admin-port", admin)] where !allowed.contains(port) {
            throw CLIError("\(option) is \(port): give a port from 1 to \(allowed.upperBound)")
        }
        guard abs(clients.port - admin) < count else { return }
        throw CLIError(
            "\(name) is \(clients.port) and --admin-port is \(admin), so a host would use a port twice: give ports that are at least \(count) apart"
        )
    }
}
