// The users of one reading of the users file, and the comparison of their secrets.
import Synchronization
import TriremeEncryption

/// A refusal takes the same steps whether or not the name exists.
final class UserTable: Sendable {
    private let entries: [[UInt8]: UsersFile.Entry]
    /// Stands in for a name that does not exist. It is as slow as the slowest hash.
    private let decoy: SecretHash
    /// Fast hashes, by name: those of the file, and those of chosen secrets that have matched once.
    private let fastDigests: Mutex<[[UInt8]: [UInt8]]>

    /// - Parameter earlier: its users that have not changed need no slow hash again.
    init(_ file: UsersFile, after earlier: UserTable?) {
        entries = Dictionary(uniqueKeysWithValues: file.entries.map { (Array($0.user.name.utf8), $0) })
        decoy = SecretHash(decoyWithRounds: file.entries.map(\.hash.rounds).max() ?? 0)
        var digests: [[UInt8]: [UInt8]] = [:]
        for (name, entry) in entries {
            if !entry.hasChosenSecret {
                digests[name] = entry.hash.digest
            } else if let earlier, earlier.entries[name]?.hash.text == entry.hash.text {
                digests[name] = earlier.fastDigests.withLock { $0[name] }
            }
        }
        fastDigests = Mutex(digests)
    }

    var count: Int { entries.count }
    var hasSlowHashes: Bool { decoy.rounds > 0 }

    func contains(_ user: User) -> Bool { entries[Array(user.name.utf8)]?.user == user }

    /// Takes about a microsecond. Nil is final unless ``hasSlowHashes``.
    func matchFast(name: [UInt8], secret: [UInt8]) -> User? {
        let entry = entries[name]
        let found = SecretHash.digest(of: secret, salt: (entry?.hash ?? decoy).salt, rounds: 0)
        let wanted = fastDigests.withLock { $0[name] } ?? decoy.digest
        return Cryptography.areEqual(found, wanted) ? entry?.user : nil
    }

    /// Blocks for one slow hash.
    func matchSlowly(name: [UInt8], secret: [UInt8]) -> User? {
        let entry = entries[name].flatMap { $0.hasChosenSecret ? $0 : nil }
        let hash = entry?.hash ?? decoy
        guard hash.matches(secret), let entry else {
            _ = SecretHash.digest(of: secret, salt: hash.salt, rounds: decoy.rounds - hash.rounds)
            return nil
        }
        let digest = SecretHash.digest(of: secret, salt: hash.salt, rounds: 0)
        fastDigests.withLock { $0[name] = digest }
        return entry.user
    }
}
