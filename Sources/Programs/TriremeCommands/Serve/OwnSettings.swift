// What differs at this machine from the cluster file that another member gave it.
import ArgumentParser
import Trireme

struct OwnSettings: ParsableArguments, Sendable {
    static let title: String = "Where this machine differs from the cluster file"

    @Option(
        help: ArgumentHelp(
            "An IPv4 or IPv6 address at which clients are served. Repeat it for several.", valueName: "address"))
    var clientAddress: [String] = []
    @Option(help: ArgumentHelp("Where this replica serves its live page.", valueName: "address:port"))
    var adminAddress: String?
    @Option(help: ArgumentHelp("Behind one-to-one NAT: the address of this machine's interface.", valueName: "address"))
    var bindAddress: String?
    @Option(help: ArgumentHelp("The network interface towards the other members.", valueName: "name"))
    var interface: String?
    @Option(help: ArgumentHelp("The name of this machine's data centre.", valueName: "name"))
    var site: String?
    @Option(help: ArgumentHelp("A blank block device for the log.", valueName: "path"))
    var logDevice: String?
    @Option(help: ArgumentHelp("This machine's copy of the cluster's key file.", valueName: "file"))
    var keyFile: String?
    @Option(help: ArgumentHelp("This machine's copy of the users file.", valueName: "file"))
    var usersFile: String?
    @Option(help: ArgumentHelp("This replica's certificate.", valueName: "file"))
    var tlsCertificate: String?
    @Option(help: ArgumentHelp("That certificate's private key.", valueName: "file"))
    var tlsPrivateKey: String?

    func validate() throws {
        guard (tlsCertificate == nil) == (tlsPrivateKey == nil) else {
            throw ValidationError("--tls-certificate and --tls-private-key belong together: give both")
        }
    }

    /// - Parameter place: that of this member in the list.
    func apply(to configuration: inout Configuration, at place: Int) throws(TriremeError) {
        if let adminAddress { configuration.members[place].adminAddress = adminAddress }
        if !clientAddress.isEmpty { configuration.members[place].clientAddresses = clientAddress }
        if let bindAddress { configuration.members[place].bindAddress = bindAddress }
        if let site { configuration.members[place].site = site }
        if let logDevice { configuration.members[place].logDevice = logDevice }
        if let interface { configuration.interface = interface }
        if let keyFile { configuration.keyFile = absolute(keyFile) }
        if let usersFile { configuration.usersFile = absolute(usersFile) }
        if let tlsCertificate, let tlsPrivateKey {
            configuration.tls = Configuration.TLS(
                certificate: absolute(tlsCertificate), privateKey: absolute(tlsPrivateKey),
                authority: configuration.tls?.authority, clientAuthority: configuration.tls?.clientAuthority)
        }
        try configuration.validate()
    }
}
