// The clients through which a replica's tasks submit. Any thread.
import Synchronization

/// Each class of requests gets its own client with its first use, so no class holds up another.
final class Submitters: Sendable {
    private enum WaitClass: Hashable {
        case commands(moreCopies: Int)
        case reads(ReadStrength.Kind)
    }
    /// One of `others`, which keeps it. `AtomicLazyReference` would look up type metadata for each read.
    private typealias Shortcut = Atomic<Unmanaged<AsyncSubmitter>?>

    private let host: ReplicaHost
    private let usual: AsyncSubmitter
    private let others: Mutex<[WaitClass: AsyncSubmitter]> = Mutex([:])
    private let linearizable: Shortcut = Atomic(nil)
    private let atLeast: Shortcut = Atomic(nil)
    private let local: Shortcut = Atomic(nil)
    /// Retained. `AtomicLazyReference` would look up type metadata for each command.
    private let madeExecutor: Atomic<Unmanaged<ReplicaExecutor>?> = Atomic(nil)
    private var knownExecutor: ReplicaExecutor? { madeExecutor.load(ordering: .acquiring)?.takeUnretainedValue() }

    init(_ host: ReplicaHost) throws(TriremeError) {
        (self.host, usual) = (host, try AsyncSubmitter(for: host, .quorum, through: host.relay))
    }

    deinit { madeExecutor.load(ordering: .acquiring)?.release() }

    var all: [AsyncSubmitter] {
        others.withLock { [usual] + $0.values + (knownExecutor.map { [$0.submitter] } ?? []) }
    }

    func executor() throws(TriremeError) -> ReplicaExecutor {
        try others.withLock { _ in
            Result { () throws(TriremeError) in
                if let known = knownExecutor { return known }
                let new = try ReplicaExecutor(for: host)
                madeExecutor.store(.passRetained(new), ordering: .releasing)
                return new
            }
        }.get()
    }

    @inline(__always) func forCommands(_ durability: ReplyDurability) throws(TriremeError) -> AsyncSubmitter {
        guard durability.more == 0 else { return try other(.commands(moreCopies: durability.more), durability) }
        guard let executor = knownExecutor, executor.isCurrent else { return usual }
        return executor.submitter
    }

    func forReads(_ strength: ReadStrength) throws(TriremeError) -> AsyncSubmitter {
        switch strength.kind {
        case .linearizable: try forReads(.linearizable, by: linearizable)
        case .atLeast: try forReads(.atLeast, by: atLeast)
        case .local: try forReads(.local, by: local)
        }
    }
    private func forReads(_ kind: ReadStrength.Kind, by shortcut: borrowing Shortcut) throws(TriremeError)
        -> AsyncSubmitter
    {
        if let known = shortcut.load(ordering: .acquiring) { return known.takeUnretainedValue() }
        let submitter: AsyncSubmitter = try other(.reads(kind), .quorum)
        shortcut.store(.passUnretained(submitter), ordering: .releasing)
        return submitter
    }

    private func other(_ kind: WaitClass, _ durability: ReplyDurability) throws(TriremeError) -> AsyncSubmitter {
        try others.withLock { others in
            Result { () throws(TriremeError) in
                if let known = others[kind] { return known }
                let new = try AsyncSubmitter(for: host, durability, through: host.relay)
                others[kind] = new
                return new
            }
        }.get()
    }
}
