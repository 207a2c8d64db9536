// `trireme upgrade`: keeps the way back open while the members get a new program.
import ArgumentParser
import TriremeAdmin
import TriremeCLISupport
import TriremeControl
import TriremeCore
import TriremeTerminal

struct UpgradeCommand: ParsableCommand {
    enum Action: String, ExpressibleByArgument, CaseIterable { case hold, release }

    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "upgrade", abstract: "Hold a service's new version and types back, or release them.",
        discussion: """
            They come into force when the last member runs the new program, and the former program is refused from then on. While one \
            replica holds them back, every member can still go back. The hold lasts through restarts. Release it at the same replica.
            On a host with shards, it applies to all the host's replicas unless you give --shard. Any host of the shard can release it.
            """)

    @Argument(help: "What to do.")
    var action: Action
    @OptionGroup var replica: RunningReplica

    func run() throws {
        do {
            let link = try replica.link()
            do { Terminal.say("This replica " + (try ask(link))) } catch {
                guard replica.shard.id == nil, error.isCaused(by: .shardNotNamed) else { throw error }
                try askShards(of: link)
            }
        } catch {
            throw fail("upgrade \(action)", error)
        }
    }

    private func ask(_ link: any ReplicaLink) throws -> String {
        let version = try link.ask("\(action)-upgrades")
        guard version != "witness" else {
            return "is a witness, which holds nothing back: run this at another of the shard's hosts too."
        }
        return action == .hold
            ? "keeps version \(version) of the service and its present types in force, until you run trireme upgrade release here. A program that lacks them is refused already."
            : "holds nothing back. What all members have comes into force, unless another one holds it."
    }

    private func askShards(of host: any ReplicaLink) throws {
        let status = try host.hostStatus()
        var failures: [String] = []
        for shard in status.shards.map(\.shard) {
            guard status.own.contains(where: { $0.shard == shard }) else {
                Terminal.say("Shard \(shard) has no replica here: run this at one of its hosts too.")
                continue
            }
            do { Terminal.say("The replica of shard \(shard) " + (try ask(host.link(toShard: shard)))) } catch {
                failures.append("shard \(shard): \(error)")
            }
        }
        guard failures.isEmpty else { throw CLIError(failures.joined(separator: "; ")) }
    }
}
