// Turns what a reactor finds into lines of the log, and gives it a counters page. The reactor's thread.
import TriremeRuntime

public final class ReplicaNarrator: ReactorObserver {
    private let members: Int
    /// See ``CountersReader/notes``.
    private let notes: [String]
    private let tell: @Sendable (LogLine) -> Void
    private var chronicle: Chronicle

    /// - Parameter tell: takes each line for the log.
    public init(members: Int, notes: [String] = [], tell: @escaping @Sendable (LogLine) -> Void) {
        self.members = members
        self.notes = notes
        self.tell = tell
        chronicle = Chronicle(members: members)
    }

    public func note(_ finding: ReactorFinding) {
        switch finding {
        case .startsWith(let membership, let network): MembersAdvice.lines(membership, network).forEach(tell)
        case .unknownSender(let sender, let network):
            if let sentence = StrangerAdvice.sentence(sender, at: network) { tell(.warning(sentence)) }
        case .pathChanged(let change): tell(.warning(PathAdvice.sentence(change)))
        case .uringRefused(let reason): tell(.warning(ThreadsAdvice.sentence(reason)))
        }
    }

    public func note(_ report: ReplicaReport, now: UInt64) {
        chronicle.take(report, now: now)
        while let line = chronicle.next() { tell(line) }
    }

    public func openCounters(path: String) -> (any CountersSink)? {
        do {
            return try CountersWriter(path: path, members: members, notes: notes)
        } catch {
            tell(.warning(error.description))
            return nil
        }
    }
}
