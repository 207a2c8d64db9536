// Messages name the flags and commands of `trireme`. An embedder has parameters and methods instead.
import Glibc

package enum Wording: Sendable {
    case command
    /// - Parameter directory: a path of the embedder's, which stays as it is.
    case library(directory: String = "")

    /// Longer phrases come before their parts. `trireme status`, `log` and `quorums` work for an embedder too, and stay.
    private static let phrases: [(command: String, library: String)] = [
        ("trireme member resync, or Replica.resync(),", "Replica.resync()"),
        ("run trireme member resync --from", "call Replica.resync(from:)"),
        ("trireme member resync", "Replica.resync()"),
        ("trireme member readmit", "Replica.readmit()"),
        ("run trireme member add", "call Replica.addMember"),
        ("trireme member add", "Replica.addMember"),
        ("run trireme member quorums", "call Replica.setQuorums"),
        (", and on a host with shards add --shard for this one", ""),
        ("trireme member role", "Replica.setRole"),
        ("trireme member file prints", "Replica.configurationInForce gives"),
        (" --quorums, --grid, --groups or --rules", " quorums:"),
        (" --id", " id:"),
        ("trireme member list", "Replica.members"),
        ("trireme member move", "Replica.move(_:to:) for member"),
        ("trireme backup --allow-stale", "Replica.backup(to:allowStale: true)"),
        ("trireme backup", "Replica.backup(to:)"),
        ("run trireme restore", "call Replica.restore"),
        ("trireme restore", "Replica.restore"),
        ("trireme recover --before-slot", "Replica.recover with beforeSlot:"),
        ("trireme recover", "Replica.recover"),
        (" (for a bench, --log)", ""),
        ("'trireme serve --skip-lost'", "Configuration.skipsLostCommands"),
        (" --skip-lost", " skipsLostCommands"),
        ("repeat it with --dry-run, which says", "repeat the call, which tells"),
        ("without --format and --join", "without format: and joins:"),
        (" --format", " format: true"),
        (" --join", " joins: true"),
        (" --allow-stale", " allowStale: true"),
        ("with --key", "with keyFile:"),
        ("without --key", "without keyFile:"),
        (" --force", " force: true"),
        (" --from", " the parameter from:"),
        (" --address", " to"),
        ("send the replica SIGHUP", "call ReplicaAdmin.reload()"),
        ("send that replica SIGHUP", "call Replica.reloadKeys() there"),
        ("log.segmentMebibytes", "segmentMebibytes"),
        ("log.segments", "segments"),
        ("pollLogDevice", "pollsLogDevice"),
        ("readmit is manual", "readmission is manual"),
        ("cluster's file", "configuration"),
        ("cluster file", "configuration"),
        ("into its file", "into its configuration"),
        ("their files", "their configurations"),
    ].map { ($0.0, $0.1) }

    package func of(_ text: String) -> String {
        guard case .library(let directory) = self else { return text }
        func translated(_ part: Substring) -> Substring {
            Self.phrases.reduce(String(part)) {
                strstr($0, $1.command) == nil ? $0 : $0.replacing($1.command, with: $1.library)
            }[...]
        }
        guard translated(directory[...]) != directory else { return String(translated(text[...])) }
        return text.split(separator: directory, omittingEmptySubsequences: false).map(translated)
            .joined(separator: directory)
    }
    func of(_ error: TriremeError) -> TriremeError { TriremeError(error.code, of(error.message), cause: error.cause) }

    /// Rewords what `body` throws.
    func errors<Value>(_ body: () throws(TriremeError) -> Value) throws(TriremeError) -> Value {
        do { return try body() } catch { throw of(error) }
    }
}
