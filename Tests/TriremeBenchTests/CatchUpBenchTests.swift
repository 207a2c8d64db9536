// When `make bench-catch-up` starts the stopped replica again.
import Testing
import TriremeBench
import TriremeBenchSuite

@Suite struct CatchUpBenchTests {
    /// Otherwise the replica catches up from one donor's log, and the benchmark waits for a snapshot in vain.
    @Test func eachDonorMustTakeThreeSnapshots() {
        #expect(!CatchUpBench.haveLogsMovedOn([2, 3], now: [5, 5]))
        #expect(CatchUpBench.haveLogsMovedOn([2, 3], now: [5, 6]))
    }
}
