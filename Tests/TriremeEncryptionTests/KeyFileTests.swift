// Key files as keygen writes them, and as people save and break them.
import Glibc
import Testing
import TriremeConfiguration
import TriremeEncryption

@Suite struct KeyFileTests {
    let digits = String(repeating: "0123456789abcdef", count: 4)

    func inFolder(_ body: (String) throws -> Void) throws {
        let base = getenv("TMPDIR").map { String(cString: $0) } ?? "/var/tmp"
        var template = Array("\(base)/trireme-keys-XXXXXX".utf8CString)
        let folder = String(cString: try #require(mkdtemp(&template)))
        defer {
            for name in ["key", "link"] { unlink(folder + "/" + name) }
            rmdir(folder)
        }
        try body(folder)
    }
    func refusal(_ body: () throws -> Any) -> String {
        #expect(throws: TriremeError.self) { try body() }?.message ?? ""
    }

    @Test func aRotationKeepsTheOtherSecretsTheLinkAndTheMode() throws {
        try inFolder { folder in
            let (path, link, first) = (folder + "/key", folder + "/link", KeyFile(cipher: .chaCha))
            try first.create(at: path)
            #expect(refusal { try KeyFile().create(at: path) }.contains("exists"))
            chmod(path, 0o640)
            symlink(path, link)
            let both = try KeyFile.addSecret(to: link, cipher: nil)
            #expect(both.secrets.map(\.number) == [1, 2] && both.newest.cipher == .chaCha)
            #expect(try KeyFile(path: path).secrets[0].isSame(as: first.newest))
            #expect(refusal { try KeyFile.removeSecret(3, from: link) }.contains("has no secret 3"))
            _ = try KeyFile.removeSecret(1, from: link)
            #expect(refusal { try KeyFile.removeSecret(2, from: link) }.contains("has only secret 2"))
            #expect(try KeyFile(path: path).secrets.map(\.fingerprint) == [both.newest.fingerprint])
            var status = stat()
            stat(path, &status)
            #expect(status.st_mode & 0o777 == 0o640)
            chmod(path, 0o644)
            #expect(refusal { try KeyFile(path: path) }.contains("chmod 600"))
            #expect(refusal { try KeyFile(path: folder) }.contains("not a regular file"))
        }
    }

    @Test func aKeyMayComeThroughAPipe() throws {
        var ends: [Int32] = [0, 0]
        try #require(pipe(&ends) == 0)
        defer { close(ends[0]) }
        write(ends[1], digits, digits.utf8.count)
        close(ends[1])
        #expect(try KeyFile(path: "/dev/fd/\(ends[0])").newest.isSame(as: KeyFile(text: digits, path: "k").newest))
    }

    @Test func whatEditorsChangeLeavesTheSecretTheSame() throws {
        let clean = try KeyFile(text: "1 aes-256-gcm \(digits)\n", path: "k").newest
        for text in [
            digits, "\u{FEFF}\(digits)\r\n", "# note\r\n\r\n 1\tAES-256-GCM  \(digits.uppercased()) # ours\r\n",
            "1 aes-256-gcm \(digits)\n1 aes-256-gcm \(digits)",
        ] {
            #expect(try KeyFile(text: text, path: "k").secrets.map { $0.isSame(as: clean) } == [true])
        }
    }

    @Test func aMistakeIsNamedAndNoSecretIsQuoted() {
        for (text, words) in [
            ("", "holds no secret"), ("\n1 aes-256-gcm \(digits.dropLast())", "line 2: the secret has 63 characters"),
            ("0 aes-256-gcm \(digits)", "from 1 to 65535"), ("1 \(digits) aes-256-gcm", "the cipher must be"),
            ("1 \(digits)", "a number, a cipher and"),
            ("\(digits)\n1 chacha20-poly1305 \(digits)", "two secrets with the number 1"),
            ((1...9).map { "\($0) aes-256-gcm \(digits)\n" }.joined(), "more than 8"),
        ] {
            let message = refusal { try KeyFile(text: text, path: "k") }
            #expect(message.contains(words) && !message.contains("89abcdef"), "\(message)")
        }
    }
}
