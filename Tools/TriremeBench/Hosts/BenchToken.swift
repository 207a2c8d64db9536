// The secret that a benchmark's controller and the daemons share: who holds it may start runs. It never crosses the network.
import CAuthentication
import FoundationEssentials
import Glibc
import TriremeTerminal

package struct BenchToken: Sendable, Equatable {
    private static let bytes = Int(TRM_PROOF_BYTES)
    private let key: [UInt8]

    private init(key: [UInt8]) { self.key = key }

    /// A new one, that nobody can guess.
    package static func random() -> BenchToken { BenchToken(key: BenchProof.random()) }

    // MARK: Files

    /// Where the token lies if nobody says otherwise.
    package static func path(beside clusterFile: String) -> String {
        (clusterFile.lastIndex(of: "/").map { String(clusterFile[...$0]) } ?? "") + "bench.token"
    }

    /// Writes 64 hexadecimal digits to a new file that its owner alone can read.
    package func write(to path: String) throws(CLIError) {
        let file = open(path, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0o600)
        guard file >= 0 else {
            throw CLIError(
                errno == EEXIST
                    ? "\(path) exists, and a token in it may be in use: choose another name, or remove the file first"
                    : "\(path) cannot be made (\(String(cString: strerror(errno)))): name a file in a folder that is writable"
            )
        }
        defer { close(file) }
        // Whatever the umask is.
        fchmod(file, 0o600)
        let text = key.map { String($0 >> 4, radix: 16) + String($0 & 15, radix: 16) }.joined() + "\n"
        guard Glibc.write(file, text, text.utf8.count) == text.utf8.count else {
            let reason = String(cString: strerror(errno))
            unlink(path)
            throw CLIError("\(path) could not be written whole (\(reason)): free some room on its disk")
        }
    }

    package init(path: String) throws(CLIError) {
        let file = open(path, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else {
            throw CLIError(
                "the token \(path) cannot be read (\(String(cString: strerror(errno)))): make one with trireme keygen, and copy it to "
                    + "every host")
        }
        defer { close(file) }
        var status = stat()
        guard fstat(file, &status) == 0, status.st_mode & 0o077 == 0 else {
            throw CLIError("other users can read the token \(path): chmod 600 it")
        }
        // A byte more than any form of it has, so that a wrong file is noticed.
        var bytes = [UInt8](repeating: 0, count: 257)
        let count = read(file, &bytes, bytes.count)
        // Editors put a mark before the text and line ends behind it.
        let text = String(decoding: bytes.prefix(max(0, count)), as: UTF8.self).filter {
            !$0.isWhitespace && $0 != "\u{FEFF}"
        }
        let digits = text.compactMap(\.hexDigitValue)
        guard count < bytes.count, digits.count == 2 * Self.bytes, digits.count == text.count else {
            throw CLIError(
                "\(path) holds no token: 64 hexadecimal digits are needed, as trireme keygen writes them")
        }
        key = stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
    }

    // MARK: Proofs

    /// What only a holder of the token can say about these bytes.
    func proof(of side: BenchProof.Side, _ message: [UInt8]) -> [UInt8] {
        var proof = [UInt8](repeating: 0, count: Self.bytes)
        let message = Array(side.rawValue.utf8) + message
        trm_prove(key, message, message.count, &proof)
        return proof
    }
}

/// Both sides draw a challenge, and each proves that it holds the token by signing both. No proof can be used again, nor by the other side.
enum BenchProof {
    static let bytes = Int(TRM_PROOF_BYTES)

    enum Side: String {
        case controller = "trireme bench: controller "
        case daemon = "trireme bench: daemon "
    }

    static func random() -> [UInt8] {
        var drawn = [UInt8](repeating: 0, count: bytes)
        trm_random_bytes(&drawn, drawn.count)
        return drawn
    }
    static func isSame(_ one: [UInt8], _ other: [UInt8]) -> Bool {
        one.count == bytes && other.count == bytes && trm_same_proof(one, other)
    }
}
