// One engine alone that gives its snapshot to another (PROTOCOL §8).
import ScriptedStorage
import Testing
import TriremeCore
import TriremeRuntime
import TriremeStorage
import TriremeTransport

@Suite struct SnapshotServerTests {
    /// An engine with a durable snapshot of slot 1, and a member that pulls it.
    private final class Donor {
        private let base = EngineAloneTests()
        private let script = Scripted()
        private var engine: Engine<ScriptedDevice, ScriptedNetwork>
        private var now: UInt64 = 1_000_000
        let disk: ScriptedDisk
        let service: Sevens
        var isQuorumHeard = false
        /// How long a read of a snapshot takes, and when each began.
        var readNanoseconds: UInt64 = 0
        private(set) var readsBegun: [UInt64] = []
        private(set) var notices: [String] = []

        init(bytes: Int) throws {
            disk = try base.formatted()
            service = Sevens(bytes)
            var settings = try base.settings()
            // The link is never what is waited for.
            settings.catchUpLinkBytesPerSecond = 100_000_000_000
            engine = try base.start(disk, script, base.pool(settings), settings, service: service)
            arrive(.entries) {
                EntriesHeader(first: 1, count: 1).encode(into: &$0)
                $0.put(Entry.nothing, members: 3)
            }
            turns(10)
            arrive(.snapshotRequest) { SnapshotRequest(above: 0).encode(into: &$0) }
            turns(1_000) { self.snapshots == 0 }
        }
        private func arrive(_ kind: DatagramKind, from member: Int = 1, _ fill: (inout WireWriter) -> Void) {
            let body = base.message(fill)
            script.arrivals.append { _ in .control(kind, from: ReplicaID(member), body: body) }
        }
        private func hear() {
            var status = StatusMessage()
            (status.number, status.epoch) = (StatusNumber(Generation(epoch: 1, counter: 1), now), 1)
            let body = base.message { status.encode(into: &$0, members: 3) }
            script.arrivals.append { _ in .control(.status, from: ReplicaID(2), body: body) }
        }
        /// A millisecond each.
        func turns(_ count: Int, while goesOn: () -> Bool = { true }) {
            for _ in 0..<count where goesOn() {
                now += 1_000_000
                if isQuorumHeard { hear() }
                let reads = disk.pending.count { !$0.isWrite }
                _ = engine.turn(now: now, wallClock: 1)
                if disk.pending.count(where: { !$0.isWrite }) > reads { readsBegun.append(now) }
                while let i = disk.pending.firstIndex(where: { $0.isWrite || isOver() }) { disk.complete(i) }
                while let notice = engine.takeNotice() { notices.append(notice.text) }
            }
        }
        private func isOver() -> Bool { now >= (readsBegun.last ?? 0) + readNanoseconds }

        /// Pulls a block and waits until all of it was sent, or so many milliseconds. Returns whether it was.
        func pull(_ block: UInt64, count: UInt64 = 1, by member: Int = 1, patience: Int = 1_000) -> Bool {
            guard let file = engine.log.currentSnapshot else { return false }
            let bytes = (block..<block + count).reduce(0) { $0 + file.bytes($1) }
            let before = engine.counters.snapshotBytesSent
            arrive(.snapshotPull, from: member) {
                SnapshotPull(name: file.name, block: block, offset: 0, bytes: UInt32(bytes)).encode(into: &$0)
            }
            turns(patience) { self.engine.counters.snapshotBytesSent < before + UInt64(bytes) }
            return engine.counters.snapshotBytesSent == before + UInt64(bytes)
        }
        var snapshots: UInt64 { engine.counters.snapshots }
        var snapshotFile: Int? { engine.log.snapshotDescription?.file }
        var failure: String? { engine.failure?.description }
    }

    /// Each block that was read makes a pause, so that even an idle log has half of the disk. Without a quorum the log needs none.
    @Test(arguments: [true, false]) func theDonorsDiskKeepsItsShare(isQuorumHeard: Bool) throws {
        let donor = try Donor(bytes: 5 << 20)
        donor.isQuorumHeard = isQuorumHeard
        donor.readNanoseconds = 20_000_000
        let given = (0..<5).map { donor.pull($0) }
        #expect(given == [true, true, true, true, true])
        let begun = donor.readsBegun
        #expect((5...6).contains(begun.count) && donor.failure == nil)
        let share = Double(4 * donor.readNanoseconds) / Double(begun[4] - begun[0])
        #expect(isQuorumHeard ? share < 0.52 && share > 0.35 : share > 0.7, "\(share) of the disk's time")
    }
    /// The disk writes a block of a megabyte in a millisecond, and the log takes a share of that rate.
    @Test(arguments: [(0.0, 0.5), (0.2, 0.3), (0.6, 0.1)]) func aTransferGivesWayToABusyLog(
        logShare: Double, left: Double
    ) throws {
        var disk = DiskShare(try EngineAloneTests().settings(), blockBytes: 1_000_000)
        var now: UInt64 = 0
        for _ in 0..<200 {
            now +=
                1_000_000 + disk.pause(after: 1_000_000, logEnd: UInt64(Double(now) * logShare), outlived: 0, now: now)
        }
        #expect(abs(200e6 / Double(now) - left) < 0.01)
    }

    @Test func theNextBlockIsReadAheadUnlessAnotherMemberFetches() throws {
        let donor = try Donor(bytes: 6 << 20)
        #expect(donor.pull(0) && donor.readsBegun.count == 2)
        #expect(donor.pull(1) && donor.readsBegun.count == 3)
        #expect(donor.pull(4, by: 2) && donor.pull(1))
        let reads = donor.readsBegun.count
        #expect(donor.pull(4, by: 2) && donor.pull(1) && donor.readsBegun.count == reads)
    }

    @Test func onePullMayReachOverSeveralBlocks() throws {
        #expect(try Donor(bytes: 3 << 20).pull(1, count: 3))
    }

    @Test func pullsGrowToWhatTheLinkCarriesInARoundTrip() {
        var window = PullWindow()
        let pieces = [true, true, true, true, false, false, false, false].map { isWhole in
            if isWhole { window.noteWhole() } else { window.noteLoss() }
            return window.nextBytes(pieceBytes: 1_000, linkBytesPerSecond: 1_000_000, roundTripNanoseconds: 100_000_000)
                / 1_000
        }
        #expect(pieces == [16, 32, 64, 100, 50, 25, 12, 8])
    }

    /// What the disk has lost is given to nobody; the operator is told once, and a new snapshot takes its place, though nothing was
    /// executed since.
    @Test func aDamagedSnapshotIsToldAndReplaced() throws {
        let donor = try Donor(bytes: 3 << 20)
        let file = try #require(donor.snapshotFile)
        donor.disk.flip(.snapshot(file), at: 4_096 + (1 << 20) + 5_000)
        let given = [donor.pull(0), donor.pull(1, patience: 20), donor.pull(1, patience: 20)]
        #expect(given == [true, false, false])
        donor.turns(1_000) { donor.snapshots < 2 }
        #expect(donor.notices.count == 1 && donor.notices.first?.contains("snapshot") == true, "\(donor.notices)")
        #expect(donor.snapshots == 2 && donor.snapshotFile == 1 - file && donor.failure == nil)
        let later = (0..<3).map { donor.pull($0) }
        #expect(later == [true, true, true])
        donor.turns(1_000)
        #expect(donor.snapshots == 2 && donor.notices.count == 1)
    }
}
