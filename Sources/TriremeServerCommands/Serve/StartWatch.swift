// A replica that starts reads its state, perhaps for minutes: the terminal and the service manager hear how far it is, and a signal ends it.
import CTrireme
import TriremeReports
import TriremeRuntime
import TriremeTerminal

struct StartWatch {
    /// A short start says nothing.
    private static let patienceNanoseconds: UInt64 = 1_000_000_000
    private static let everyNanoseconds: UInt64 = 5_000_000_000
    /// For a manager that would end what takes longer than its limit: it waits as long as the start gets on.
    private static let extendSeconds = 60

    private let replica: Int
    private let manager: ServiceManager
    private let isQuiet: Bool
    private var dueAt: UInt64
    private var told: StartProgress?
    /// Somebody wanted the process to end.
    private(set) var isEnded = false

    init(replica: Int, manager: ServiceManager, isQuiet: Bool) {
        self.replica = replica
        self.manager = manager
        self.isQuiet = isQuiet
        dueAt = trm_monotonic_nanoseconds() + Self.patienceNanoseconds
    }

    /// Whether the start shall go on.
    mutating func goesOn(_ reached: StartProgress, _ signals: ServeSignals) -> Bool {
        guard signals.goesOn() else {
            isEnded = true
            return false
        }
        let now = trm_monotonic_nanoseconds()
        guard now >= dueAt, reached != told else { return true }
        dueAt = now + Self.everyNanoseconds
        told = reached
        let status = "replica \(replica) starts: \(reached.sentence)"
        if !isQuiet { Terminal.say(status) }
        if let problem = manager.starting(status: status, extendSeconds: Self.extendSeconds) {
            Terminal.complain("trireme serve: \(problem)")
        }
        return true
    }
}
