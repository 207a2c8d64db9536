// The options with which `member`, `status`, `backup` and `serve --join` reach a replica on another host.
import ArgumentParser
import Glibc
import Trireme
import TriremeAccess
import TriremeAdmin
import TriremeClient
import TriremeEncryption
import TriremeTerminal

struct RemoteOptions: ParsableArguments {
    static let title: String = "From another host"

    @Option(help: ArgumentHelp("The admin address of a running replica, or its URL.", valueName: "host:port"))
    var at: String?
    @OptionGroup var credentials: RemoteCredentials

    func validate() throws { if let at { try credentials.check(for: RemoteAddress(at)) } }

    func checkHasAddress() throws {
        guard at == nil, !credentials.isEmpty else { return }
        throw ValidationError("users and certificates are for a replica on another host: name it with --at")
    }

    /// - Parameter data: the replica's directory, where there is no `--at`.
    func link(otherwise data: String?, shard: Int? = nil) throws -> any ReplicaLink {
        let whole: any ReplicaLink =
            try at.map { try credentials.link(to: RemoteAddress($0)) } ?? LocalReplica(data: data ?? "")
        return try shard.map(whole.link) ?? whole
    }
}

/// Who asks at an admin address, and whom it trusts there.
struct RemoteCredentials: ParsableArguments {
    private static let variable: String = "TRIREME_SECRET"

    @Option(
        help: ArgumentHelp(
            "Who asks. The secret comes from --secret-file, from \(variable), or from a prompt.", valueName: "name"))
    var user: String?
    @Option(help: ArgumentHelp("A file whose only line is the user's secret.", valueName: "file"))
    var secretFile: String?
    @Option(
        help: ArgumentHelp(
            "The certificate of the authority that signed the replica's (default: those that the system trusts).",
            valueName: "file"))
    var authority: String?
    @Option(help: ArgumentHelp("A client certificate, where the cluster asks for one.", valueName: "file"))
    var certificate: String?
    @Option(help: ArgumentHelp("The client certificate's private key.", valueName: "file"))
    var privateKey: String?

    var isEmpty: Bool { [user, secretFile, authority, certificate, privateKey].allSatisfy { $0 == nil } }

    /// The same options again, each after a space. None of them is a secret.
    var words: String {
        let all: KeyValuePairs<String, String?> = [
            "user": user, "secret-file": secretFile, "authority": authority, "certificate": certificate,
            "private-key": privateKey,
        ]
        return all.compactMap { name, value in value.map { " --\(name) \($0.shellWord)" } }.joined()
    }

    func check() throws {
        // Neither message quotes the value, since it may hold a secret.
        if let user, !User.isName(user) {
            throw ValidationError("--user takes a name without a secret: \(UsersFile.nameRule)")
        }
        if secretFile != nil, user == nil { throw ValidationError("--secret-file needs --user") }
        if (certificate == nil) != (privateKey == nil) {
            throw ValidationError("--certificate and --private-key belong together: give both")
        }
    }
    func check(for address: RemoteAddress) throws {
        try check()
        guard address.isPlain, !isEmpty else { return }
        throw ValidationError("users and certificates need TLS, since no secret is sent in plaintext: use https")
    }

    /// - Parameter earlier: a link that has the user's secret already.
    func link(
        to address: RemoteAddress, timeoutSeconds: Int64 = RemoteReplica.timeoutSeconds,
        like earlier: RemoteReplica? = nil
    ) throws -> RemoteReplica {
        var client = AdminClient(host: address.host, port: address.port)
        if !address.isPlain {
            let identity = certificate.map { (certificate: $0, privateKey: privateKey ?? "") }
            guard let context = try TLSFiles.clientContext(authority: authority, identity: identity) else {
                throw CLIError(
                    "this host has no system authorities, so it cannot verify the replica's certificate: give --authority"
                )
            }
            client = AdminClient(host: address.host, port: address.port, tls: context)
        }
        Interruption.hold()
        if let user {
            client.credentials =
                try earlier?.credentials ?? BasicCredentials(name: user, secret: Array(secret(of: user).utf8))
        }
        return RemoteReplica(client, at: address, timeoutSeconds: timeoutSeconds)
    }

    /// For the port of a service's clients.
    func settings(for addresses: [String], usesTLS: Bool) throws -> RemoteSettings {
        let tls = RemoteSettings.TLS(authority: authority, certificate: certificate, privateKey: privateKey)
        return RemoteSettings(
            addresses: addresses, user: user, secret: try user.map(secret), tls: usesTLS || !isEmpty ? tls : nil)
    }

    static func secret(in path: String) throws -> String {
        let file = SecretFile(path, kind: "the secret file", remedy: "name a file with the user's secret")
        let lines = try file.read().split(whereSeparator: \.isNewline).filter { !$0.allSatisfy(\.isWhitespace) }
        guard lines.count == 1 else {
            throw file.refusal("has \(lines.count) lines: one line with the secret alone is needed")
        }
        return String(lines[0])
    }

    private func secret(of user: String) throws -> String {
        if let secretFile { return try Self.secret(in: secretFile) }
        CoreDumps.disable()
        if let value = getenv(Self.variable), value.pointee != 0 {
            return String(cString: value).filter { !$0.isNewline }
        }
        return try askSecret(of: user)
    }

    /// Standard input and output may carry a backup, so it asks at the terminal itself.
    private func askSecret(of user: String) throws -> String {
        let terminal = open("/dev/tty", O_RDWR | O_CLOEXEC)
        var settings = termios()
        guard terminal >= 0, tcgetattr(terminal, &settings) == 0 else {
            throw CLIError("there is no terminal to ask for the secret: give --secret-file, or set \(Self.variable)")
        }
        var silent = settings
        silent.c_lflag &= ~tcflag_t(ECHO)
        tcsetattr(terminal, TCSANOW, &silent)
        defer {
            tcsetattr(terminal, TCSAFLUSH, &settings)
            Terminal.write("\n", to: terminal)
            close(terminal)
        }
        Terminal.write("Secret of \(user): ", to: terminal)
        guard let line = Interruption.line(from: terminal), !line.isEmpty else {
            throw CLIError("no secret was given, so nothing was asked")
        }
        return line
    }
}
