// How long after a command's reply a subscriber of two shards gets its event. Three durable hosts in this process, with one clock.
import TriremeBench
import TriremeShards
import TriremeTerminal

package struct MergeLag: Sendable {
    /// What the shard without events does meanwhile.
    private enum Neighbour: String, CaseIterable {
        case idle = "an idle shard"
        case resting = "a shard at rest"
        case busy = "a busy shard"

        /// A shard rests after 300 ms without work.
        var pause: Duration { self == .resting ? .milliseconds(400) : .milliseconds(2) }
    }
    private struct Bell: ShardedService {
        struct Ring { var key: Int, isHeard: Bool }
        typealias Event = Int
        var rings: Int = 0

        static func key(of ring: Ring) -> ShardKey { ShardKey(ring.key) }
        static func key(ofQuery key: Int) -> ShardKey { ShardKey(key) }

        mutating func execute(_ ring: Ring, in context: inout Context) -> Int {
            rings += 1
            if ring.isHeard { context.emit(rings) }
            return rings
        }
        func answer(_ key: Int) -> Int { rings }
    }
    /// The medians of one round, in milliseconds.
    private typealias Round = (commit: Double, lag: Double)

    private let bench: ShardsBench
    private let say: @Sendable (String) -> Void

    package init(_ bench: ShardsBench, say: @escaping @Sendable (String) -> Void) {
        (self.bench, self.say) = (bench, say)
    }

    package func measure() async throws -> [ShardFigure] {
        try await bench.withHosts(of: Bell()) { try await measure($0) }
    }

    private func measure(_ hosts: [ServiceHost<Bell>]) async throws -> [ShardFigure] {
        var figures: [ShardFigure] = []
        var feed = hosts[0].events(after: nil).makeAsyncIterator()
        for neighbour in Neighbour.allCases {
            var rounds: [Round] = []
            for number in 1...bench.rounds {
                let round = try await round(at: hosts[0], beside: neighbour, following: &feed)
                rounds.append(round)
                say("Lag beside \(neighbour.rawValue), round \(number): \(Format.significant(round.lag)) ms")
            }
            let name = "beside \(neighbour.rawValue)"
            figures += [
                ShardFigure("\(name): a commit, ms", rounds.map(\.commit)),
                ShardFigure("\(name): lag, ms", rounds.map(\.lag)),
                ShardFigure("\(name): lag in commits", rounds.map { $0.lag / $0.commit }, .atMost(2)),
            ]
        }
        return figures
    }

    private func round(
        at host: ServiceHost<Bell>, beside neighbour: Neighbour, following feed: inout MergedFeed<Int>.AsyncIterator
    ) async throws -> Round {
        let keys = (0..<2).map { shard in host.key(in: shard) }
        let load = Task {
            while neighbour == .busy { _ = try await host.submit(.init(key: keys[1], isHeard: false)) }
        }
        defer { load.cancel() }
        var (commits, lags) = ([Double](), [Double]())
        let end = ContinuousClock.now + .seconds(bench.seconds)
        repeat {
            try bench.sleep(milliseconds: 0)
            try await Task.sleep(for: neighbour.pause)
            let sent = ContinuousClock.now
            let rings = try await host.submit(.init(key: keys[0], isHeard: true), timeout: .seconds(30))
            let answered = ContinuousClock.now
            guard try await feed.next()?.value == rings else { throw CLIError("the merged feed left out an event") }
            lags.append(answered.duration(to: .now) / .milliseconds(1))
            commits.append(sent.duration(to: answered) / .milliseconds(1))
        } while ContinuousClock.now < end
        return (commits.median, lags.median)
    }
}
