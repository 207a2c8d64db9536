// `trireme init`: writes everything that the hosts of a new, secured cluster need.
import ArgumentParser
import Glibc
import TriremeAccess
import TriremeCLISupport
import TriremeConfiguration
import TriremeEncryption
import TriremeTerminal

struct InitCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "init", abstract: "Write the files of a new cluster, with a key, TLS and a first user.",
        discussion: """
            Makes a folder with a new certificate authority, and in it one folder for each host. A host's folder has all that \
            belongs in its /etc/trireme: the cluster file, the key file, the users file, ca.pem, and its own certificate and \
            private key. The authority's key, ca.key, goes to no host.

            The user's secret alone goes to standard output, and no file has it. The command changes no file that exists, and \
            contacts no host.
            """)
    static let defaultFolder: String = "trireme-cluster"

    @Argument(
        help: ArgumentHelp(
            "Each member's IP address or host name. Repeat one for several members on a host. \(CertifiedHost.help)",
            valueName: "address"))
    var addresses: [String]
    @Option(help: ArgumentHelp("The folder to make.", valueName: "dir"))
    var output: String = defaultFolder
    @Option(help: ArgumentHelp("The first user, who may administer the cluster.", valueName: "name"))
    var user: String = "admin"
    @Option(
        help: ArgumentHelp(
            "The port for Redis clients (default: 6379). Further members on a host count up.", valueName: "port"))
    var respPort: Int?
    @Option(
        help: ArgumentHelp(
            "For a ServiceProgram: the port for its clients, in place of --resp-port. It counts up too.",
            valueName: "port"))
    var clientPort: Int?
    @Option(help: ArgumentHelp("The port for operators and metrics. It counts up too.", valueName: "port"))
    var adminPort: Int = 7401

    private var clients: (kind: ClientPort, port: Int) { clientPort.map { (.native, $0) } ?? (.resp, respPort ?? 6379) }

    func validate() throws {
        _ = try addresses.map(CertifiedHost.init)
        guard respPort == nil || clientPort == nil else {
            throw ValidationError(
                "--resp-port is for the key-value store, and --client-port for your own program: give one of them")
        }
        guard User.isName(user) else { throw ValidationError("--user cannot be used: \(UsersFile.nameRule)") }
    }

    func run() throws {
        do {
            let members = try addresses.map(CertifiedHost.init)
            let hosts = CertifiedHost.merged(members)
            let file = try NewClusterFile(
                hosts: members, clients: clients, adminPort: adminPort)
            let (authority, root) = try CertificateAuthority.make(
                name: "Trireme authority \(file.configuration.clusterID)", now: time(nil))
            let (keys, secret) = (KeyFile(), Array(SecretHash.generateSecret().utf8))
            let entry = UsersFile.Entry(name: user, permission: .administer, hash: SecretHash(of: secret, rounds: 0))
            try NewFolder.write(at: output) { top in
                try top.add(CertifiedHost.authorityName, root.certificate, isPublic: true)
                try top.add(CertifiedHost.authorityKeyName, root.privateKey)
                for host in hosts {
                    let folder = try host.addFolder(to: top, signedBy: authority)
                    try folder.add(CertifiedHost.authorityName, root.certificate, isPublic: true)
                    try folder.add(NewClusterFile.name, file.text, isPublic: true)
                    try folder.add(NewClusterFile.keyName, keys.text)
                    try UsersFile.add(entry, to: folder.path(of: NewClusterFile.usersName), replacing: false)
                }
                // Nobody could use a cluster whose secret was not shown.
                try UserCommand.show(secret, of: user)
            }
            Terminal.complain(nextSteps(file.configuration, hosts: hosts, expiry: authority.end))
            for warning in warnings(about: file) { Terminal.complain("\nWarning: \(warning)") }
        } catch {
            throw fail("init", error)
        }
    }

    private func nextSteps(_ cluster: Configuration, hosts: [CertifiedHost], expiry: time_t) -> String {
        let starts = hosts.map { host in
            let units = cluster.members.filter { $0.address == host.address }.map { "trireme@\($0.id)" }
            return "    \(host.installCommand) && systemctl enable --now --no-block \(units.joined(separator: " "))"
        }
        let (first, authority) = (hosts[0].address, CertifiedHost.authorityName)
        let client: String =
            clientPort.map { "trireme call \(IPAddress.join(first, $0)) --authority \(authority) --user \(user)" }
            ?? "redis-cli -h \(first) -p \(clients.port) --tls --cacert \(authority) --user \(user) --askpass"
        let program: String = clientPort == nil ? "trireme" : "YOUR-PROGRAM"
        let unit: String = clientPort == nil ? "" : " Name your program in the unit's ExecStart."
        return """

            Wrote \(output.printable), with one folder for each host. The paths below start there.

            1. Install the package trireme on each host, and copy that host's folder to it.\(unit) Run its line there, as root:

            \(starts.joined(separator: "\n"))

               Without systemd, start each member like this one:

                \(program) serve --config \(first)/\(NewClusterFile.name) --replica 0 --data data-0 --format

            2. Once all members run, connect with the secret of \(user):

                \(client)
                trireme status --at \(IPAddress.join(first, adminPort)) --authority \(authority) --user \(user)

            3. Keep \(CertifiedHost.authorityKeyName) safe, and off the hosts. The hosts' certificates expire on \(TLSFiles.date(expiry)).
               With that key, trireme certificate renews them.
            """
    }

    private func warnings(about file: NewClusterFile) -> [String] {
        let count = file.configuration.members.count
        var all = file.unknownNames.map { "this machine cannot look up \($0). Check that every host can." }
        if count < 3 {
            all.append(
                "\(count == 1 ? "one member has the only copy of the data" : "two members stop when either fails"). "
                    + "Three members survive a failure.")
        }
        return all
    }
}
