// One host that stands for leader. It prints a line whenever it learns who leads.
import Foundation
import TriremeShards

/// A host needs a service for its shards. Yours would be here.
struct Idle: ShardedService {
    static func key(of command: Int) -> ShardKey { "" }
    mutating func execute(_ command: Int, in context: inout Context) -> Int { command }
}

func fail(_ message: String) -> Never {
    FileHandle.standardError.write(Data("leader: \(message)\n".utf8))
    exit(1)
}

func stand(_ words: [String]) async throws(TriremeError) {
    guard words.count >= 4, let id = Int(words[2]) else {
        fail(
            "usage: leader CLUSTER-FILE HOST DIRECTORY, with --format at the first start, and --join after a loss of data"
        )
    }
    let host = try await ServiceHost(
        try Configuration(file: words[1]), id: id, dataDirectory: words[3], format: words.contains("--format"),
        joins: words.contains("--join")
    ) { _ in Idle() }
    var told: Election.News?
    await Election(registers: host.registers, name: "host \(id)").run { news in
        guard exchange(&told, with: news) != news else { return }
        let line =
            switch news {
            case .leads(let token): "this host leads, with the fencing token \(token)"
            case .follows(let name): "\(name) leads"
            case .unknown: "this host does not know who leads"
            }
        FileHandle.standardOutput.write(Data((line + "\n").utf8))
    }
}

do { try await stand(CommandLine.arguments) } catch { fail(error.message) }
