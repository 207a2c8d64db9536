// What other threads ask of a shard without waiting for it. The reactor takes the requests a hundred times a second.
import Synchronization
import TriremeCore

public enum ShardRequest: Sendable, Equatable {
    /// The sequencer hands over to this member.
    case handOver(to: ReplicaID)
    /// This member takes over, whoever orders.
    case nominate(ReplicaID)
    /// This replica will end soon. It hands over if it is the sequencer, and avoids the next term.
    case retire
    /// See ``ShardRequests/askForSnapshot()``.
    case snapshot(number: UInt64)
    /// The operator's word that this replica may take part again although its disk has forgotten something lately.
    case readmit
    /// The operator's word that this replica takes the state of a donor, or else that of the majority which has outvoted it.
    case resync(from: ReplicaID?)
    /// See ``Engine/holdUpgrades(at:)``.
    case holdUpgrades(at: UInt16?)
    /// The replica ends with this failure.
    case fail(String)
    /// For benchmarks: each operation of the disk takes so many times as long from now on.
    case slowDisk(factor: UInt64)
    /// See ``PolledQueues``.
    case renewSockets

    /// Whether this one makes an earlier one needless.
    fileprivate func replaces(_ other: ShardRequest) -> Bool {
        switch (self, other) {
        case (.handOver, .handOver), (.snapshot, .snapshot), (.resync, .resync), (.slowDisk, .slowDisk),
            (.holdUpgrades, .holdUpgrades):
            true
        default: self == other
        }
    }
}

/// Keeps the newest request of each kind, so it stays short while a reactor is stuck.
public final class ShardRequests: Sendable {
    private let state = Mutex<(waiting: [ShardRequest], snapshots: UInt64)>(([], 0))

    public init() {}

    public func add(_ request: ShardRequest) { state.withLock { Self.add(request, to: &$0.waiting) } }
    /// Asks for a snapshot of what has been executed now. Returns the request's number: ``ReplicaReport/snapshotRequest`` says when it is durable.
    public func askForSnapshot() -> UInt64 {
        state.withLock { state in
            state.snapshots += 1
            Self.add(.snapshot(number: state.snapshots), to: &state.waiting)
            return state.snapshots
        }
    }
    private static func add(_ request: ShardRequest, to waiting: inout [ShardRequest]) {
        waiting.removeAll(where: request.replaces)
        waiting.append(request)
    }

    /// In the order in which they were made.
    public func take() -> [ShardRequest] { state.withLock { exchange(&$0.waiting, with: []) } }
}
