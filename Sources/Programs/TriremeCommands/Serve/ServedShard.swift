// One shard of `trireme serve`, on a thread of its own: whatever happens to it, the host's other shards go on.
import Dispatch
import Logging
import Trireme
import TriremeAdmin
import TriremeCore
import TriremeRuntime
import TriremeShards
import TriremeStorage

/// Tells the supervisor, the pages and the log what its replica does.
struct ServedShard: ReplicaSupervisor, Sendable {
    let incarnation: ShardSupervisor.Incarnation
    let host: ServedHost
    let site: AdminSite
    let keys: KeyReload
    let adminAddress: HostPort?
    var watch: StartWatch

    private var id: Int { incarnation.part.shard }

    /// It returns at once. The shard stays claimed until its ports and files are free.
    func start(_ replica: @escaping @Sendable (HostDirectory.Mode) -> ServedReplica) {
        DispatchQueue(label: "trireme-shard-\(id)").async {
            var shard = self
            do { try replica(incarnation.mode()).run(under: &shard) } catch {
                ends(failure: (error as? TriremeError).map(incarnation.part.reason) ?? "\(error)", cause: error)
            }
            incarnation.release()
        }
    }

    mutating func goesOn(starting progress: StartProgress) -> Bool {
        watch.note(progress)
        return goesOn()
    }
    func started(_ replica: ReplicaHost) {
        incarnation.noteStarted()
        keys.attach(replica)
        if let adminAddress { replica.announce(adminAddress: adminAddress) }
    }
    func serves(at address: String?) {
        host.announcer.say("shard \(id) " + (address.map { "resp \($0)" } ?? "witness"))
        incarnation.noteServing()
    }
    func goesOn() -> Bool { host.runs(id) }
    var isDismissed: Bool { !host.runs(id) && !host.isEnding }

    func ends(failure: Sentence?) { ends(failure: failure, cause: nil) }

    private func ends(failure: Sentence?, cause: (any Error)?) {
        guard let failure, let before = host.supervisor[id], before.failure == nil else { return }
        if failure.cause == .memberRemoved { host.site.leave(id) }
        site.note(failure: failure.text)
        if !before.isLeaving {
            host.logger.error(
                "shard \(id) \(before.isStarting ? "cannot start" : "has ended"): \(failure.text.printable)")
        }
        _ = incarnation.noteFailure(TriremeError(.stopped, failure, cause: cause))
    }
}
