// Has one running replica take a snapshot, and copies it.
import Glibc
import TriremeStorage
import TriremeTerminal

struct SnapshotCopier {
    struct Interrupted: Error, CustomStringConvertible {
        var description: String { "it was interrupted before the backup was whole" }
    }

    /// Takes what the replica has, without asking the others.
    let allowsStale: Bool

    func copy(from replica: any ReplicaLink, to place: BackupPlace) throws -> BackupDescription {
        var progress = ByteProgress()
        func wait(_ question: String, _ what: String) throws {
            while try replica.ask(question) != "yes" {
                guard !Interruption.isPending else { throw Interrupted() }
                progress.wait(what)
                usleep(20_000)
            }
        }
        func checkIsCurrent() throws {
            guard !allowsStale, let barrier = try beginBarrier(replica) else { return }
            try wait("barrier-passed \(barrier)", "waiting for a quorum, and for the replica to catch up")
        }
        try checkIsCurrent()
        let request = try replica.ask("snapshot")
        try wait("snapshot-taken \(request)", "waiting for the replica's snapshot")
        // The replica may have found meanwhile that it lacks held events.
        if !request.hasPrefix("image ") { try checkIsCurrent() }
        // A file with a name of its own is removed before this process ends.
        if place.stream == nil { Interruption.hold() }
        let image = request.hasPrefix("image ") ? request.dropFirst(6) : nil
        return try replica.copySnapshot(image: image, to: place) { done, total in
            progress.tell("copying the snapshot", done, of: total) && !Interruption.isPending
        }
    }

    /// `nil` where the replica runs an earlier release, which has no barrier. It has to be ready instead.
    private func beginBarrier(_ replica: any ReplicaLink) throws -> String? {
        do { return try replica.ask("barrier") } catch {
            guard "\(error)".hasSuffix("is not understood by this program") else { throw error }
            guard let report = try replica.page().report, report.readiness != .ready else { return nil }
            throw CLIError("the replica is not ready: \(report.reason); ask another one, or add --allow-stale")
        }
    }
}
