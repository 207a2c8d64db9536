// One host of a site. It answers each line of its input with one line.
import Foundation
import TriremeShards

func fail(_ message: String) -> Never {
    FileHandle.standardError.write(Data("site: \(message)\n".utf8))
    exit(1)
}

/// Returns the host, and its site's shard.
func start(_ words: [String]) async -> (ServiceHost<Site>, Int) {
    guard words.count >= 4, let id = Int(words[2]) else {
        fail(
            "usage: site CLUSTER-FILE HOST DIRECTORY, with --format at the first start, and --join after a loss of data"
        )
    }
    do {
        let configuration = try Configuration(file: words[1])
        guard let own = configuration.shards.first(where: { $0.seat(of: id)?.role == .voter })?.id else {
            fail("host \(id) is a voter of no shard in \(words[1])")
        }
        let host = try await ServiceHost(
            configuration, id: id, dataDirectory: words[3], format: words.contains("--format"),
            joins: words.contains("--join")
        ) { _ in Site() }
        return (host, own)
    } catch { fail(error.message) }
}
let (host, own): (ServiceHost<Site>, Int) = await start(CommandLine.arguments)

/// Everything that this host has shown or written so far. No later view shows less.
var positions: [Int: CommandPosition] = [:]

@MainActor func view(_ element: String?) async throws -> Whole {
    let view = try await host.view(element, atLeast: positions, strength: .local, timeout: .seconds(2), into: Whole()) {
        @Sendable whole, shard, share in whole.fold(share, of: shard)
    }
    positions = view.positions
    return view.value
}

@MainActor func answer(_ verb: String, _ word: String) async throws -> String {
    guard let replica = host.replicas[own] else {
        return "error: \(host.raw.failures[own]?.message ?? "shard \(own) does not run here")"
    }
    let command: Site.Command
    switch (verb, Int(word)) {
    case ("count", let amount?): command = .count(amount)
    case ("add", _): command = .add(word)
    case ("remove", _): command = .remove(word, seen: try await view(word).added[word] ?? [:])
    case ("view", _):
        let whole = try await view(nil)
        return "\(whole.count) \(whole.members)"
    case ("invite", _):
        try await replica.raw.addMember(address: word, role: .learner)
        return "ok"
    case ("join", let shard?) where shard != own:
        try await host.raw.restart(shard: shard, joins: true)
        return "ok"
    default:
        return "error: the commands are count NUMBER, add WORD, remove WORD, view, invite ADDRESS and join OTHER-SHARD"
    }
    positions[own] = try await replica.submitWithPosition(command).position
    return "ok"
}

while let line = readLine() {
    let words = line.split(maxSplits: 1, whereSeparator: \.isWhitespace).map(String.init) + ["", ""]
    let reply: String
    do { reply = try await answer(words[0], words[1]) } catch { reply = "error: \(error)" }
    FileHandle.standardOutput.write(Data((reply + "\n").utf8))
}
await host.stop(within: .seconds(5))
