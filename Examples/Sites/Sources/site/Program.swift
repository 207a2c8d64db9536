// One host of a site. It answers each line of its input with one line.
import Foundation
import TriremeProgram

@main struct Main: ServiceProgram {
    static func make() -> Site { Site() }

    func run(in process: ServiceProcess<Site>) async throws {
        let host: ServiceHost<Site> = try process.host
        guard let own = host.raw.configuration.shards.first(where: { $0.seat(of: process.id)?.role == .voter }) else {
            throw ValidationError("host \(process.id) is a voter of no shard: name a host that is one")
        }
        var console = Console(host: host, own: own.id)
        // A thread waits for the input, so that the task can end when it is cancelled.
        let (lines, reader) = AsyncStream.makeStream(of: String.self)
        Thread.detachNewThread { while let line = readLine() { reader.yield(line) } }
        for await line in lines {
            let words = line.split(maxSplits: 1, whereSeparator: \.isWhitespace).map(String.init) + ["", ""]
            let reply: String
            do { reply = try await console.answer(words[0], words[1]) } catch { reply = "error: \(error)" }
            FileHandle.standardOutput.write(Data((reply + "\n").utf8))
        }
    }
}

struct Console {
    let host: ServiceHost<Site>
    /// The shard of this host's site.
    let own: Int
    /// Everything that this host has shown or written so far. No later view shows less.
    var positions: [Int: CommandPosition] = [:]

    mutating func view(_ element: String?) async throws -> Whole {
        let view = try await host.view(
            element, atLeast: positions, strength: .local, timeout: .seconds(2), into: Whole()
        ) {
            whole, shard, share in whole.fold(share, of: shard)
        }
        positions = view.positions
        return view.value
    }

    mutating func answer(_ verb: String, _ word: String) async throws -> String {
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
            return
                "error: the commands are count NUMBER, add WORD, remove WORD, view, invite ADDRESS and join OTHER-SHARD"
        }
        positions[own] = try await replica.submitWithPosition(command).position
        return "ok"
    }

}
