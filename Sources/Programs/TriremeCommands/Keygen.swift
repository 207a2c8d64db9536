// `trireme keygen`: makes a key file, and adds and removes its secrets.
import ArgumentParser
import TriremeCLISupport
import TriremeEncryption
import TriremeTerminal

extension Cipher: ExpressibleByArgument {}

struct Keygen: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        abstract: "Make a key file for a cluster, for backups or for trireme bench-daemon.",
        discussion: """
            Writes a new secret to a file that its owner alone can read. Make the file once, and copy it to every host by a way that \
            nobody else sees. The secret itself never crosses the network.

            To rotate a cluster's key, --add a secret, copy the file to every member and send each replica SIGHUP. When \
            trireme status shows that all use the new secret, --remove the old one in the same way.

            Where members need not trust each other, each makes a key of its own with --member, and gives the others only the \
            public key that this prints.
            """)

    @Argument(help: ArgumentHelp("The key file.", valueName: "file"))
    var path: String
    @Flag(help: "Add a secret with the next number to a file that exists.")
    var add: Bool = false
    @Option(help: ArgumentHelp("Remove the secret with this number.", valueName: "number"))
    var remove: Int?
    @Flag(help: "Show the numbers and fingerprints of the file's secrets, and change nothing.")
    var list: Bool = false
    @Option(
        help: ArgumentHelp(
            "The new secret's cipher. Choose chacha20-poly1305 if some member's processor has no AES instructions.",
            valueName: "name"))
    var cipher: Cipher?
    @Flag(
        help: "Make one member's own key, for a ByzantineReplica, and print its public key. With --list, only print it."
    )
    var member: Bool = false

    func validate() throws {
        guard !member || !add && remove == nil && cipher == nil else {
            throw ValidationError("a member has one key, which never changes: leave out --add, --remove and --cipher")
        }
        guard [add, remove != nil, list].count(where: \.self) <= 1 else {
            throw ValidationError("--add, --remove and --list are steps of their own: give one of them")
        }
        guard cipher == nil || (remove == nil && !list) else {
            throw ValidationError("--cipher is for a new secret: leave it out with --remove and --list")
        }
    }

    func run() throws {
        do {
            if member || list && (try? MemberKey(path: path)) != nil {
                let key = list ? try MemberKey(path: path) : MemberKey()
                if !list { try key.create(at: path) }
                return Terminal.say(key.publicKey.description)
            }
            let keys: KeyFile
            if add {
                keys = try KeyFile.addSecret(to: path, cipher: cipher)
            } else if let remove {
                keys = try KeyFile.removeSecret(remove, from: path)
            } else if list {
                keys = try KeyFile(path: path)
            } else {
                return try KeyFile(cipher: cipher ?? .preferred).create(at: path)
            }
            for secret in keys.secrets {
                Terminal.say("\(secret): \(secret.cipher.rawValue), fingerprint \(secret.fingerprint)")
            }
        } catch {
            throw fail("keygen", error)
        }
    }
}
