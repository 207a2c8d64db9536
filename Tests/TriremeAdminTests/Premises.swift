// Certificates and users in a temporary folder, and clients that use them.
import Foundation
import Synchronization
import Trireme
import TriremeAccess
import TriremeAdmin

/// Other tests may keep all threads for tasks busy for a minute.
let longTimeout: Int64 = 300_000
let anyPort: HostPort = HostPort.toListen(at: "127.0.0.1:0")!

/// Each certificate signs itself. A user's secret is its name, twice.
final class Premises: Sendable {
    private let folder: String = NSTemporaryDirectory() + "trireme-admin-\(UUID().uuidString)"
    let log: Mutex<[String]> = Mutex([])
    var users: String { folder + "/users" }

    init() throws {
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        for name in ["server", "other"] { try makeCertificate(name) }
        for (name, permission) in [("reader", Permission.read), ("writer", .write), ("root", .administer)] {
            let hash = SecretHash(of: Array((name + name).utf8), rounds: 0)
            try UsersFile.add(.init(name: name, permission: permission, hash: hash), to: users, replacing: false)
        }
    }
    deinit { try? FileManager.default.removeItem(atPath: folder) }

    func certificate(_ name: String) -> String { "\(folder)/\(name).pem" }
    private func key(_ name: String) -> String { "\(folder)/\(name).key" }

    func makeCertificate(_ name: String) throws {
        let command =
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=\(UUID().uuidString) "
            + "-addext subjectAltName=IP:127.0.0.1 -out \(name).pem -keyout \(name).key 2>/dev/null"
        try Process.run(URL(filePath: "/bin/sh"), arguments: ["-c", "cd '\(folder)' && \(command)"]).waitUntilExit()
    }

    func tls(_ name: String = "server", clients: String? = nil) -> Configuration.TLS {
        .init(
            certificate: certificate(name), privateKey: key(name), authority: certificate("server"),
            clientAuthority: clients.map(certificate))
    }
    var warn: @Sendable (String) -> Void { { [weak self] line in self?.log.withLock { $0.append(line) } } }
    func lines(with text: String) -> Int { log.withLock { $0.count { $0.contains(text) } } }
    func gate(_ tls: Configuration.TLS?, users hasUsers: Bool = true) throws -> AdminGate {
        AdminGate(try Access(usersFile: hasUsers ? users : nil, tls: tls), warn: warn)
    }

    /// - Parameter trusting: `nil` for a client without TLS.
    func client(
        _ port: some BinaryInteger, as user: String? = nil, trusting: String? = "server", showing: String? = nil,
        host: String = "127.0.0.1"
    ) throws -> AdminClient {
        var client = AdminClient(host: host, port: Int(port))
        if let trusting {
            let context = try TLSFiles.clientContext(
                authority: certificate(trusting), identity: showing.map { (certificate($0), key($0)) })!
            client = AdminClient(host: host, port: Int(port), tls: context)
        }
        client.timeoutMilliseconds = longTimeout
        client.credentials = user.map { BasicCredentials(name: $0, secret: Array(($0 + $0).utf8)) }
        return client
    }
}

extension AdminClient {
    /// The status and the body, or the failure.
    func outcome(_ path: String) async -> String {
        do {
            let response = try await send(path)
            return "\(response.status) " + String(decoding: response.body, as: UTF8.self)
        } catch {
            return "\(error)"
        }
    }
}

func serve(
    _ gate: AdminGate, admissionMilliseconds: Int64 = longTimeout,
    _ site: @escaping AdminServer.Site = { .text($0.caller.map { $0.name ?? "anybody" } ?? "unknown") }
) async throws -> AdminServer {
    try await AdminServer(
        at: anyPort, gate: gate, idleSeconds: 600,
        admission: AdmissionPolicy(
            connections: AdminServer.admission.connections,
            timeoutNanoseconds: UInt64(admissionMilliseconds) * 1_000_000), site: site)
}
