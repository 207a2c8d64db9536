// The setting for where a replica's threads run.

/// The CPUs of a replica's reactor, and of the threads that execute beside it. The service's own threads and tasks are never pinned.
public enum ThreadPlacement: Sendable, Equatable {
    /// The replicas of one cluster divide the host's CPUs, and pin their threads where each gets four or more. A replica takes the
    /// last cores on the NUMA node of its network card.
    case automatic
    /// The kernel places all threads. Take this, or name CPUs, where several clusters share a host.
    case unpinned
    /// The reactor gets one CPU, and its buffers are on that CPU's NUMA node. Each thread that executes gets one of `execution`.
    case pinned(reactor: Int, execution: [Int] = [])
}
