// A replica that starts reads its state, perhaps for minutes: the terminal and the service manager are told how far it is.
import CTrireme
import TriremeReports
import TriremeRuntime

struct StartWatch {
    /// A short start says nothing.
    private static let silentNanoseconds: UInt64 = 1_000_000_000
    private static let everyNanoseconds: UInt64 = 5_000_000_000
    /// For a manager that would end what takes longer than its limit: it waits as long as the start gets on.
    private static let extendSeconds: Int = 60

    private let subject: String
    private let announcer: Announcer
    private var dueAt: UInt64
    private var told: StartProgress?

    /// - Parameter subject: such as "replica 0".
    init(subject: String, _ announcer: Announcer) {
        self.subject = subject
        self.announcer = announcer
        dueAt = trm_monotonic_nanoseconds() + Self.silentNanoseconds
    }

    mutating func note(_ reached: StartProgress) {
        let now = trm_monotonic_nanoseconds()
        guard now >= dueAt, reached != told else { return }
        dueAt = now + Self.everyNanoseconds
        told = reached
        let status = "\(subject) starts: \(reached.sentence)"
        announcer.say(status)
        Announcer.warn(announcer.manager.starting(status: status, extendSeconds: Self.extendSeconds))
    }
}
