// Fetches a cluster's registers from one of its hosts, for a backup.
import TriremeControl
import TriremeCore
import TriremeEncryption
import TriremeShards
import TriremeTerminal

struct RegisterCopier {
    let host: any ReplicaLink
    let allowsStale: Bool

    /// `nil` where the cluster has never used registers.
    func contents() throws -> RegisterContents? {
        let answer: String
        do { answer = try host.ask(allowsStale ? "registers stale" : "registers") } catch {
            throw CLIError("the registers cannot be read: \(error)")
        }
        return try Self.contents(answer[...])
    }

    /// - Parameter request: pauses or resumes the changes, and reads all registers.
    func reading(_ request: String) throws -> RegisterReading {
        let words: [Substring]
        do { words = try host.ask(request).split(separator: " ") } catch {
            guard error.isCaused(by: .shardNotNamed) else { throw CLIError("the registers cannot be read: \(error)") }
            throw LinkedCluster.EarlierRelease()
        }
        return RegisterReading(contents: try Self.contents(words.first ?? ""), stamp: words.last.flatMap { UInt64($0) })
    }

    private static func contents(_ word: Substring) throws -> RegisterContents? {
        guard word != "none" else { return nil }
        guard let contents = Hexadecimal.bytes(String(word)).flatMap(RegisterContents.init(bytes:)) else {
            throw CLIError("the host's registers do not decode: use the program that the host runs")
        }
        return contents
    }
}
