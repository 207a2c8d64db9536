// Runs a replica that has its process to itself, from its start to its end. It uses the main thread.
import Glibc
import Trireme
import TriremeCore
import TriremeShards

struct SoleReplica {
    let member: ServedMember
    let signals: ServeSignals
    let keys: KeyReload
    let announcer: Announcer

    /// Returns when a signal says so, and everything is stopped.
    ///
    /// - Throws: where the replica cannot start, or has ended by itself.
    func run(_ start: ReplicaStart, _ served: ServedReplica) throws {
        guard let replica = try open(start) else { return }
        defer { replica.stop() }
        Announcer.warn(member.keep(in: replica.dataDirectory))
        keys.attach(replica.host)
        try served.serve(replica) {
            signals.goesOn() ? nil : .hostEnds
        } serves: { words in
            // Not before clients can connect. Whoever waits for this unit may then use it.
            Announcer.warn(announcer.manager.ready(status: "replica \(member.id) serves: \(words)"))
            announcer.say("replica \(member.id) pid \(getpid()) \(words)")
        } ends: { _ in
            Announcer.warn(announcer.manager.stopping())
        }
    }

    /// `nil` if a signal has ended the start.
    private func open(_ start: ReplicaStart) throws(TriremeError) -> Replica? {
        var watch = StartWatch(subject: "replica \(member.id)", announcer)
        var isEnded: Bool = false
        do {
            return try Replica(blocking: start) { progress in
                if !isEnded, !signals.goesOn() {
                    isEnded = true
                    announcer.say("replica \(member.id) was told to end while it started; nothing is lost")
                }
                if !isEnded { watch.note(progress) }
                return !isEnded
            }
        } catch {
            guard isEnded, error.code == .stopped else { throw error }
            return nil
        }
    }
}
