// The file that `trireme keygen` writes: numbered secrets, one on each line.
import TriremeConfiguration
import TriremeTransport

/// A line has a number, a cipher and 64 hexadecimal digits. The digits alone stand for secret 1 with AES. `#` begins a comment.
package struct KeyFile: Sendable {
    private static let secretsMaximum: Int = KeyRing.secretsMaximum

    /// At least one, by rising number.
    package let secrets: [Secret]
    package var newest: Secret { secrets[secrets.count - 1] }
    package subscript(number: UInt16) -> Secret? { secrets.first { $0.number == number } }

    package init(_ secrets: [Secret]) { self.secrets = secrets.sorted { $0.number < $1.number } }

    /// One new secret.
    package init(cipher: Cipher = .preferred) { self.init([Secret(number: 1, cipher: cipher)]) }

    /// - Parameter remedy: what a message advises where the file is missing.
    package init(path: String, remedy: String = KeyFile.remedy) throws(TriremeError) {
        try self.init(text: try Self.file(path, remedy: remedy).read(), path: path)
    }

    /// - Parameter path: for messages.
    package init(text: String, path: String) throws(TriremeError) {
        let file = Self.file(path)
        var secrets: [Secret] = []
        for (index, line) in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).enumerated() {
            let words = line.prefix { $0 != "#" }.split { $0.isWhitespace || $0 == "\u{FEFF}" }
            guard !words.isEmpty else { continue }
            let secret = try Self.secret(words) { file.refusal("has a mistake in line \(index + 1): \($0)") }
            if let earlier = secrets.first(where: { $0.number == secret.number }) {
                guard earlier.isSame(as: secret) else {
                    throw file.refusal(
                        "has two secrets with the number \(secret.number): keep the one that the other hosts have")
                }
                continue
            }
            secrets.append(secret)
            guard secrets.count <= Self.secretsMaximum else {
                throw file.refusal("has more than \(Self.secretsMaximum) secrets: delete the lines of old ones")
            }
        }
        guard !secrets.isEmpty else { throw file.refusal("holds no secret: \(Self.remedy)") }
        self.init(secrets)
    }

    private static func secret(_ words: [Substring], refusal: (String) -> TriremeError) throws(TriremeError) -> Secret {
        let again = "copy the file again, as trireme keygen wrote it"
        if let bytes = Hexadecimal.bytes(words.joined()), bytes.count == Secret.byteCount {
            return Secret(number: 1, cipher: .aes, bytes: bytes)
        }
        guard words.count == 3 else {
            throw refusal("a number, a cipher and 64 hexadecimal digits are needed; \(again)")
        }
        guard let number = UInt16(words[0]), number > 0 else {
            throw refusal("it must begin with a number from 1 to 65535; \(again)")
        }
        guard let cipher = Cipher(rawValue: words[1].lowercased()) else {
            throw refusal("the cipher must be \(Cipher.allCases.map(\.rawValue).joined(separator: " or ")); \(again)")
        }
        guard let bytes = Hexadecimal.bytes(words[2]), bytes.count == Secret.byteCount else {
            throw refusal("the secret has \(words[2].count) characters, and 64 hexadecimal digits are needed; \(again)")
        }
        return Secret(number: number, cipher: cipher, bytes: bytes)
    }

    // MARK: Writing

    package func create(at path: String) throws(TriremeError) { try Self.file(path).create(text) }

    /// Adds a secret with the next number.
    /// - Parameter cipher: nil for that of the newest secret.
    package static func addSecret(to path: String, cipher: Cipher?) throws(TriremeError) -> KeyFile {
        try update(path) { (keys) throws(TriremeError) in
            guard keys.secrets.count < secretsMaximum else {
                throw file(path).refusal(
                    "has \(secretsMaximum) secrets, which is the most: remove an old one with --remove first")
            }
            guard keys.newest.number < .max else {
                throw file(path).refusal(
                    "has the highest number, 65535: add a line with a low number from a new key file")
            }
            return keys.secrets + [Secret(number: keys.newest.number + 1, cipher: cipher ?? keys.newest.cipher)]
        }
    }

    package static func removeSecret(_ number: Int, from path: String) throws(TriremeError) -> KeyFile {
        try update(path) { (keys) throws(TriremeError) in
            let kept = keys.secrets.filter { Int($0.number) != number }
            guard kept.count < keys.secrets.count else {
                throw file(path).refusal(
                    "has no secret \(number), so nothing was changed; it has \(kept.map { "\($0.number)" }.joined(separator: ", "))"
                )
            }
            guard !kept.isEmpty else {
                throw file(path).refusal(
                    "has only secret \(number), so nothing was changed: add another with --add first")
            }
            return kept
        }
    }

    private static func update(
        _ path: String, _ change: (KeyFile) throws(TriremeError) -> [Secret]
    ) throws(TriremeError) -> KeyFile {
        var changed: KeyFile?
        try file(path).update { (text) throws(TriremeError) in
            let keys = KeyFile(try change(try KeyFile(text: text, path: path)))
            changed = keys
            return keys.text
        }
        return changed!
    }

    /// With the secrets in it.
    package var text: String {
        "# A key file of Trireme. Keep it secret.\n"
            + secrets.map { "\($0.number) \($0.cipher.rawValue) \($0.digits)\n" }.joined()
    }

    package static let remedy: String = "copy the one that the other hosts have, or make the first with trireme keygen"
    private static func file(_ path: String, remedy: String = KeyFile.remedy) -> SecretFile {
        SecretFile(path, kind: "the key file", remedy: remedy)
    }
}
