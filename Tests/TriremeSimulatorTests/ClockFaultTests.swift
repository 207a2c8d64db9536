// Machines whose clocks jump or stand still, with whole engines in virtual time. The world's checker holds every command against the true time.
import Testing
import TriremeCore
import TriremeSimulator

private let hour: Int64 = 3_600_000_000
private let orderings: [Ordering] = [.classic, .fast, .rotating]

@Suite struct ClockFaultTests {
    private func warm(_ ordering: Ordering) throws -> DistantSites {
        let sites = try DistantSites(ordering, rate: 500) { $0.wrongClock = 0 }
        for member in 0..<5 { sites.world.setClock(of: member, offBy: 0) }
        sites.pass(milliseconds: 700)
        #expect((sites.world.fastCounts.rotations > 0) == (ordering == .rotating))
        return sites
    }
    /// Commands are answered all along, and see the true time.
    private func expectOnTime(_ sites: DistantSites, after fault: () -> Void) {
        let figures = sites.measure(milliseconds: 400, after: fault)
        #expect(figures.pause < 250 && abs(sites.world.timeError) < 100_000, "\(figures), \(sites.world.timeError) µs")
    }

    @Test(arguments: orderings, [0, 1]) func oneMachinesJumpMovesNothing(ordering: Ordering, place: Int) throws {
        let sites = try warm(ordering)
        for (clocks, jump) in [(MachineClocks.both, hour), (.both, -hour), (.monotonic, hour), (.both, -11_000)] {
            let member = (try #require(sites.world.sequencer) + place) % 5
            expectOnTime(sites) { sites.world.jumpClocks(clocks, of: member, by: jump) }
            sites.world.setClock(of: member, offBy: 0)
        }
        #expect(sites.world.result().violation == nil)
    }

    @Test(arguments: orderings) func aSequencerWhoseClocksStoodStillHoldsNothingBack(ordering: Ordering) throws {
        let sites = try warm(ordering)
        let member = try #require(sites.world.sequencer)
        sites.world.pauseClocks(.both, of: member, for: 700_000_000)
        sites.pass(milliseconds: 700)
        expectOnTime(sites) {}
        #expect(sites.world.result().violation == nil)
    }

    @Test(arguments: orderings, [true, false]) func theFirstCommandAfterAPauseOfAllSeesThePresent(
        ordering: Ordering, isSuspend: Bool
    ) throws {
        let sites = try warm(ordering)
        sites.world.pauseAll(for: UInt64(hour), isSuspend: isSuspend)
        sites.pass(milliseconds: 3_000)
        expectOnTime(sites) {}
        #expect(sites.world.result().violation == nil)
    }
}
