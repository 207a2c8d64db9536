// When digests are computed, and what they may cost.
import Testing
import TriremeRuntime

@Suite struct DigestScheduleTests {
    /// An hour with a slot every 10 ms, and a pause of a second after every four. Returns the checkpoints, and the share of the time in digests.
    ///
    /// - Parameters:
    ///   - speed: how much faster than the clock the order's time passes, as in a replica that catches up.
    ///   - every: only one of so many digests has that cost. The others come from a cache.
    private func run(cost: UInt64, speed: UInt64 = 1, every: Int = 1) -> (checkpoints: [UInt64], share: Double) {
        var schedule = DigestSchedule()
        var (checkpoints, digests, spent, slot) = ([UInt64](), 0, UInt64(0), UInt64(0))
        func compute(isCheckpoint: Bool) {
            let took = digests % every == 0 ? cost : 50
            schedule.note(cost: took, isCheckpoint: isCheckpoint)
            digests += 1
            spent += took
        }
        for step in 1...360_000 as ClosedRange<UInt64> {
            let (now, time) = (1_000_000_000_000 + step * 10_000_000, step * 10_000 * speed)
            if step % 500 < 400 {
                slot += 1
                if time >= schedule.nextSecondAt, schedule.takeCheckpoint(slot: slot, time: time, now: now) {
                    checkpoints.append(slot)
                    compute(isCheckpoint: true)
                }
            }
            if schedule.takeExtra(slot: slot, now: now) { compute(isCheckpoint: false) }
        }
        return (checkpoints, Double(spent) / 3_600e9)
    }

    @Test(arguments: [100, 40_000, 1_000_000, 300_000_000] as [UInt64], [1, 500] as [UInt64])
    func digestsTakeOnePercentAtMost(cost: UInt64, speed: UInt64) {
        let (checkpoints, share) = run(cost: cost, speed: speed)
        #expect(share <= 0.01 && checkpoints.count >= 25)
    }

    @Test(arguments: [2, 20]) func soDoDigestsThatAreCostlyOnlyAtTimes(every: Int) {
        #expect(run(cost: 100_000_000, every: every).share <= 0.01)
    }

    @Test func aCheapDigestHasACheckpointEachSecondWithCommands() {
        #expect(run(cost: 100).checkpoints.count == 2_880)
    }

    @Test func replicasOfDifferentSpeedShareCheckpoints() {
        let (quick, slow) = (run(cost: 10_000_000).checkpoints, run(cost: 100_000_000).checkpoints)
        #expect(slow.count >= 100 && Set(slow).isSubset(of: quick) && quick.count >= 4 * slow.count)
    }

    @Test func oneInterruptedDigestHoldsUpNoOther() {
        var schedule = DigestSchedule()
        for (slot, cost) in [(1, 100), (2, 30_000_000), (3, 100), (4, 100)] as [(UInt64, UInt64)] {
            #expect(schedule.takeExtra(slot: slot, now: 100_000_000_000 + slot) == true)
            schedule.note(cost: cost, isCheckpoint: false)
        }
    }

    @Test func anIdleReplicaComputesOneDigestOfItsSlot() {
        var schedule = DigestSchedule()
        for _ in 0..<2 { schedule.note(cost: 1_000_000, isCheckpoint: true) }
        let taken = [0, 50, 100, 900].map { schedule.takeExtra(slot: 7, now: 1_000_000_000 + $0 * 1_000_000) }
        #expect(taken == [false, false, true, false])
    }
}
