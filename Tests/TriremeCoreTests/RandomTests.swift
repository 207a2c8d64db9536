// Many seeds of `Chaos`, for each kind of round.
import Foundation
import Testing
import TriremeCore

@testable import CoreCluster

@Suite struct RandomTests {
    static var seeds: ClosedRange<UInt64> {
        if let one = ProcessInfo.processInfo.environment["TRIREME_CORE_SEED"].flatMap(UInt64.init) { return one...one }
        return 1...(ProcessInfo.processInfo.environment["TRIREME_CORE_SEEDS"].flatMap(UInt64.init) ?? 400)
    }

    @Test func whateverHappensAgreementHolds() {
        var found: [String] = []
        for seed in Self.seeds {
            var chaos = Chaos(seed: seed)
            if let finding = chaos.run() {
                found.append("seed \(seed) (n = \(chaos.cluster.members), \(chaos.cluster.quorums)): \(finding)")
                if found.count == 5 { break }
            }
        }
        for finding in found { Issue.record("\(finding)\nagain: TRIREME_CORE_SEED=… swift test --filter RandomTests") }
    }

    /// Rounds that name who decides in them; some replicas elect with fewer than a Q1 (PROTOCOL §14).
    @Test func andWhereRoundsNameWhoDecides() {
        var found: [String] = []
        for seed in Self.seeds {
            var chaos = Chaos(seed: seed, announces: true)
            if let finding = chaos.run() {
                found.append("seed \(seed) (n = \(chaos.cluster.members), \(chaos.cluster.quorums)): \(finding)")
                if found.count == 5 { break }
            }
        }
        for finding in found { Issue.record("\(finding)\nagain: TRIREME_CORE_SEED=… swift test --filter RandomTests") }
    }

    /// Fast and classic rounds by turns. Everything that fast rounds can come to has to have happened.
    @Test func andWhereRoundsAreMixed() {
        var found: [String] = []
        var counts = FastCounts()
        for seed in Self.seeds {
            var chaos = Chaos(seed: seed, isMixed: true)
            if let finding = chaos.run() {
                found.append("seed \(seed) (n = \(chaos.cluster.members), \(chaos.cluster.quorums)): \(finding)")
                if found.count == 5 { break }
            }
            for node in chaos.cluster.nodes { counts.add(node.core.fast.counts) }
        }
        for finding in found { Issue.record("\(finding)\nagain: TRIREME_CORE_SEED=… swift test --filter RandomTests") }
        // So few learn so little late that phase 1 hardly ever finds a decision here; the simulator's runs do.
        let missing = counts.missing.filter { $0 != "decided in phase 1" }
        if Self.seeds.count >= 400 { #expect(missing.isEmpty, "never happened: \(missing), \(counts)") }
    }
}
