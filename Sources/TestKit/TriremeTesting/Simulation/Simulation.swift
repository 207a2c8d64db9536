// Runs a test's body once for each seed, each time on a new cluster.
import Glibc
import Trireme
import TriremeCore

struct Simulation {
    let blueprint: Blueprint
    private let quorums: Quorums
    private let seeds: ClosedRange<UInt64>
    private let faults: SimulatedFaults

    init(_ blueprint: Blueprint, members: Int, seeds: ClosedRange<UInt64>, seed: UInt64?, faults: SimulatedFaults)
        throws
    {
        guard (1...Limits.members).contains(members) else {
            throw TriremeError(
                .invalidArgument, "members is \(members); a number from 1 to \(Limits.members) is needed")
        }
        let sizes = Configuration.defaultQuorums(members: members)
        quorums = try Quorums(
            members: members, phase1: sizes.phase1, classic: sizes.classic, fast: sizes.fast, allowSingleCopy: true)
        self.blueprint = blueprint
        self.faults = faults
        self.seeds = try seed.map { $0...$0 } ?? Self.seedsOfEnvironment() ?? seeds
    }

    private static func seedsOfEnvironment() throws -> ClosedRange<UInt64>? {
        guard let text = getenv(SimulationFailure.seedVariable).map({ String(cString: $0) }), !text.isEmpty else {
            return nil
        }
        let ends = text.split(separator: "-", omittingEmptySubsequences: false).map { UInt64($0) }
        if ends.count <= 2, let first = ends[0], let last = ends[ends.count - 1], first <= last { return first...last }
        throw TriremeError(
            .invalidArgument,
            "\(SimulationFailure.seedVariable) is \"\(text)\"; a seed such as 7, or a range such as 1-1000, is needed")
    }

    /// Throws the failure of the first seed that has one.
    func run<State: ~Copyable>(
        reveal: @escaping SimulatedCluster<State>.Reveal, _ body: (SimulatedCluster<State>) throws -> Void
    ) throws {
        try run { try body(SimulatedCluster($0[0], reveal: reveal)) }
    }

    /// - Parameter clusters: how many each seed gets.
    func run(clusters: Int = 1, _ body: ([Run]) throws -> Void) throws {
        try DefaultedHooks.reporting { hooks in
            for seed in seeds {
                defer { blueprint.folders.removeAll() }
                try finish(
                    (0..<clusters).map {
                        try Run(blueprint, quorums: quorums, faults: faults, seed: seed, shard: $0, hooks: hooks)
                    },
                    after: body)
            }
        }
    }

    private func finish(_ runs: [Run], after body: ([Run]) throws -> Void) throws {
        // An invariant may hold the cluster.
        defer { for run in runs { run.agreement.invariants = [] } }
        do {
            try body(runs)
        } catch let failure as SimulationFailure {
            throw failure
        } catch {
            for run in runs { try run.log.check() }
            // Swift Testing has reported that one already, and its description fills a page.
            let isReported = "\(type(of: error))" == "ExpectationFailedError"
            throw runs[0].log.failure(isReported ? "a #require has failed" : "\(error)", cause: error)
        }
        for run in runs { try run.settle() }
    }
}
