// Looks after the streams of one shard: abandons those that have stalled, declines those without memory, and clears what they leave.
import Synchronization

/// Every replica's host has one. The sequencer's acts first, and the others only if that one cannot. Any number may act at once.
final class StreamTender: Sendable {
    private struct State {
        var traces: StallWatch<MoveTrace> = StallWatch()
        var clearing: StallWatch<UInt64> = StallWatch()
        var isClearing: Bool = false
    }
    /// Snapshots and clients need some memory, too.
    private static var reserveBytes: Int { 64 << 20 }
    private static var timeout: Duration { .seconds(5) }

    private let shard: Int
    private let warn: @Sendable (String) -> Void
    private let state: Mutex<State> = Mutex(State())

    init(shard: Int, warn: @escaping @Sendable (String) -> Void) { (self.shard, self.warn) = (shard, warn) }

    func review(_ rounds: TransactionRounds, at replica: some RecoveringReplica, isFirst: Bool) async {
        guard let report = try? await rounds.streams(of: shard, .local) else { return }
        // Only a frozen range makes anybody wait, and the finisher thaws that sooner.
        for trace in state.withLock({ $0.traces.stalled(among: report.traces, after: .seconds(isFirst ? 4 : 6)) }) {
            Tasks.start { [self] in
                _ = try? await rounds.send(.move(.abandon(trace.id)), to: shard, timeout: Self.timeout)
            }
        }
        if !report.awaited.isEmpty, let free = replica.freeMemoryBytes {
            for stream in report.awaited where stream.bytes > free - Self.reserveBytes {
                warn("ranges: this host declines a move, since it has only \(free >> 20) MiB of free memory")
                Tasks.start { [self] in _ = try? await rounds.send(.decline(stream.id, freeBytes: free), to: shard) }
            }
        }
        let begins = state.withLock { state in
            let isStalled = !state.clearing.stalled(among: report.clearing.map { [$0] } ?? [], after: .seconds(3))
                .isEmpty
            return report.clearing != nil && (isFirst || isStalled) && !exchange(&state.isClearing, with: true)
        }
        if begins { Tasks.start { [self] in await clear(rounds) } }
    }

    private func clear(_ rounds: TransactionRounds) async {
        let watch = IdleWatch([shard], rounds)
        while case let begin = Tasks.now, (try? await rounds.send(.clear, to: shard)) == .waiting {
            if watch.areIdle() {
                _ = try? await rounds.sendAll(
                    Array(repeating: .stream(.clear), count: Transfer.piecesInFlight), to: shard)
            } else {
                try? await Tasks.sleep(for: StreamPace.pause(after: begin.duration(to: Tasks.now)))
            }
        }
        state.withLock { $0.isClearing = false }
    }
}
