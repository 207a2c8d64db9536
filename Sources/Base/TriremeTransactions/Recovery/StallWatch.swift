// Finds what has stayed the same for too long, by this host's clock.

struct StallWatch<Trace: Hashable & Sendable>: Sendable {
    private var since: [Trace: ContinuousClock.Instant] = [:]

    /// It forgets the traces that are not among these. One that it returns begins its time again.
    mutating func stalled(among traces: [Trace], after age: Duration) -> [Trace] {
        let (former, now) = (exchange(&since, with: [:]), Tasks.now)
        return traces.filter { trace in
            let begin = former[trace] ?? now
            since[trace] = begin + age <= now ? now : begin
            return begin + age <= now
        }
    }
}
