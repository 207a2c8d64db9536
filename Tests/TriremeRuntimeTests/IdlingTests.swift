// When a reactor polls, naps and sleeps. Times are in microseconds.
import Testing
import TriremeRuntime

@Suite struct IdlingTests {
    private var idling = Idling(.yielding(spinNanoseconds: 0))

    private mutating func rest(
        at now: UInt64, due: UInt64 = 9_000, batchAt: UInt64? = nil, expectsDecision: Bool = false
    ) -> String {
        let rest = idling.rest(
            now: now * 1_000, due: due * 1_000, lightLoadAt: batchAt.map { $0 * 1_000 },
            expectsDecisionSoon: expectsDecision)
        return switch rest {
        case .skip: "skip"
        case .poll(let end): "poll until \(end / 1_000)"
        case .sleep(let end): "sleep until \(end / 1_000)"
        }
    }
    private mutating func polled(_ start: UInt64, _ end: UInt64, foundWork: Bool) {
        idling.polled(from: start * 1_000, to: end * 1_000, foundWork: foundWork)
    }

    @Test mutating func itNapsOnlyWhileCommandsFlow() {
        #expect(rest(at: 100, batchAt: 50) == "sleep until 270")
        #expect(rest(at: 2_000, batchAt: 50) == "sleep until 2170")
        #expect(rest(at: 2_170, batchAt: 50) == "sleep until 9000")
    }

    @Test mutating func noRestOutlastsTheNextTurn() {
        #expect(rest(at: 100, due: 120, batchAt: 50) == "sleep until 120")
        #expect(rest(at: 100, due: 120, expectsDecision: true) == "poll until 120")
        #expect(rest(at: 120, due: 120) == "skip")
    }

    @Test mutating func aSpentBudgetStopsPollsAndNaps() {
        #expect(rest(at: 100, expectsDecision: true) == "poll until 300")
        polled(100, 300, foundWork: false)
        idling.noteWork()
        #expect(rest(at: 400, batchAt: 350, expectsDecision: true) == "sleep until 9000")
    }

    @Test mutating func aFruitlessPollIsNotRepeatedBeforeNewWork() {
        for start in 0..<UInt64(50) { polled(start, start + 1, foundWork: true) }
        polled(100, 300, foundWork: false)
        #expect(rest(at: 310, expectsDecision: true) == "sleep until 9000")
        idling.noteWork()
        #expect(rest(at: 400, expectsDecision: true) == "poll until 600")
    }

    @Test mutating func aLongPollLeavesRoomForTurnsAndSpendsNoBudget() {
        idling = Idling(.yielding(spinNanoseconds: 300_000))
        #expect(rest(at: 100) == "poll until 300")
        polled(100, 300, foundWork: false)
        #expect(rest(at: 310) == "poll until 400")
        polled(310, 400, foundWork: false)
        #expect(rest(at: 410, expectsDecision: true) == "poll until 610")
    }

    @Test mutating func aReactorThatBlocksNeitherPollsNorNaps() {
        idling = Idling(.block)
        #expect(rest(at: 100, batchAt: 50, expectsDecision: true) == "sleep until 9000")
    }

    @Test mutating func aReactorWithItsOwnProcessorSpinsAfterEachWork() {
        idling = Idling(.adaptive(spinNanoseconds: 50_000))
        #expect([100, 149, 150].map { rest(at: $0) } == ["skip", "skip", "sleep until 9000"])
        idling.noteWork()
        #expect(rest(at: 200) == "skip")
    }
}
