// The secret that a benchmark's controller and the daemons share: who holds it may start runs. It never crosses the network.
import TriremeBench
import TriremeConfiguration
import TriremeEncryption
import TriremeTerminal
import TriremeTransport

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

    /// What only a holder of the token can say about both challenges. Tokens that differ only in their cipher have different proofs.
    func proof(of side: BenchProof.Side, _ challenges: [UInt8]) -> [UInt8] {
        secret.hmac(Array("trireme bench: proof of the \(side.rawValue) \(secret.cipher.rawValue) ".utf8) + challenges)
    }

    /// The key for what one side sends on one connection.
    func key(of side: BenchProof.Side, _ challenges: [UInt8]) -> any MessageKey {
        secret.key(salt: challenges, purpose: "trireme bench: frames of the \(side.rawValue)")
    }
}

/// Both sides draw a challenge, and each proves that it holds the token by signing both. No proof can be used again, nor by the other side.
package enum BenchProof {
    package enum Side: String { case controller, daemon }

    /// Of a challenge, and of a proof.
    static let bytes: Int = Cryptography.hashBytes
    /// A challenge begins with it. Releases that did not encrypt drew all bytes, so they can read such a challenge and then a refusal.
    private static let mark: [UInt8] = Array("trireme2".utf8)

    static func drawChallenge() -> [UInt8] { mark + Cryptography.randomBytes(bytes - mark.count) }

    /// Whether the release that drew this challenge encrypts the connection.
    static func encrypts(_ challenge: [UInt8]) -> Bool { challenge.starts(with: mark) }
}
