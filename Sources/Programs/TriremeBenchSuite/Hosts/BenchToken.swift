// The secret that a benchmark's controller and the daemons share: who holds it may start runs. It never crosses the network.
import TriremeClientProtocol
import TriremeConfiguration
import TriremeEncryption
import TriremeTerminal

/// The newest secret of a key file.
package struct BenchToken: Sendable {
    private let secret: Secret

    package init(_ file: KeyFile) { secret = file.newest }

    package init(path: String) throws(CLIError) {
        do { self.init(try KeyFile(path: path)) } catch { throw CLIError(error.message) }
    }

    /// Where the token is stored if nobody says otherwise.
    package static func path(beside clusterFile: String) -> String {
        (clusterFile.lastIndex(of: "/").map { String(clusterFile[...$0]) } ?? "") + "bench.token"
    }

    /// Tokens that differ only in their cipher have different keys.
    func session(isServer: Bool) -> TLSSession {
        let key: [UInt8] = secret.hmac(Array("trireme bench: tls \(secret.cipher.rawValue)".utf8))
        return TLSSession(keys: [(secret.fingerprint, key)], isServer: isServer)
    }
}
