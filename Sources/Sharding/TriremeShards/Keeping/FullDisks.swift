// Which keepers have lately said that they cannot write their votes. The gossip takes them for alive. Any thread.
import Synchronization

final class FullDisks: Sendable {
    /// Such a keeper repeats its word twice a second.
    private static let memory: Duration = .seconds(3)
    private let heardAt: Mutex<[Int: ContinuousClock.Instant]> = Mutex([:])

    func note(host: Int) { heardAt.withLock { $0[host] = .now } }

    var hosts: [Int] { heardAt.withLock { $0.filter { .now < $1 + Self.memory }.keys.sorted() } }

    /// The end of a sentence.
    static func advice(for hosts: [Int]) -> String {
        "votes cannot be written on \(Configuration.list("host", hosts)): make room on the disk of the data directory there"
    }
}
