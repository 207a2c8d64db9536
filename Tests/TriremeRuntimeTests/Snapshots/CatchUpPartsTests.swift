// The pure parts of a catch-up (PROTOCOL §8). ComebackTests has them together.
import Testing
import TriremeCore
import TriremeRuntime

@Suite struct CatchUpPartsTests {
    private func encoded(_ fill: (inout WireWriter) -> Void) -> [UInt8] {
        withUnsafeTemporaryAllocation(byteCount: Limits.controlBodyBytes, alignment: 8) {
            var writer = WireWriter($0)
            fill(&writer)
            return Array(writer.bytes)
        }
    }

    private func record(sequence: UInt64, _ payload: [UInt8]) -> [UInt8] {
        let batch = BatchDescriptor(
            lane: ReplicaID(1), generation: .zero, sequence: sequence, payloadBytes: UInt32(payload.count),
            payloadChecksum: 0, count: 1, stride: 0, digest: 0)
        return encoded {
            $0.put(UInt8(2))
            $0.put(UInt16(BatchDescriptor.encodedBytes + payload.count))
            batch.encode(into: &$0)
        } + payload
    }

    private func give(_ bytes: ArraySlice<UInt8>, stream: UInt64 = 1, tag: UInt64 = 7, to inbox: inout StreamInbox)
        -> Bool
    {
        bytes.withUnsafeBytes {
            inbox.take(StreamChunk(stream: stream, tag: tag, offset: UInt64(bytes.startIndex)), $0)
        }
    }

    @Test(arguments: 1...UInt64(8)) func recordsSurviveAnyOrderOfChunks(seed: UInt64) {
        var random = CoreRandom(seed: seed)
        let payloads = (0..<60).map { _ in
            (0..<random.below(random.below(4) == 0 ? 61_312 : 200)).map { _ in UInt8(random.below(256)) }
        }
        let bytes = payloads.enumerated().flatMap { record(sequence: UInt64($0 + 1), $1) }
        var chunks: [ArraySlice<UInt8>] = []
        while case let start = chunks.last?.endIndex ?? 0, start < bytes.count {
            chunks.append(bytes[start...].prefix(1 + Int(random.below(9_000))))
        }
        var inbox = StreamInbox(capacity: 80_000)
        inbox.open(stream: 1)
        var found: [[UInt8]] = []
        // Chunks come early, twice, and beyond the window.
        for _ in 0..<100_000 where found.count < payloads.count {
            _ = give(chunks[Int(random.below(UInt64(chunks.count)))], to: &inbox)
            while case .batch(let batch) = inbox.first() {
                var payload = [UInt8](repeating: 0, count: Int(batch.payloadBytes) + 1)
                inbox.copyPayload(to: &payload)
                found.append(payload.dropLast())
                _ = inbox.removeFirst()
            }
        }
        #expect(found == payloads)
    }

    /// ◆ A donor that has restarted opens the same stream again, from a later slot.
    @Test func bytesOfTwoOpeningsDoNotMix() {
        let bytes = record(sequence: 1, [1, 2, 3])
        var inbox = StreamInbox(capacity: 80_000)
        inbox.open(stream: 1)
        let taken = [
            give(bytes[..<10], to: &inbox), give(bytes[10...], tag: 8, to: &inbox),
            give(bytes[10...], stream: 2, to: &inbox), give(bytes[10...], to: &inbox),
        ]
        #expect(taken == [true, false, false, true])
    }

    @Test func aPullIsReadWholeOrNotAtAll() {
        var pull = CatchUpPull(number: StatusNumber(.zero, 3), slot: 9, cut: Cut(epoch: 1))
        pull.cut[4] = Position(Generation(epoch: 1, counter: 2), 5, digest: 6)
        (pull.doneBytes, pull.snapshotBytesLeft, pull.stream, pull.window) = (1, 2, 3, 4..<50)
        let bytes = encoded { pull.encode(into: &$0, founders: 3) }
        for count in 0...bytes.count {
            #expect(
                bytes[..<count].withUnsafeBytes { CatchUpPull.decode($0, founders: 3) }
                    == (count == bytes.count ? pull : nil))
        }
        pull.slot = .max
        #expect(
            encoded { pull.encode(into: &$0, founders: 3) }.withUnsafeBytes { CatchUpPull.decode($0, founders: 3) }
                == nil)
    }

    @Test func aPaceEndsWhenItsDonorFallsSilent() {
        var brake = WriteBrake()
        brake.take(CatchUpPace(member: ReplicaID(2), gapNanoseconds: .max), now: 1_000_000_000)
        brake.noteSealed(now: 1_000_000_000)
        #expect((1_490_000_000...1_500_000_000).contains(brake.opensAt) && brake.awaited == MemberSet([2]))
        brake.expire(now: 1_400_000_000)
        #expect(brake.opensAt == 0 && brake.awaited.isEmpty && brake.pressed.isEmpty)
    }

    /// The load is 1,000 batches of 1,000 bytes a second. Returns for each second whether the writes are slowed.
    private func slowed(roomBytes: UInt64, speeds: [UInt64]) -> [Bool] {
        var (work, done, now) = (CatchUpPacer.Work(), UInt64(0), UInt64(0))
        var pacer = CatchUpPacer(work: work, doneBytes: done, now: now)
        var trial = CatchUpTrial()
        return speeds.map { speed in
            for _ in 0..<10 {
                (work.batches, work.slots, work.payloadBytes, work.logBytes) = (
                    work.batches + 100, work.slots + 100, work.payloadBytes + 1e5, work.logBytes + 8e5
                )
                (done, now) = (done + speed / 10, now + CatchUpPacer.periodNanoseconds)
                pacer.measure(work, doneBytes: done, isSlowed: false, now: now)
            }
            let room = SnapshotRoom(bytes: roomBytes, batches: .max, slots: .max)
            return pacer.gapNanoseconds(
                snapshotBytesLeft: 100_000_000 - done, slotsBehind: UInt64(work.slots), room: room, roundTrip: 0,
                trial: &trial, now: now) > 0
        }
    }

    @Test func writesSlowDownOnlyForAMemberThatGainsAndWouldLoseTheLog() {
        #expect(slowed(roomBytes: 50 << 20, speeds: [5_000_000, 5_000_000]) == [true, true])
        #expect(slowed(roomBytes: 500 << 20, speeds: [5_000_000, 5_000_000]) == [false, false])
        #expect(slowed(roomBytes: 50 << 20, speeds: [1_000_000, 1_000_000]) == [false, false])
        #expect(slowed(roomBytes: 50 << 20, speeds: [5_000_000, 0, 0, 0, 0]) == [true, true, true, true, false])
    }

    /// The member carries half of the load. Its clients wait for their replies, so slowed writes are fewer writes.
    @Test(arguments: [2..<28, 0..<60, 0..<28]) func slowedWritesDoNotMakeAMemberSeemToGain(slowed: Range<Int>) {
        var (work, done, now) = (CatchUpPacer.Work(), UInt64(0), UInt64(0))
        var pacer = CatchUpPacer(work: work, doneBytes: done, now: now)
        for period in 0..<60 {
            let isSlowed = slowed.contains(period)
            work.payloadBytes += isSlowed ? 2e4 : 1e5
            (done, now) = (done + 50_000, now + CatchUpPacer.periodNanoseconds)
            pacer.measure(work, doneBytes: done, isSlowed: isSlowed, now: now)
            #expect(period < 30 || !pacer.isGaining(now: now))
        }
    }

    @Test func aBurstFromAQueueIsNoGain() {
        var (work, now) = (CatchUpPacer.Work(), UInt64(0))
        var pacer = CatchUpPacer(work: work, doneBytes: 0, now: now)
        for _ in 0..<30 {
            (work.payloadBytes, now) = (work.payloadBytes + 1e5, now + CatchUpPacer.periodNanoseconds)
            pacer.measure(work, doneBytes: 250_000, isSlowed: false, now: now)
        }
        #expect(!pacer.isGaining(now: now))
    }

    /// A new fetch begins every second, and the log never lasts for a trial of two.
    @Test func aMemberThatNeverGainsGetsEverRarerTrials() {
        let second: UInt64 = 1_000_000_000
        var trial = CatchUpTrial()
        let slowed = (0..<40 as Range<UInt64>).filter {
            trial.noteFetch(now: $0 * second)
            return trial.request(nanoseconds: 2 * second, now: $0 * second)
        }
        #expect(slowed == [0, 1, 6, 7, 16, 17, 34, 35])
        let isGranted = trial.request(nanoseconds: 2 * second, now: 1_000 * second)
        #expect(!isGranted, "an old fetch has had its time")
    }

    @Test(arguments: [false, true]) func trialsGetRarerAlsoWhereEachSucceeds(isSlow: Bool) {
        let second: UInt64 = 1_000_000_000
        var trial = CatchUpTrial()
        let slowed = (0..<24 as Range<UInt64>).filter {
            trial.end(now: $0 * second)
            trial.note(isSlow: isSlow, now: $0 * second)
            trial.noteFetch(now: $0 * second)
            return trial.request(nanoseconds: 2 * second, now: $0 * second)
        }
        #expect(slowed == (isSlow ? [16, 19] : [0, 3, 8, 17]))
    }

    @Test func aMemberThatReturnsSlowAgainWaitsForItsTrialAgain() {
        var trial = CatchUpTrial()
        trial.note(isSlow: true, now: 0)
        trial.noteReturn(now: 1)
        trial.note(isSlow: true, now: 1_000)
        trial.noteFetch(now: 1_000)
        let isGranted = trial.request(nanoseconds: 10, now: 1_000)
        #expect(!isGranted)
    }

    enum Fall: CaseIterable { case atOnce, afterSilentRestore, beforeInstall, afterOutage, afterRestart, afterCalm }

    /// Each transfer slows the writes for a second.
    @Test(arguments: Fall.allCases) func onlyRelapsesInARowGetARest(fall: Fall) {
        let second: UInt64 = 1_000_000_000
        var (watch, now) = (RelapseWatch(), second)
        let rests = (1...7 as ClosedRange<UInt64>).map { slot in
            let generation = Generation(epoch: 1, counter: fall == .afterRestart ? UInt32(slot) : 1)
            let rest = watch.noteFetch(
                slot: slot, executedSlot: fall == .beforeInstall ? 0 : slot - 1, generation: generation, now: now)
            #expect(watch.isResting(now: now) == (rest > 0) && !watch.isResting(now: now + rest))
            now += rest
            for _ in 0..<10 { watch.noteSlowed(now: now) }
            watch.note(silence: fall == .afterSilentRestore ? 2 * second : 0, executedSlot: slot)
            watch.note(silence: fall == .afterOutage ? 2 * second : 0, executedSlot: slot + 1)
            now += (fall == .afterCalm ? 40 : 1) * second
            return rest / second
        }
        #expect(
            rests
                == ([.atOnce, .afterSilentRestore].contains(fall) ? [0, 0, 2, 4, 8, 16, 16] : [0, 0, 0, 0, 0, 0, 0]))
        // The member catches up without help, and much later falls behind twice.
        let generation = Generation(epoch: 1, counter: 1)
        _ = watch.noteFetch(slot: 8, executedSlot: 7, generation: generation, now: now)
        _ = watch.noteFetch(slot: 9, executedSlot: 8, generation: generation, now: 1_000 * second)
        watch.noteSlowed(now: 1_000 * second)
        let rest = watch.noteFetch(slot: 10, executedSlot: 9, generation: generation, now: 1_001 * second)
        #expect(rest == 0)
    }

    @Test(arguments: [true, false]) func aStallOfADiskIsNotReportedForEver(writesAgain: Bool) {
        var (disk, now) = (DiskMeter(), UInt64(0))
        for took: UInt64 in [1_000_000, 60_000_000_000] + (writesAgain ? [1_000_000] : []) {
            disk.begin(now: now)
            now += took
            disk.end(now: now)
        }
        #expect(disk.nanoseconds(now: now + (writesAgain ? 0 : 3_000_000_000)) < 100_000_000)
    }
}
