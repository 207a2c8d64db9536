// One firm's member of a shared ledger. It answers each line of its input with one line.
import Foundation
import TriremeByzantine

func say(_ line: String) { FileHandle.standardOutput.write(Data((line + "\n").utf8)) }

func fail(_ message: String) -> Never {
    FileHandle.standardError.write(Data("consortium: \(message)\n".utf8))
    exit(1)
}

/// Books 1 to each account, 250 in each call, and 32 calls at a time.
func fill(accounts: Int, at replica: ByzantineReplica<Ledger>) async throws {
    try await withThrowingDiscardingTaskGroup { group in
        for task in 0..<32 {
            group.addTask {
                for first in stride(from: 250 * task, to: accounts, by: 8_000) {
                    let commands = (first..<min(first + 250, accounts)).map {
                        Ledger.Command.book(account: $0, amount: 1)
                    }
                    for reply in try await replica.submit(contentsOf: commands, timeout: .seconds(60)) {
                        _ = try reply.get()
                    }
                }
            }
        }
    }
}

func answer(_ words: [String], at replica: ByzantineReplica<Ledger>) async throws -> String {
    let numbers = words.dropFirst().compactMap { Int($0) }
    switch (words.first, words.count) {
    case ("book", 3) where numbers.count == 2:
        return "\(try await replica.submit(.book(account: numbers[0], amount: numbers[1])))"
    case ("balance", 2) where numbers.count == 1: return "\(try await replica.query(numbers[0]))"
    case ("fill", 2) where numbers.count == 1 && numbers[0] >= 0:
        try await fill(accounts: numbers[0], at: replica)
        return "done"
    case ("status", 1): return replica.status.description.replacing("\n", with: " | ")
    case ("backup", 2): return "slot \(try await replica.backup(to: words[1]))"
    case ("backup", 3) where words[2] == "stale":
        return "slot \(try await replica.backup(to: words[1], allowStale: true))"
    default:
        return "error: the lines are book ACCOUNT AMOUNT, balance ACCOUNT, fill COUNT, status and backup FILE [stale]"
    }
}

/// Prints the file from which a new cluster should begin.
func nameNewest(of paths: ArraySlice<String>, clusterFile: String) throws(TriremeError) {
    let configuration = try Configuration(file: clusterFile)
    let backups = try paths.map { path throws(TriremeError) in
        (path: path, backup: try ByzantineBackup(path: path, of: configuration))
    }
    if let newest = backups.max(by: { $1.backup.isNewer(than: $0.backup) }) { say(newest.path) }
}

func serve(_ words: [String]) async throws(TriremeError) {
    if words.count >= 4, words[2] == "--newest" { return try nameNewest(of: words[3...], clusterFile: words[1]) }
    let options = Array(words.dropFirst(4))
    let restores = options.first == "--restore" && options.count == 3
    guard words.count >= 4, let id = Int(words[2]), restores || [[], ["--format"], ["--join"]].contains(options) else {
        fail(
            "the arguments are CLUSTER-FILE ID DIRECTORY, and then perhaps --format, --join or --restore BACKUP ITS-CLUSTER-FILE; or CLUSTER-FILE --newest BACKUP..."
        )
    }
    let backup = restores ? try ByzantineBackup(path: options[1], of: Configuration(file: options[2])) : nil
    let replica = try await ByzantineReplica(
        Configuration(file: words[1]), id: id, dataDirectory: words[3], format: restores || options == ["--format"],
        joins: options == ["--join"], backup: backup, service: Ledger(), onFailure: { fail($0.message) })
    say(backup.map { "started from slot \($0.slot)" } ?? "started")
    while let line = readLine() {
        let words = line.split(whereSeparator: \.isWhitespace).map(String.init)
        do { say(try await answer(words, at: replica)) } catch { say("error: \(error)") }
    }
    replica.stop()
}

do { try await serve(CommandLine.arguments) } catch { fail(error.message) }
