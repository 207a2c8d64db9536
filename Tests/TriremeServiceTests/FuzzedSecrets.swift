// The decoders of encrypted backups, of key files and of a bench daemon's connection. No input may pass for one that a holder of the key wrote.
import CTrireme
import Glibc
import Trireme
import TriremeBench
import TriremeBenchSuite
import TriremeEncryption
import TriremeStorage
import TriremeTransport

let exampleKeyFile: String = "# comment\n2 aes-256-gcm " + String(repeating: "0123456789abcdef", count: 4) + "\n"
private let keys: KeyFile = try! KeyFile(text: exampleKeyFile, path: "key")
let exampleEncryptedBackup: [UInt8] =
    Array("TRME\u{1}\0\u{2}\0\(keys.newest.fingerprint)".utf8) + [UInt8](repeating: 7, count: 100)
let exampleDaemonFrames: [UInt8] = [0, 0, 0, 0, 10] + [UInt8](repeating: 7, count: 56)

/// A socket from which these bytes can be read, and then its end. What is written to it is never read.
private func withSocket(holding bytes: [UInt8], _ body: (Int32) -> Void) {
    var ends: [Int32] = [0, 0]
    precondition(socketpair(AF_UNIX, streamSocket, 0, &ends) == 0)
    defer { for end in ends { close(end) } }
    _ = send(ends[1], bytes, bytes.count, Int32(MSG_DONTWAIT))
    shutdown(ends[1], shutWriting)
    body(ends[0])
}

func takeEncryptedBackup(_ bytes: [UInt8]) {
    var bytes = bytes
    if bytes.count >= 52 {
        bytes[48..<52] = withUnsafeBytes(of: trm_crc32c(0, bytes, 48).littleEndian) { Array($0)[...] }
    }
    withSocket(holding: bytes) { socket in
        let place = BackupPlace.encrypted(.stream(socket, name: "input"), BackupKeys(keys, path: "key"))
        precondition((try? Backup.check(place) { _, _ in true }) == nil)
    }
}

func takeKeyFile(_ bytes: [UInt8]) {
    guard let file = try? KeyFile(text: String(decoding: bytes, as: UTF8.self), path: "key") else { return }
    precondition(file.secrets.count <= KeyRing.secretsMaximum && file.newest.fingerprint.count == 8)
}

/// As what a controller sends, and as what a daemon sends.
func takeDaemonFrames(_ bytes: [UInt8]) {
    let token = BenchToken(keys)
    for part in [HostConnection.admit, HostConnection.meetDaemon] {
        withSocket(holding: bytes) { socket in
            precondition((try? part(HostConnection(dup(socket), peer: "input"))(token, 0)) == nil)
        }
    }
}
