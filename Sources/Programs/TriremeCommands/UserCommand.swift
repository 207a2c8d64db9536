// `trireme user`: adds, removes and lists the users of a users file.
import ArgumentParser
import Glibc
import TriremeAccess
import TriremeCLISupport
import TriremeConfiguration
import TriremeTerminal

extension Permission: ExpressibleByArgument {
    package init?(argument: String) { self.init(word: argument) }
    package var defaultValueDescription: String { word }
    package static var allValueStrings: [String] { allCases.map(\.word) }
}

struct UserCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "user", abstract: "Add, remove and list the users that may connect to a cluster.",
        discussion: """
            The users file holds hashes, and no secrets. Name it in the cluster file's usersFile. After a change, copy it to every \
            member and send each replica SIGHUP.
            """, subcommands: [Add.self, Remove.self, List.self])

    /// Prints a generated secret, alone on its line.
    static func show(_ secret: [UInt8], of name: String) throws(TriremeError) {
        if isatty(STDOUT_FILENO) == 1 { Terminal.complain("The secret of \(name), which is shown only now:") }
        let line = secret + [UInt8(ascii: "\n")]
        guard write(STDOUT_FILENO, line, line.count) == line.count else {
            throw TriremeError(
                .invalidConfiguration,
                "the secret could not be printed (\(String(cString: strerror(errno)))), so no user was changed: send standard output elsewhere"
            )
        }
    }

    struct Add: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Add a user, and print its new secret once.",
            discussion: """
                Makes the file if there is none. The secret alone goes to standard output. Clients that send a secret without a \
                name are the user "default".
                """)

        @Argument(help: ArgumentHelp("The users file.", valueName: "file"))
        var path: String
        @Argument(help: "The user's name.")
        var name: String
        @Option(help: "What the user may do. Each permission includes those before it.")
        var permission: Permission
        @Flag(help: "Read a secret of your choice from standard input, or ask for it at a terminal.")
        var chooseSecret: Bool = false
        @Flag(help: "Give a user that exists a new secret and this permission.")
        var replace: Bool = false

        func validate() throws {
            guard User.isName(name) else { throw ValidationError("the name cannot be used: \(UsersFile.nameRule)") }
        }

        func run() throws {
            do {
                let secret = chooseSecret ? try ChosenSecret.read() : Array(SecretHash.generateSecret().utf8)
                let hash = SecretHash(of: secret, rounds: chooseSecret ? SecretHash.defaultRounds : 0)
                let entry = UsersFile.Entry(name: name, permission: permission, hash: hash)
                try UsersFile.add(entry, to: path, replacing: replace) { () throws(TriremeError) in
                    if !chooseSecret { try UserCommand.show(secret, of: name) }
                }
            } catch {
                throw fail("user add", error)
            }
        }
    }

    struct Remove: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Remove a user. A replica closes its connections on SIGHUP.")

        @Argument(help: ArgumentHelp("The users file.", valueName: "file"))
        var path: String
        @Argument(help: "The user's name.")
        var name: String

        func run() throws {
            do { try UsersFile.remove(name, from: path) } catch { throw fail("user remove", error) }
        }
    }

    struct List: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Show each user's name, permission and kind of secret.")

        @Argument(help: ArgumentHelp("The users file.", valueName: "file"))
        var path: String

        func run() throws {
            do {
                for entry in try UsersFile(path: path).entries {
                    Terminal.say(
                        "\(entry.user.name) \(entry.user.permission.word) \(entry.hasChosenSecret ? "chosen" : "generated")"
                    )
                }
            } catch {
                throw fail("user list", error)
            }
        }
    }
}

/// A secret that a person has chosen. It never comes from an argument, which other users of the host can see.
private enum ChosenSecret {
    private static let bytesMinimum: Int = 12

    static func read() throws -> [UInt8] {
        let secret = isatty(STDIN_FILENO) == 1 ? try ask() : readInput()
        guard (bytesMinimum...SecretHash.secretBytesMaximum).contains(secret.count) else {
            throw CLIError(
                "the secret is too \(secret.count < bytesMinimum ? "short" : "long"); \(bytesMinimum) to \(SecretHash.secretBytesMaximum) bytes are needed: choose another, or leave out --choose-secret to get one"
            )
        }
        guard !secret.contains(where: { $0 < 32 }) else {
            throw CLIError("the secret has several lines or a control character: give one line of text")
        }
        return secret
    }

    private static func ask() throws -> [UInt8] {
        let answers = ["Secret: ", "The same again: "].map { (prompt: String) -> [UInt8] in
            getpass(prompt).map { Array(UnsafeRawBufferPointer(start: $0, count: strlen($0))) } ?? []
        }
        guard answers[0] == answers[1] else { throw CLIError("the two secrets differ, so nothing was changed") }
        return answers[0]
    }

    private static func readInput() -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: 4 * SecretHash.secretBytesMaximum)
        let count = fdopen(STDIN_FILENO, "r").map { fread(&bytes, 1, bytes.count, $0) } ?? 0
        var secret = SettingsEncoding.utf8(Array(bytes[..<count]))
        while secret.last == UInt8(ascii: "\n") || secret.last == UInt8(ascii: "\r") { secret.removeLast() }
        return secret
    }
}
