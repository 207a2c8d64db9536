// The reactor hands out plain values, and `TriremeReports` words them. So a changed sentence does not recompile the engine.
import TriremeCore
import TriremeTransport

/// Something that an operator should know, and that no report shows.
public enum ReactorFinding {
    /// The membership that the replica starts with. Its addresses may differ from those of the cluster file.
    case startsWith(Membership, UDPNetworkOptions)
    /// Datagrams named a member and did not come from its address.
    case unknownSender(Stranger, UDPNetworkOptions)
    case pathChanged(PathChange)
    /// The kernel refuses io_uring, so epoll and threads do the I/O.
    case uringRefused(reason: String)
}

/// Gets what a reactor finds. The reactor's thread calls it about a hundred times a second, and never for a command.
public protocol ReactorObserver: AnyObject {
    func note(_ finding: ReactorFinding)
    /// - Parameter now: on the monotonic clock, in nanoseconds.
    func note(_ report: ReplicaReport, now: UInt64)
    /// Takes the counters page over from the process before. Returns `nil` if that fails; the replica then runs without one.
    func openCounters(path: String) -> (any CountersSink)?
}

/// Where counters are published. The shard owns it, so readers see the replica as live until the shard ends.
public protocol CountersSink: AnyObject {
    /// While the replica starts, there is no engine to take a sample of.
    func publish(starting report: ReplicaReport)
    func publish(_ sample: CounterSample, _ report: ReplicaReport)
}
