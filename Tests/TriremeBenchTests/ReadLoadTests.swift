// The schedule of a lane's reads, at times that the test names.
import Foundation
import Testing
import TriremeBench

@Suite struct ReadLoadTests {
    private let start: UInt64 = 1_000_000_000

    private func load(percent: UInt64, perSecond: Double = 0) throws -> (ReadLoad, BenchPage) {
        let path = FileManager.default.temporaryDirectory.path + "/trireme-reads-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: path) }
        let page = try BenchPage(path: path)
        page.startNanoseconds = start
        page.readPercent = percent
        page.readsPerSecond = perSecond
        let load = ReadLoad(page: page, queries: CounterQueries(lane: 0), answerBytes: 8, offset: 0)
        load.begin()
        return (load, page)
    }

    @Test func aClosedLoopKeepsTheShareOfReads() throws {
        let (load, _) = try load(percent: 90)
        #expect(load.allowsCommands(after: 0) && load.due(now: start, commands: 0) == 0)
        #expect(!load.allowsCommands(after: 1_000) && load.due(now: start, commands: 1_000) == 9_000)
        load.noteSent(9_000, now: start)
        #expect(load.allowsCommands(after: 1_000) && load.due(now: start, commands: 1_000) == 0)
    }

    @Test func aLoadOfReadsAloneAllowsNoCommands() throws {
        let (load, _) = try load(percent: 100)
        #expect(!load.allowsCommands(after: 0))
        #expect(load.due(now: start - 1, commands: 0) == 0 && load.due(now: start, commands: 0) > 1_000_000)
    }

    @Test func aClosedLoopMeasuresEachReadFromItsSubmission() throws {
        let (load, page) = try load(percent: 100)
        load.noteSent(10, now: start)
        load.noteSent(30, now: start + 900_000)
        load.noteOutcomes(35, areAnswered: true, now: start + 1_000_000)
        load.noteOutcomes(5, areAnswered: false, now: start + 1_000_000)
        #expect(load.outstanding == 0 && page.readsAnswered == 35 && page.readLatencyCounts.total == 35)
        #expect(abs(page.readLatencyCounts.microseconds(at: 0.5) - 100) < 1)
        #expect(abs(page.readLatencyCounts.microseconds(at: 0.9) - 1_000) < 10)
    }

    @Test func anOpenLoopMeasuresFromTheIntendedTimes() throws {
        let (load, page) = try load(percent: 50, perSecond: 1_000)
        let now = start + 2_500_000
        #expect(load.due(now: now, commands: 0) == 3)
        load.noteSent(3, now: now)
        #expect(load.due(now: now, commands: 0) == 0)
        load.noteOutcomes(3, areAnswered: true, now: now)
        #expect(abs(page.readLatencyCounts.microseconds(at: 0.5) - 1_500) < 15)
    }
}
