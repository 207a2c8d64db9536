// Keeps a cluster free of unfinished transactions while `trireme backup` has its shards take snapshots.
import Dispatch
import TriremeShards
import TriremeTerminal

final class BackupPause: @unchecked Sendable {
    /// Only `queue` uses it after the start.
    private let host: any ReplicaLink
    /// The pause's number, and the shards that it leaves out.
    private let id: String
    private let queue: DispatchQueue = DispatchQueue(label: "trireme-pause")
    private var isHeld: Bool = false

    /// - Parameter host: a link that nobody else uses.
    init(_ host: any ReplicaLink, skipping skipped: [Int]) throws {
        id = "\(UInt64.random(in: 0 ... .max))" + skipped.map { " \($0)" }.joined()
        self.host = host
        let answer: String
        do { answer = try host.ask("pause \(id)") } catch {
            _ = try? host.ask("resume \(id)")
            throw CLIError(
                "transactions cannot be paused (\(error)): fix that, or give --allow-stale for a backup that may have half of a transaction or a move"
            )
        }
        if answer == "early" {
            _ = try? host.ask("resume \(id)")
            Terminal.complain(
                "trireme backup: a shard runs a program without transactions, so the others' are not paused")
        }
        isHeld = answer == "yes"
        prolongLater()
    }

    private func prolongLater() {
        queue.asyncAfter(deadline: .now() + .seconds(Int(RangeControl.pauseLimit.components.seconds) / 5)) { [self] in
            guard isHeld else { return }
            // The end tells whether the pause has held.
            _ = try? host.ask("prolong \(id)")
            prolongLater()
        }
    }

    /// - Throws: unless the pause has held all the time ◆.
    func end() throws {
        try queue.sync {
            guard exchange(&isHeld, with: false) else { return }
            do { _ = try host.ask("resume \(id)") } catch {
                throw CLIError(
                    "the pause of transactions may not have held, so the copies may have half of one: check that all shards run, and try again"
                )
            }
        }
    }
}
