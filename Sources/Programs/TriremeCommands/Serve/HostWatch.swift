// Tells the terminal and the service manager which shards of a host serve. The main thread uses it.
import Glibc
import Trireme
import TriremeShards

struct HostWatch {
    /// Once one shard serves, the host is ready after so long at the latest. Otherwise a manager would end it for one stuck shard.
    private static let startTimeout: Duration = .seconds(30)

    private let host: Int
    private let announcer: Announcer
    private var firstServedAt: ContinuousClock.Instant?
    /// `nil` until the host is ready.
    private var told: String?

    var isReady: Bool { told != nil }

    init(host: Int, _ announcer: Announcer) { (self.host, self.announcer) = (host, announcer) }

    mutating func review(_ shards: [ShardSupervisor.Status]) {
        let serving = shards.filter(\.isServing).map(\.id)
        guard !serving.isEmpty || shards.isEmpty else { return }
        let starting = shards.filter(\.isStarting).map(\.id)
        let since = firstServedAt ?? .now
        firstServedAt = since
        guard told != nil || starting.isEmpty || .now - since >= Self.startTimeout else { return }
        let others = [
            ("starting", starting), ("not running", shards.filter { $0.failure != nil && !$0.isLeaving }.map(\.id)),
        ]
        let state =
            Configuration.list("shard", serving)
            + others.filter { !$1.isEmpty }.map { "; \($0): \(Configuration.list("shard", $1))" }.joined()
        guard state != told else { return }
        if told == nil { announcer.say("host \(host) pid \(getpid()) \(state)") }
        told = state
        Announcer.warn(announcer.manager.ready(status: "host \(host) serves \(state)"))
    }
}
