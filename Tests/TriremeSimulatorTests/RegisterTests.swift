// Registers under virtual time: seeds with faults, and what a call costs in five regions.
import Testing
import TriremeRegisters
import TriremeSimulator

@Suite struct RegisterTests {
    private static let regions: [[UInt64]] = [
        [0, 72, 88, 80, 145], [72, 0, 19, 153, 102], [88, 19, 0, 137, 89], [80, 153, 137, 0, 212],
        [145, 102, 89, 212, 0],
    ]
    private let world = RegisterWorld(seed: 1, roundTrips: regions.map { $0.map { $0 * 1_000 } }, keepers: Array(0..<5))

    /// To the nearest majority, in milliseconds.
    private func roundTrip(of site: Int, without dead: [Int] = []) -> UInt64 {
        (0..<5).filter { !dead.contains($0) }.map { Self.regions[site][$0] }.sorted()[2]
    }

    /// Reads for `nil`. Returns once all of the call's messages have arrived.
    @discardableResult private func call(_ name: String, at site: Int, _ edit: Register.Edit?) -> (
        outcome: Register.Outcome?, milliseconds: UInt64
    ) {
        var (result, began) = ((Register.Outcome?.none, UInt64.max), world.now)
        let done: RegisterProposer.Done = { result = (try? $0.get(), (world.now - began) / 1_000) }
        if let edit {
            world.proposer(at: site)?.change(Array(name.utf8), timeout: 900_000, edit: { _ in edit }, done: done)
        } else {
            world.proposer(at: site)?.read(Array(name.utf8), timeout: 900_000, done: done)
        }
        world.run(for: 1_000_000)
        return result
    }

    @Test func historiesAreLinearizable() {
        var (calls, sweeps) = (0, 0)
        for seed: UInt64 in 1...60 {
            let run = RegisterRun(seed: seed)
            #expect(run.violation == nil, "trireme simulate --registers --seed \(seed)")
            (calls, sweeps) = (calls + run.answeredCalls, sweeps + run.finishedSweeps)
        }
        #expect(calls > 5_000 && sweeps > 200)
    }

    @Test(arguments: [[], [1], [0, 2]]) func aRenewalTakesOneRoundTripAndAnotherChangeTwo(dead: [Int]) {
        for site in dead { world.crash(site) }
        let living = (0..<5).filter { !dead.contains($0) }
        for site in living + living {
            let trip = roundTrip(of: site, without: dead)
            #expect(call("lease", at: site, .set([1])).milliseconds == 2 * trip)
            for reader in living {
                #expect(call("lease", at: reader, nil).milliseconds == roundTrip(of: reader, without: dead))
            }
            #expect(call("lease", at: site, .set([2])).milliseconds == trip)
        }
    }

    @Test func readersDoNotSlowAHolderThatNeverRests() {
        var (renewals, reads) = (0, 0)
        func renew() {
            world.proposer(at: 1)?.change([1], timeout: 1_000_000) { _ in
                .set([1])
            } done: { _ in
                renewals += 1
                world.after(0, renew)
            }
        }
        func read(at site: Int) {
            world.proposer(at: site)?.read([1], timeout: 2 * 1_000 * roundTrip(of: site) + 1_000) { result in
                #expect((try? result.get()) != nil)
                reads += 1
                world.after(0) { read(at: site) }
            }
        }
        renew()
        for site in 0..<5 { read(at: site) }
        world.run(for: 7_300_000)
        #expect(renewals >= 99 && reads > 150)
    }

    @Test(arguments: [[], [1]]) func contendersTakeTurnsAndEachChangeCountsOnce(dead: [Int]) {
        for site in dead { world.crash(site) }
        world.faultsPerMillion = 20_000
        var counts = [Int](repeating: 0, count: 5)
        func add(at site: Int) {
            guard world.now < 60_000_000 else { return }
            world.proposer(at: site)?.change([1], timeout: 5_000_000) {
                .set(($0?.value ?? []) + [UInt8(site)])
            } done: {
                #expect((try? $0.get())?.isApplied == true)
                counts[site] += 1
                world.after(0) { add(at: site) }
            }
        }
        for site in 0..<5 { add(at: site) }
        world.run(for: 66_000_000)
        world.faultsPerMillion = 0
        let value = call("\u{1}", at: 0, nil).outcome?.register?.value ?? []
        #expect(
            (0..<5).map { site in value.count { $0 == site } } == counts && counts.count { $0 >= 20 } == 5 - dead.count)
    }

    @Test func aSweepDropsTombstonesAndAKeeperThatWasDownRevivesNothing() throws {
        let token = try #require(call("a", at: 0, .set([1])).outcome?.register?.token)
        world.crash(4)
        call("a", at: 0, .delete)
        world.sweep(to: [0, 1, 2], by: 0)
        world.run(for: 3_000_000)
        #expect(call("a", at: 0, nil).outcome != nil && world.keeper(at: 0)?.isEmpty == true)
        world.start(4)
        #expect(world.keeper(at: 4)?.contents.values.count == 1)
        world.sweep(to: [4], by: 0)
        world.run(for: 3_000_000)
        #expect(world.finishedSweeps == 2 && call("a", at: 4, nil).outcome == .init(isApplied: false, register: nil))
        #expect(call("a", at: 4, .set([2])).outcome?.register?.token ?? 0 > token)
    }

    @Test func aCreationThatMeetsTheEndOfASweepKnowsItsOutcome() {
        call("a", at: 0, .set([1]))
        var outcomes: [Bool] = []
        for number in 0..<200 {
            world.after(UInt64(number) * 5_000) { [world] in
                world.proposer(at: 3)?.change([0, UInt8(number)], timeout: 5_000_000) { _ in
                    .set([1])
                } done: {
                    outcomes.append((try? $0.get())?.isApplied == true)
                }
            }
        }
        world.sweep(to: Array(0..<5), by: 1)
        world.run(for: 7_000_000)
        #expect(world.finishedSweeps == 1 && outcomes == Array(repeating: true, count: 200))
    }

    @Test func aFullClusterRefusesOnlyNewRegistersAndAllOfThemMove() {
        var refusals = 0
        for number in 0..<Register.maximumCount + 10 {
            world.proposer(at: 0)?.change(Array("\(number)".utf8), timeout: 900_000) { _ in
                .set([1])
            } done: {
                if case .failure(let error) = $0, error.code == .overloaded { refusals += 1 }
            }
        }
        world.run(for: 1_000_000)
        #expect(
            refusals == 10 && call("7", at: 1, .set([2])).outcome != nil && call("new", at: 1, .set([2])).outcome == nil
        )
        // A keeper that misses the deletion still counts that register.
        world.crash(1)
        call("8", at: 2, .delete)
        world.start(1)
        #expect(call("new", at: 1, .set([2])).outcome != nil)
        world.sweep(to: [3], by: 2)
        world.run(for: 30_000_000)
        #expect(world.finishedSweeps == 1 && world.keeper(at: 3)?.contents.values.count == Register.maximumCount)
    }

    @Test func tokensRiseEvenWhereTheClockIsBehind() {
        var contents = RegisterContents()
        contents.raiseTokens(wallClock: 1_000)
        #expect(contents.highestToken == 1_000)
        contents.raiseTokens(wallClock: 5)
        #expect(contents.highestToken > 1_000_000_000)
    }
}
