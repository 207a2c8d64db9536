// What has happened in one run, for whoever reads its failure. The first failure ends the run.
import Glibc
import Trireme
import TriremeSimulator

final class RunLog {
    let queue = EventQueue()
    let referee: Referee
    /// Of all members' state machines.
    let latch: FailureLatch = FailureLatch()
    private let isPrinting = getenv(SimulationFailure.traceVariable) != nil
    private(set) var lines: [String] = []
    /// How far the wall clocks have jumped over idle time.
    var skippedMicroseconds: UInt64 = 0
    /// Nanoseconds at which the test's own code began.
    private var origin: UInt64?

    init(seed: UInt64) {
        referee = Referee(seed: seed, queue: queue)
        if isPrinting { print("seed \(seed)") }
    }

    /// What every member's wall clock shows, in microseconds since 1970.
    var wallClock: UInt64 { startTime + queue.now / 1_000 + skippedMicroseconds }
    var hasFailed: Bool { referee.violation != nil }

    /// The cluster is founded. What came before is of no interest.
    func begin() { origin = queue.now }
    func note(_ text: String) {
        guard let origin, !hasFailed else { return }
        let time = (queue.now - origin) / 1_000 + skippedMicroseconds
        lines.append("\(time / 1_000_000).\(String(1_000_000 + time % 1_000_000).dropFirst()) s  \(text)")
        guard isPrinting else { return }
        print(lines[lines.count - 1])
        // A trap in the state machine would lose it.
        fflush(nil)
    }

    func fail(_ reason: String) { referee.report(reason) }
    /// Throws the run's failure, if it has one.
    func check() throws {
        if let violation = referee.violation { throw failure(violation.sentence) }
    }
    func failure(_ reason: String, cause: (any Error)? = nil) -> SimulationFailure {
        SimulationFailure(seed: referee.seed, reason: reason, cause: cause, history: lines)
    }
}
