// A host as `trireme init` and `trireme certificate` take it: its address, and the names that its certificate lists.
import ArgumentParser
import TriremeAccess
import TriremeConfiguration

struct CertifiedHost {
    static let certificateName: String = "member.pem"
    static let privateKeyName: String = "member.key"
    static let authorityName: String = "ca.pem"
    static let authorityKeyName: String = "ca.key"
    static let help: String = "Join further names for its certificate with +, as in 10.0.0.1+db0.example.com."

    /// The address comes first. Each name has one spelling, so that equal hosts have equal text.
    private var names: [String]
    /// Where the other members reach it. It is also the name of the host's folder.
    var address: String { names[0] }
    var isLoopback: Bool { address == "localhost" || IPAddress.isLoopback(address) }
    /// Puts the files of this host's folder where the systemd unit reads them.
    var installCommand: String { "install -D -m 640 -g trireme -t /etc/trireme \(address)/*" }

    init(_ argument: String) throws {
        names = try argument.split(separator: "+", omittingEmptySubsequences: false).map { try Self.name(String($0)) }
        // Clients on this machine use both spellings.
        if isLoopback { names += ["localhost"] + (address == "localhost" ? ["127.0.0.1"] : []) }
    }

    private static func name(_ text: String) throws -> String {
        if let address = IPAddress(text), address.isOfMachine { return address.description }
        if HostName.isValid(text), !text.contains("_") { return text.lowercased() }
        let advice: String =
            if text.contains(",") || text.contains(" ") {
                "give each host as an argument of its own"
            } else if HostName.isValid(text) {
                "clients refuse a certificate's name with an underscore, so give another name, or the IP address"
            } else if IPAddress(String(text.prefix { $0 != "%" })) != nil {
                "a wildcard, multicast or link-local address does not do, so give one such as 10.0.0.1 or fd00::1"
            } else {
                "give an IP address or a host name without a port or brackets, such as 10.0.0.1, fd00::1 or db0.example.com"
            }
        throw ValidationError("\"\(text.printable)\" cannot be a host's address: \(advice)")
    }

    /// One host for each address, with all names that were given for it.
    static func merged(_ hosts: [CertifiedHost]) -> [CertifiedHost] {
        hosts.reduce(into: []) { merged, host in
            guard let place = merged.firstIndex(where: { $0.address == host.address }) else {
                return merged.append(host)
            }
            merged[place].names += host.names
        }
    }

    /// Makes this host's folder, with a new private key and its certificate.
    func addFolder(to parent: NewFolder, signedBy authority: CertificateAuthority) throws -> NewFolder {
        let identity = try authority.issue(for: [address] + Set(names).subtracting([address]).sorted())
        let folder = try parent.addFolder(address)
        try folder.add(Self.certificateName, identity.certificate, isPublic: true)
        try folder.add(Self.privateKeyName, identity.privateKey)
        return folder
    }
}
