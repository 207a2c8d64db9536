// The file that `trireme user` writes: a name, a permission and a hash on each line.
import Glibc
import TriremeConfiguration
import TriremeEncryption

/// `#` begins a comment. No message quotes a line, since somebody may have typed a secret into it.
package struct UsersFile: Sendable {
    package struct Entry: Sendable {
        package let user: User
        let hash: SecretHash

        package init(name: String, permission: Permission, hash: SecretHash) {
            precondition(User.isName(name))
            user = User(name: name, permission: permission, salt: hash.salt)
            self.hash = hash
        }

        package var hasChosenSecret: Bool { hash.rounds > 0 }
        fileprivate var line: String { "\(user.name) \(user.permission.word) \(hash.text)" }
    }

    /// The file stays below `SecretFile.bytesMaximum` with so many.
    package static let usersMaximum: Int = 4_096

    /// In the file's order.
    package let entries: [Entry]

    package init(path: String) throws(TriremeError) {
        let text = try Self.file(path).read()
        // An interrupted copy must not log everybody out. A file whose last user was removed keeps its heading.
        guard !text.allSatisfy(\.isWhitespace) else { throw Self.file(path).refusal("is empty: \(Self.remedy)") }
        try self.init(text: text, path: path)
    }

    /// - Parameter path: for messages.
    package init(text: String, path: String) throws(TriremeError) {
        var entries: [Entry] = []
        var lines: [String: Int] = [:]
        for (index, line) in Self.lines(text).enumerated() {
            let words = Self.words(line)
            guard !words.isEmpty else { continue }
            let entry = try Self.entry(words) { Self.file(path).refusal("has a mistake in line \(index + 1): \($0)") }
            if let earlier = lines.updateValue(index + 1, forKey: entry.user.name) {
                throw Self.file(path).refusal(
                    "has the user \(entry.user.name) in lines \(earlier) and \(index + 1): delete one of them")
            }
            entries.append(entry)
        }
        self.entries = entries
    }

    private static func lines(_ text: String) -> [Substring] {
        let lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
        return lines.last == "" ? lines.dropLast() : lines
    }

    private static func words(_ line: Substring) -> [Substring] {
        line.prefix { $0 != "#" }.split { $0.isWhitespace || $0 == "\u{FEFF}" }
    }

    private static func entry(_ words: [Substring], refusal: (String) -> TriremeError) throws(TriremeError) -> Entry {
        let again = "delete the line, and add the user with trireme user add"
        guard words.count == 3 else { throw refusal("a name, a permission and a hash are needed; \(again)") }
        guard User.isName(words[0]) else { throw refusal("\(nameRule); \(again)") }
        guard let permission = Permission(word: words[1].lowercased()) else {
            throw refusal("the second word must be read, write or administer")
        }
        guard let hash = SecretHash(text: words[2]) else {
            throw refusal("the third word is not a whole hash, and a secret cannot stand in its place; \(again)")
        }
        return Entry(name: String(words[0]), permission: permission, hash: hash)
    }

    package static let nameRule: String =
        "a name has 1 to \(User.nameBytesMaximum) ASCII letters, digits, dots, hyphens or underscores"

    // MARK: Writing

    /// Makes the file if there is none. Comments stay.
    /// - Parameters:
    ///   - replacing: whether a user of that name may exist.
    ///   - beforeReplacing: is called once the new file is written. If it throws, the users stay as they are.
    package static func add(
        _ entry: Entry, to path: String, replacing: Bool, beforeReplacing: () throws(TriremeError) -> Void = {}
    ) throws(TriremeError) {
        if access(path, F_OK) != 0 {
            do {
                try file(path).create("")
            } catch {
                // Another command may have made it in the meantime.
                guard access(path, F_OK) == 0 else { throw error }
            }
        }
        try update(path, name: entry.user.name, beforeReplacing: beforeReplacing) {
            (lines, place, users) throws(TriremeError) in
            if let place {
                guard replacing else {
                    throw file(path).refusal(
                        "already has the user \(entry.user.name): choose another name, or give it a new secret with --replace"
                    )
                }
                lines[place] = entry.line[...]
            } else {
                guard users < usersMaximum else {
                    throw file(path).refusal("has \(users) users, which is the most: remove one first")
                }
                lines.append(entry.line[...])
            }
        }
    }

    package static func remove(_ name: String, from path: String) throws(TriremeError) {
        try update(path, name: name) { (lines, place, _) throws(TriremeError) in
            guard let place else {
                throw file(path).refusal(
                    "has no user \(name.printable), so nothing was changed: trireme user list shows its users")
            }
            lines.remove(at: place)
        }
    }

    private static func update(
        _ path: String, name: String, beforeReplacing: () throws(TriremeError) -> Void = {},
        _ change: (inout [Substring], _ place: Int?, _ users: Int) throws(TriremeError) -> Void
    ) throws(TriremeError) {
        try file(path).update(beforeReplacing: beforeReplacing) { (text) throws(TriremeError) in
            let users = try UsersFile(text: text, path: path).entries.count
            var lines = lines(text)
            try change(&lines, lines.firstIndex { words($0).first == name[...] }, users)
            if !lines.contains(where: { $0.hasPrefix("#") }) { lines.insert(heading, at: 0) }
            return lines.map { $0 + "\n" }.joined()
        }
    }

    private static let heading: Substring = "# The users of a Trireme cluster. Change them with trireme user."
    private static let remedy: String = "copy the one that the other hosts have, or make it with trireme user add"
    private static func file(_ path: String) -> SecretFile { SecretFile(path, kind: "the users file", remedy: remedy) }
}
