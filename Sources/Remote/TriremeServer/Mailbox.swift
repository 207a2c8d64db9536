// How other threads give work to a listener's thread.
import Glibc
import Synchronization
import Trireme
import TriremeClientProtocol

final class Mailbox: Sendable {
    typealias Job = @Sendable (ListenerLoop) -> Void

    let bell: Bell
    let shift: ReactorShift = ReactorShift()
    /// `nil` once the thread has ended.
    private let jobs: Mutex<[Job]?> = Mutex([])

    init() throws(TriremeError) { bell = try Bell() }

    func post(_ job: @escaping Job) {
        jobs.withLock { $0?.append(job) }
        bell.ring()
    }

    /// The reactor's thread.
    func noteOutcomes() { if !shift.takeOutcomes() { bell.ring() } }

    func take() -> [Job] { jobs.withLock { exchange(&$0, with: []) ?? [] } }
    func close() { _ = jobs.withLock { $0.take() } }
    func stopAndWait() {
        post { $0.stop() }
        while jobs.withLock({ $0 != nil }) { usleep(1_000) }
    }
}
