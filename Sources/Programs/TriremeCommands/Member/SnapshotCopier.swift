// Has one running replica take a snapshot, and copies it.
import Glibc
import TriremeCore
import TriremeStorage
import TriremeTerminal

struct SnapshotCopier {
    struct Interrupted: Error, CustomStringConvertible {
        var description: String { "it was interrupted before the backup was whole" }
    }

    /// Takes what the replica has, without asking the others.
    let allowsStale: Bool

    /// Copies a snapshot with all that is acknowledged.
    func copy(from replica: any ReplicaLink, to place: BackupPlace) throws -> BackupDescription {
        try checkIsCurrent(replica)
        return try copy(try replica.ask("snapshot"), from: replica, to: place)
    }

    /// - Parameter request: the snapshot's ticket.
    func copy(_ request: String, from replica: any ReplicaLink, to place: BackupPlace) throws -> BackupDescription {
        _ = try wait(for: "snapshot-taken \(request)", at: replica, "waiting for the replica's snapshot")
        // The replica may have found meanwhile that it lacks held events.
        if !request.hasPrefix("image ") { try checkIsCurrent(replica) }
        if !allowsStale { try awaitComparison(at: replica) }
        if case let dispute = try replica.ask("dispute"), dispute != "no" {
            Terminal.complain(
                "trireme backup: \(dispute), so this backup may have the wrong side: back up that member too")
        }
        // A file with a name of its own is removed before this process ends.
        if place.stream == nil { Interruption.hold() }
        var progress = ByteProgress()
        let image = request.hasPrefix("image ") ? request.dropFirst(6) : nil
        return try replica.copySnapshot(image: image, to: place) { done, total in
            progress.tell("copying the snapshot", done, of: total) && !Interruption.isPending
        }
    }

    /// Returns the first answer other than "no".
    private func wait(for question: String, at replica: any ReplicaLink, _ what: String) throws -> String {
        var progress = ByteProgress()
        while true {
            let answer = try replica.ask(question)
            guard answer == "no" else { return answer }
            guard !Interruption.isPending else { throw Interrupted() }
            progress.wait(what)
            usleep(10_000)
        }
    }
    func checkIsCurrent(_ replica: any ReplicaLink) throws {
        guard !allowsStale else { return }
        let barrier: String = try replica.ask("barrier")
        _ = try wait(
            for: "barrier-passed \(barrier)", at: replica, "waiting for a quorum, and for the replica to catch up")
    }

    private func awaitComparison(at replica: any ReplicaLink) throws {
        let ticket: String
        do { ticket = try replica.ask("comparison") } catch {
            guard error.isCaused(by: .requestUnknown) else { throw error }
            return
        }
        let answer: String = try wait(
            for: "compared \(ticket)", at: replica, "waiting for the members to compare their states")
        if answer != "yes" { Terminal.complain("trireme backup: \(answer)") }
    }
}
