// What clients will find wrong with a member's certificate, beside its own dates.
import Glibc
import NIOSSL
import TriremeConfiguration

struct CertificateReview: Sendable {
    private var findings: [String] = []
    /// Of each file of authorities, the one that counts and lasts longest. A file has two while one replaces the other.
    private var authorities: [(path: String, certificate: NIOSSLCertificate)] = []

    init(_ tls: Configuration.TLS, _ context: NIOSSLContext, leaf: NIOSSLCertificate, address: String?) {
        let names = TLSFiles.names(of: leaf).sorted()
        func refusal(by client: TLSContext?) -> String? {
            guard let client, let name = names.first,
                let server = try? TLSContext(like: context, privateKey: tls.privateKey)
            else { return nil }
            return Self.refusal(
                by: client.session(server: name.replacing("*", with: "a")), of: server.session(server: nil))
        }
        var problems = [Self.problem(ofNames: names, address: address?.lowercased())]
        if let path = tls.authority, let reason = refusal(by: try? TLSContext(authority: path, identity: nil)) {
            problems.append("is refused by clients that trust \(path): \(reason)")
        }
        findings = problems.compactMap { $0.map { "the certificate in \(tls.certificate.printable) \($0.printable)" } }
        for path in Set([tls.authority, tls.clientAuthority].compactMap(\.self)).sorted() {
            let roots = ((try? TLSFiles.certificates(path)) ?? []).sorted { $0.notValidAfter > $1.notValidAfter }
            let root = roots.first { path != tls.authority || refusal(by: Self.client(trusting: $0)) == nil }
            if let root { authorities.append((path, root)) }
        }
    }

    func warnings(now: time_t) -> [String] {
        findings + authorities.compactMap { TLSFiles.warning(about: [$0.certificate], in: $0.path, now: now) }
    }

    private static func problem(ofNames names: [String], address: String?) -> String? {
        guard !names.isEmpty else {
            return
                "has no subjectAltName, and most clients refuse a name that is only in the common name: make one that lists this member there"
        }
        if let name = names.first(where: { $0.contains("_") }) {
            return
                "lists \(name), and commands with --at refuse a name with an underscore: give them another name, or the address"
        }
        // Clients may know a member by any name.
        guard let address, !names.contains(IPAddress(address)?.description ?? address),
            names.allSatisfy({ IPAddress($0) != nil })
        else { return nil }
        return
            "lists \(names.joined(separator: ", ")) and not \(address), so clients that connect there refuse it: check that it is this member's"
    }

    private static func client(trusting root: NIOSSLCertificate) -> TLSContext? {
        var settings = TLSConfiguration.makeClientConfiguration()
        settings.trustRoots = .certificates([root])
        return try? TLSContext(like: NIOSSLContext(configuration: settings), privateKey: nil)
    }

    /// A handshake in memory. The client judges the server's first answer.
    private static func refusal(by client: TLSSession, of server: TLSSession) -> String? {
        var bytes = [UInt8](repeating: 0, count: 1 << 16)
        for (from, to) in [(client, server), (server, client), (client, server)] {
            do { _ = try from.read(to: &bytes, capacity: 1 << 16) } catch {
                // The dates have their own warning, which ends by itself.
                guard case .refused(let reason) = error, reason.kind != .dates
                else { return nil }
                return reason.description
            }
            let count = from.takeEncrypted(to: &bytes, capacity: 1 << 16)
            to.received(bytes, count: count)
        }
        return nil
    }
}
