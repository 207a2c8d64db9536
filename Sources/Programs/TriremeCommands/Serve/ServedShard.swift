// One shard of `trireme serve`, on a thread of its own: whatever happens to it, the host's other shards go on.
import Dispatch
import Logging
import Synchronization
import Trireme
import TriremeAdmin
import TriremeCore
import TriremeRuntime
import TriremeStorage

final class ServedShard: Sendable {
    enum Phase: Sendable, Equatable {
        case starting, serving
        /// Its thread may still be stopping it.
        case failed(String)
    }

    let id: Int
    let keys: KeyReload
    private let member: Int
    private let site: AdminSite
    private let hostSite: HostSite
    private let directory: HostDirectory
    private let announcer: Announcer
    /// The host's.
    private let logger: Logger
    private let current: Mutex<Phase> = Mutex(.starting)
    private let isEnding: Atomic<Bool> = Atomic(false)
    private let hasReturned: Atomic<Bool> = Atomic(false)

    init(
        _ part: HostPlan.Part, site: AdminSite, of hostSite: HostSite, keys: KeyReload, directory: HostDirectory,
        announcer: Announcer, logger: Logger
    ) {
        (id, member, self.site, self.hostSite) = (part.shard, part.member, site, hostSite)
        (self.keys, self.directory) = (keys, directory)
        (self.announcer, self.logger) = (announcer, logger)
    }

    var phase: Phase { current.withLock { $0 } }
    var failure: String? { if case .failed(let failure) = phase { failure } else { nil } }
    /// Whether its ports and files are free.
    var isFinished: Bool { hasReturned.load(ordering: .acquiring) }
    func end() { isEnding.store(true, ordering: .relaxed) }

    /// - Parameter replica: is called on the shard's thread, since it looks at a disk that may hang.
    func start(_ part: HostPlan.Part, adminAddress: HostPort?, replica: @escaping @Sendable () throws -> ServedReplica)
    {
        DispatchQueue(label: "trireme-shard-\(id)").async { [self] in
            var supervisor = Supervisor(
                shard: self, adminAddress: adminAddress, watch: StartWatch(subject: "shard \(id)", announcer))
            do { try replica().run(under: &supervisor) } catch {
                // The shard's number stands before it wherever it is shown.
                let explained = (error as? TriremeError).map {
                    part.explain($0).message.trimmingPrefix("shard \(id): ")
                }
                fail(explained.map(String.init) ?? "\(error)")
            }
            hasReturned.store(true, ordering: .releasing)
        }
    }

    private func fail(_ reason: String) {
        let before = phase
        guard failure == nil else { return }
        if reason.hasSuffix(Advice.removed(ReplicaID(member))) { hostSite.leave(id) }
        site.note(failure: reason)
        logger.error("shard \(id) \(before == .starting ? "cannot start" : "has ended"): \(reason.printable)")
        current.withLock { $0 = .failed(reason) }
        directory.noteFailure(reason, of: id)
    }

    private struct Supervisor: ReplicaSupervisor {
        let shard: ServedShard
        let adminAddress: HostPort?
        var watch: StartWatch

        mutating func goesOn(starting progress: StartProgress) -> Bool {
            watch.note(progress)
            return goesOn()
        }
        func started(_ host: ReplicaHost) {
            shard.directory.noteStarted(shard.id)
            shard.keys.attach(host)
            if let adminAddress { host.announce(adminAddress: adminAddress) }
        }
        func serves(at address: String?) {
            shard.announcer.say("shard \(shard.id) " + (address.map { "resp \($0)" } ?? "witness"))
            shard.current.withLock { $0 = .serving }
        }
        func goesOn() -> Bool { !shard.isEnding.load(ordering: .relaxed) }
        func ends(failure: String?) { failure.map(shard.fail) }
    }
}
