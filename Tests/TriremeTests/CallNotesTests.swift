// The notes of calls into the state machine: what the next process finds, and when a call counts as stuck.
import Foundation
import Testing
import TriremeRuntime

@Suite final class CallNotesTests {
    private let directory = NSTemporaryDirectory() + "trireme-notes-\(UUID().uuidString)"
    private var all: [CallNotes] = []
    private var call = MachineCall(.apply)

    init() throws {
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        (call.slot, call.lane, call.sequence) = (9, 2, 57)
    }
    deinit {
        for notes in all { notes.close() }
        try? FileManager.default.removeItem(atPath: directory)
    }
    private func start() -> (notes: CallNotes, former: [MachineCall]) {
        all.append(CallNotes())
        return (all.last!, all.last!.open(in: directory))
    }
    private var sharedFile: String {
        String(
            decoding: FileManager.default.contents(atPath: directory + "/executing")!.prefix { $0 != 10 }, as: UTF8.self
        )
    }

    @Test func onlyACallThatHasNotReturnedIsFound() {
        let first = start().notes
        first.record(ofThread: 0).during(.snapshot) {}
        for thread in [1, 64] { first.record(ofThread: thread).enter(call) }
        let shared = sharedFile
        #expect(start().former == [call])
        #expect(!FileManager.default.fileExists(atPath: shared))
        #expect(start().former.isEmpty)
    }

    @Test func withoutSharedMemoryTheSecondCrashIsFound() {
        start().notes.record(ofThread: 0).enter(call)
        unlink(sharedFile)
        let second = start()
        #expect(second.former.isEmpty)
        second.notes.record(ofThread: 1).during(.restore) {}
        second.notes.record(ofThread: 0).enter(call)
        unlink(sharedFile)
        #expect(start().former == [call])
    }

    @Test func aStopLeavesNothingInSharedMemory() {
        let notes = start().notes
        let shared = sharedFile
        #expect(FileManager.default.fileExists(atPath: shared))
        notes.close()
        #expect(!FileManager.default.fileExists(atPath: shared))
    }

    @Test func aFileThatNamesAnotherPathRemovesNothing() throws {
        let other = directory + "/other"
        try "text".write(toFile: other, atomically: true, encoding: .utf8)
        try "/dev/shm/trireme-/../..\(other)\n".write(
            toFile: directory + "/executing", atomically: true, encoding: .utf8)
        #expect(start().former.isEmpty && FileManager.default.fileExists(atPath: other))
    }

    @Test func aShorterPauseIsToldOnceItIsOver() {
        let notes = CallNotes()
        var watch = CallWatch(notes)
        var now: UInt64 = 0
        func lines(looks: Int, apart milliseconds: UInt64) -> [String] {
            notes.record(ofThread: 0).enter(call)
            return (0...looks).compactMap { look in
                if look == looks { notes.record(ofThread: 0).leave() }
                now += milliseconds * 1_000_000
                return watch.review(now: now, isReady: true)?.text
            }
        }
        #expect(lines(looks: 2, apart: 100) + lines(looks: 2, apart: 5_000) == [])
        #expect(lines(looks: 4, apart: 100).map { $0.contains("paused for at least 0.3 s") } == [true])
    }

    @Test func aReadIsLongOnlyByItsOwnTime() {
        let notes = CallNotes()
        var watch = LongReadWatch(notes)
        let record = notes.record(ofThread: 3)
        [UInt8(7), 8].withUnsafeBytes { bytes in
            func look(inRead index: Int) -> [[UInt8]] {
                record.note(read: bytes.baseAddress! + index, count: 1)
                return watch.look()
            }
            record.enter(MachineCall(.answer))
            #expect([0, 1, 1].map(look) == [[], [], [[8]]])
            record.leave()
            #expect(watch.look().isEmpty)
            record.enter(MachineCall(.answer))
            #expect(look(inRead: 1).isEmpty)
        }
    }

    @Test func aStuckCallIsToldEveryThirtySeconds() {
        let notes = CallNotes()
        var watch = CallWatch(notes)
        notes.record(ofThread: 0).enter(call)
        let milliseconds = stride(from: 0 as UInt64, to: 70_000, by: 250).filter {
            watch.review(now: $0 * 1_000_000, isReady: true) != nil
        }
        #expect(milliseconds == [1_500, 31_500, 61_500])
    }

    @Test func neitherManyCallsNorAPauseOfTheProcessAreStuck() {
        let notes = CallNotes()
        var watch = CallWatch(notes)
        let quarter: UInt64 = 250_000_000
        for look in 0..<20 as Range<UInt64> {
            notes.record(ofThread: 0).leave()
            notes.record(ofThread: 0).enter(call)
            watch.look(now: look * quarter)
        }
        watch.look(now: 1_000 * quarter)
        #expect(watch.stuck == nil)
        for look in 1...6 as ClosedRange<UInt64> { watch.look(now: (1_000 + look) * quarter) }
        #expect(watch.stuck?.call == call && watch.stuck?.nanoseconds == 8 * quarter)
    }
}
