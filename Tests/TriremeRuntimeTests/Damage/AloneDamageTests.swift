// One replica without others, whose disk loses a page of its log (PROTOCOL §9): it executes all that is there, and says what is not.
import ScriptedStorage
import Testing
import TriremeCore
import TriremeRuntime
import TriremeStorage

@Suite struct AloneDamageTests {
    /// The only client: what it submits, what is executed, and whether it hears that nothing more is.
    private final class Service: Nothing {
        var toSeal = 0
        private(set) var answered = 0
        /// First bytes of the batches that were executed: their numbers.
        private(set) var executed: [UInt8] = []
        private(set) var isStopped = false
        private var number: UInt8
        init(after number: UInt8 = 0) { self.number = number }

        override func apply(
            _ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool
        ) {
            executed.append(payload.load(as: UInt8.self))
            if isOwn { answered += 1 }
        }
        override func poll(now: UInt64, mustSeal: Bool, pool: BufferPool) -> Submission? {
            guard toSeal > 0, let buffer = pool.take(.own) else { return nil }
            toSeal -= 1
            number += 1
            pool.hold(buffer, .filling)
            UnsafeMutableRawBufferPointer(start: pool.payload(buffer), count: 600)
                .initializeMemory(as: UInt8.self, repeating: number)
            return Submission(buffer: buffer, payloadBytes: 600, count: 1, stride: 600)
        }
        override func tell(isStoppedByDamage: Bool) { isStopped = isStoppedByDamage }

        // The state is the list of numbers.
        override var stateDigest: UInt64 { executed.reduce(0) { $0 &* 31 &+ UInt64($1) } }
        override func continueSnapshot(into memory: UnsafeMutableRawBufferPointer) throws -> (
            bytes: Int, isFinished: Bool
        ) {
            memory.copyBytes(from: executed)
            return (executed.count, true)
        }
        override func beginRestore(slot: UInt64) throws { executed = [] }
        override func restore(_ piece: UnsafeRawBufferPointer, isLast: Bool) throws { executed += piece }
        private(set) var lostSlots: [UInt64] = []
        override func skipLost(in slot: UInt64, lane: ReplicaID) { lostSlots.append(slot) }
    }

    /// One life of the replica.
    private final class Life {
        let disk: ScriptedDisk
        let service: Service
        private var engine: Engine<ScriptedDevice, ScriptedNetwork>
        private var now: UInt64 = 1_000_000
        private(set) var notices: [String] = []
        /// Writes of the superblock do not end.
        var holdsSuperblock: Bool = false

        init(_ disk: ScriptedDisk, _ service: Service = Service(), skipsLost: Bool = false, mayGrow: Bool = false)
            throws
        {
            let base = EngineAloneTests()
            self.disk = disk
            self.service = service
            var settings = try base.settings()
            settings.core = CoreConfiguration(quorums: try .standard(members: 1), me: ReplicaID(0))
            settings.core.skipsLost = skipsLost
            if mayGrow { settings.core.offers = settings.core.knows }
            settings.snapshotBytes = 1 << 20
            engine = try Engine.open(
                settings, network: ScriptedNetwork(script: Scripted()), pool: base.pool(settings), application: service,
                gateway: service,
                openLog: { recovered in
                    try Log.open(
                        ScriptedDevice(disk), identity: EngineAloneTests.identity, geometry: EngineAloneTests.geometry,
                        members: 1, quorums: settings.core.quorums
                    ) { (event) throws(StorageError) in try recovered.take(event) }
                })
            engine.start()
        }
        func turns(_ count: Int = 20) {
            for _ in 0..<count {
                now += 10_000_000
                _ = engine.turn(now: now, wallClock: 1_000_000 + now / 1_000)
                while let i = disk.pending.firstIndex(where: { !holdsSuperblock || $0.file != .superblock }) {
                    disk.complete(i)
                }
                while let notice = engine.takeNotice() { notices.append(notice.text) }
            }
        }
        /// Submits so many batches, one after another.
        func submit(_ count: Int) {
            for _ in 0..<count {
                service.toSeal += 1
                turns()
            }
        }
        func addLearner() {
            engine.step(.reshape(.add(ReplicaID(1), as: .learner, at: 7, to: Shape(founders: 1))))
            turns()
        }
        var epochs: (decided: UInt32, begun: UInt32) {
            (engine.core.learner.committed.epoch, engine.core.epochs.current.epoch)
        }
        var hasHadOthers: Bool { engine.log.hasHadOthers }
        var isNonVoting: Bool { engine.core.isForgetful }
        var failure: String? { engine.failure?.description }
        var skipped: (batches: UInt64, commands: UInt64) { (engine.loss.skippedBatches, engine.loss.skippedCommands) }
    }

    /// A log of two lives with four batches each, at rest.
    private func written() throws -> ScriptedDisk {
        let first = try Life(try EngineAloneTests().formatted())
        first.submit(4)
        #expect(first.service.answered == 4)
        first.turns(40)
        let second = try Life(first.disk.afterCrash(), Service(after: 4))
        second.submit(4)
        second.turns(40)
        #expect(second.service.executed == Array(1...8) && second.service.answered == 4)
        return second.disk.afterCrash()
    }

    /// One bit of each page, in the header and in the payload. Where it hits what orders the batches nothing is lost; where it hits a batch
    /// the client hears so, and may go on without that one alone, for good.
    @Test func oneBitCostsOneBatchAtMost() throws {
        let disk = try written()
        let content = disk.files[.segment(0)]!
        var (harmless, lost) = (0, Set<Int>())
        for page in 0..<content.count / Limits.pageBytes {
            let at = page * Limits.pageBytes
            guard let header = content.withUnsafeBytes({ RecordHeader($0.baseAddress! + at) }) else { continue }
            for byte in header.content.payloadBytes > 0 ? [40, 130] : [40] {
                let damaged = ScriptedDisk(copyOf: disk)
                damaged.flip(.segment(0), at: at + byte)
                let life = try Life(ScriptedDisk(copyOf: damaged))
                life.turns(60)
                #expect(life.failure == nil)
                guard header.kind == .batch else {
                    #expect(
                        life.service.executed == Array(1...8) && !life.service.isStopped,
                        "\(header.kind), byte \(at + byte)")
                    life.submit(1)
                    #expect(life.service.answered == 1)
                    harmless += 1
                    continue
                }
                let number = content[at + Limits.headerBytes]
                lost.insert(Int(number))
                #expect(life.service.executed == Array(1..<number) && life.service.isStopped, "batch \(number)")
                #expect(life.notices.contains { $0.contains("--skip-lost") }, "\(life.notices)")
                try goOn(damaged, without: number)
            }
        }
        #expect(harmless > 8 && lost == Set(1...8), "\(harmless) harmless, \(lost) lost")
    }

    // MARK: A cluster of one that grows

    @Test func noEpochWithOthersBeginsBeforeTheSuperblockSaysSo() throws {
        let life = try Life(try EngineAloneTests().formatted(), mayGrow: true)
        life.submit(2)
        life.holdsSuperblock = true
        life.addLearner()
        #expect(life.epochs == (decided: 2, begun: 1))
        #expect(try !Life(life.disk.afterCrash(), mayGrow: true).hasHadOthers)
        life.holdsSuperblock = false
        life.turns()
        #expect(life.epochs == (decided: 2, begun: 2))
        #expect(try Life(life.disk.afterCrash(), mayGrow: true).hasHadOthers)
    }

    /// The damage hides the members entry, so the log alone would pass for that of a cluster of one.
    @Test(arguments: [false, true]) func damageMakesItNonVotingOnceItHasHadOthers(hasGrown: Bool) throws {
        let life = try Life(try EngineAloneTests().formatted(), mayGrow: true)
        life.submit(2)
        if hasGrown { life.addLearner() }
        life.submit(2)
        let damaged = life.disk.afterCrash()
        let firstItems = try #require(
            damaged.files[.segment(0)]?.withUnsafeBytes { bytes in
                stride(from: 0, to: bytes.count, by: Limits.pageBytes).first {
                    RecordHeader(bytes.baseAddress! + $0)?.kind == .items
                }
            })
        damaged.flip(.segment(0), at: firstItems + 40)
        let next = try Life(damaged, Service(after: 4), mayGrow: true)
        next.turns(60)
        next.submit(1)
        #expect(next.isNonVoting == hasGrown && next.service.answered == (hasGrown ? 0 : 1), "\(next.notices)")
    }

    @Test func aLossThatWasSkippedDoesNotCostItsVoteAfterGrowth() throws {
        let damaged = try written()
        let batch = try #require(
            damaged.files[.segment(0)]?.withUnsafeBytes { bytes in
                stride(from: 0, to: bytes.count, by: Limits.pageBytes).first {
                    RecordHeader(bytes.baseAddress! + $0)?.kind == .batch
                }
            })
        for page in 0..<3 { damaged.flip(.segment(0), at: batch + page * Limits.pageBytes + 40) }
        let life = try Life(damaged, Service(after: 8), skipsLost: true, mayGrow: true)
        life.turns(60)
        life.submit(1)
        life.addLearner()
        try #require(life.hasHadOthers)
        let later = try Life(life.disk.afterCrash(), Service(after: 9), mayGrow: true)
        later.turns(60)
        later.submit(1)
        #expect(!later.isNonVoting && later.service.answered == 1, "\(later.notices)")
    }

    private func goOn(_ damaged: ScriptedDisk, without number: UInt8) throws {
        let life = try Life(ScriptedDisk(copyOf: damaged), Service(after: 8), skipsLost: true)
        life.turns(60)
        life.submit(1)
        let expected = Array(1...9 as ClosedRange<UInt8>).filter { $0 != number }
        #expect(life.service.executed == expected && life.service.answered == 1 && !life.service.isStopped)
        #expect(life.skipped.batches == 1 && life.service.lostSlots.count == 1)
        life.turns(60)
        // A snapshot has made it last: no word of the operator is needed any more.
        let later = try Life(life.disk.afterCrash(), Service(after: 9))
        later.turns(60)
        later.submit(1)
        #expect(
            later.service.executed == expected + [10] && later.service.answered == 1,
            "without \(number): \(later.notices)")
    }
}
