// The supervisor of a replica that has its process to itself. It runs on the main thread.
import Glibc
import Trireme
import TriremeCore
import TriremeRuntime
import TriremeTerminal

struct SoleSupervisor: ReplicaSupervisor {
    private let member: ServedMember
    private let directory: String
    private let signals: ServeSignals
    private let keys: KeyReload
    private let announcer: Announcer
    private var watch: StartWatch

    init(_ member: ServedMember, directory: String, signals: ServeSignals, keys: KeyReload, announcer: Announcer) {
        (self.member, self.directory, self.signals, self.keys) = (member, directory, signals, keys)
        self.announcer = announcer
        watch = StartWatch(subject: "replica \(member.id)", announcer)
    }

    mutating func goesOn(starting progress: StartProgress) -> Bool {
        guard signals.goesOn() else {
            announcer.say("replica \(member.id) was told to end while it started; nothing is lost")
            return false
        }
        watch.note(progress)
        return true
    }

    func started(_ host: ReplicaHost) {
        Announcer.warn(member.keep(in: directory))
        keys.attach(host)
    }

    func serves(at address: String?) {
        // Not before clients can connect. Whoever waits for this unit may then use it.
        let state = address.map { "serves RESP at \($0)" } ?? "is a witness"
        Announcer.warn(announcer.manager.ready(status: "replica \(member.id) \(state)"))
        announcer.say("replica \(member.id) pid \(getpid()) " + (address.map { "resp \($0)" } ?? "witness"))
    }

    func goesOn() -> Bool { signals.goesOn() }
    func ends(failure: Sentence?) { Announcer.warn(announcer.manager.stopping()) }
}
