// The log on a raw device: it recovers as from files, and no other device or copy passes for it.
import CTrireme
import Foundation
import ScriptedStorage
import Testing
import TriremeCore
import TriremeStorage

private func refusal(_ body: () throws -> Void) -> String {
    do { try body() } catch { return "\(error)" }
    return ""
}
extension LoopDevice {
    @discardableResult fileprivate func run(
        _ geometry: LogGeometry = small, in other: String? = nil, afterStep: @escaping () -> Void = {}
    ) throws -> FoundDirectory {
        try start(other ?? directory, geometry, logDevice: path, afterStep: afterStep)
    }
}

@Suite(.serialized, .enabled(if: LoopDevice.isAvailable, "it needs root and loop devices"))
struct LogDeviceTests {
    @Test(arguments: [512, 4_096])
    func recoversAsFromFilesAfterCrashesAndWithOtherSegments(sectorBytes: Int) throws {
        let loop = try LoopDevice(sectorBytes: sectorBytes)
        try loop.format()
        let (disk, frames) = (try formatted(), Frames())
        var random = CoreRandom(seed: 7)
        try wear(disk, small, bytes: 6 * UInt64(small.segmentBytes), &random)
        try trim(disk, small)
        var log = try open(disk)
        for sequence in 900...902 as ClosedRange<UInt64> { _ = log.append(frames.batch(sequence, bytes: 3_000)) }
        log.pump()
        var expected: [Content] = []
        // The test's batches have no chain of digests, which a verification notices on any disk.
        var problems: [String] = []
        for kept in 0...3 {
            let crashed = disk.afterCrash { _, sector in sector * 512 / sectorBytes < kept * 4_096 / sectorBytes - 1 }
            try loop.fill(from: crashed)
            expected = found(crashed).content
            var scripted = try LogInspection.open(ScriptedDevice(crashed))
            problems = try scripted.verify().problems.map(\.what)
            #expect(try loop.run().content == expected)
        }
        for segments in [7, 5, 9] {
            let geometry = LogGeometry(segmentBytes: small.segmentBytes, segments: segments)
            let found = try loop.run(geometry)
            #expect(found.content == expected && found.loss == nil && found.wrongPayloads == 0)
            var inspection = try LogInspection.open(directory: loop.directory)
            let verification = try inspection.verifyDirectory(isInUse: false)
            #expect(
                verification.problems.map(\.what) == problems && verification.statistics.total.records == found.records)
        }
        let tooMany = LogGeometry(segmentBytes: small.segmentBytes, segments: 17)
        #expect(refusal { try loop.run(tooMany) }.contains("it has 2 MiB, and a log of 17 segments needs 3 MiB"))
    }

    @Test(arguments: [false, true])
    func writesThroughARingAndIsReusedWithoutItsOldRecords(isBusy: Bool) throws {
        let (loop, frames) = (try LoopDevice(sectorBytes: 4_096), Frames())
        try loop.format()
        do {
            var log = try Log.open(try loop.device(), identity: owner, geometry: small, members: 3, visit: { _ in })
            var (options, text) = (trm_ring_default_options(64), [CChar](repeating: 0, count: 512))
            var made: OpaquePointer?
            _ = trm_ring_create(&made, &options, &text, text.count)
            let (ring, files) = (try #require(made), log.device.directory.descriptors)
            defer { trm_ring_destroy(ring) }
            _ = trm_ring_register_files(ring, files, UInt32(files.count))
            log.device.attach(ring: ring, firstFile: 0)
            let faults = try #require(trm_faults_create())
            var busy = trm_fault(
                site: trm_site_find("ring_write"), kind: TRM_FAULT_ERROR, value: UInt64(EAGAIN), skip: 0, times: 3)
            if isBusy { trm_faults_arm(faults, &busy) }
            trm_faults_adopt(faults)
            // Threads of the ring may still use the faults, so they are not freed.
            defer { trm_faults_adopt(nil) }
            for sequence in 1...3 as ClosedRange<UInt64> {
                let (batch, frame) = frames.batch(sequence, bytes: 30_000)
                _ = log.append(batch, frame: frame, buffer: 0)
                log.pump()
                let isDrained = log.device.drain(nanoseconds: 20_000_000_000)
                #expect(isDrained)
                _ = log.told()
            }
        }
        #expect(try loop.run().content == [.batch(1), .batch(2), .batch(3)])
        // The test's identity has a fixed salt, so only the zeros hide the old records.
        try LogDevice.erase(of: loop.directory)
        try FileManager.default.removeItem(atPath: loop.directory)
        try loop.format()
        #expect(try loop.run().records == 0)
    }

    @Test func formatsOnlyABlankDevice() throws {
        let loop = try LoopDevice()
        for (offset, bytes, name): (Int, [UInt8], String) in [
            (1_080, [0x53, 0xEF], "an ext4 file system"), (510, [0x55, 0xAA], "a partition table"),
            (1 << 20 - 1, [1], "data of an unknown kind"),
        ] {
            loop.write(bytes, at: offset)
            #expect(refusal { try loop.create() }.contains("it holds \(name)"))
            loop.write([UInt8](repeating: 0, count: bytes.count), at: offset)
        }
        #expect(refusal { try loop.create(LogGeometry(segmentBytes: 1 << 20, segments: 4)) }.contains("needs 6 MiB"))
        #expect(access(loop.directory, F_OK) != 0)
        // An interrupted first start may be repeated, but only in its own directory.
        try loop.create()
        #expect(refusal { try loop.create(in: loop.directory + "2") }.contains("it holds a log of replica 1"))
        var stranger = owner
        stranger.replica = ReplicaID(2)
        let said = refusal {
            try DataDirectory.create(at: loop.directory, geometry: small, logDevice: (loop.path, stranger))
        }
        #expect(said.contains("it holds a log of replica 1"))
        try loop.format()
        try loop.run()
        try FileManager.default.removeItem(atPath: loop.directory + "/superblock")
        #expect(refusal { try loop.create() }.contains("device shows that a replica ran here"))
        try FileManager.default.removeItem(atPath: loop.directory)
        try FileManager.default.createDirectory(atPath: loop.directory, withIntermediateDirectories: false)
        #expect(refusal { try loop.create() }.contains("then needs --join"))
    }

    @Test func startsOnlyWithItsOwnDevice() throws {
        let (loop, other) = (try LoopDevice(), try LoopDevice())
        try loop.format()
        let before = picture(loop.directory)
        #expect(before["superblock"]?[4] == 2, "earlier releases refuse this version")
        #expect(refusal { try other.run(in: loop.directory) }.contains("it holds no log"))
        try other.format()
        #expect(refusal { try other.run(in: loop.directory) }.contains("it is not the device of data directory"))
        #expect(
            refusal { _ = try LogInspection.open(directory: loop.directory) { _ in other.path } }.contains("is not"))
        #expect(refusal { _ = try start(loop.directory, small) }.contains("this member has no logDevice"))
        #expect(refusal { _ = try start(loop.directory, small, logDevice: loop.path + "x") }.contains("does not exist"))
        let files = "\(loop.scratch.path)/files"
        try formatted().write(to: files, small)
        #expect(refusal { try loop.run(in: files) }.contains("its log is in the directory"))
        let copy = try loop.scratch.copy(loop.directory)
        do {
            let running = try loop.device()
            let said = refusal {
                _ = try DataDirectory(at: copy, geometry: small, patienceMilliseconds: 0, logDevice: loop.path)
            }
            #expect(said.contains("it is in use"))
            _ = running.isDurable
        }
        #expect(picture(loop.directory) == before)
        // The name of its device now stands for another one, which nobody may erase.
        loop.write(other.content)
        try LogDevice.erase(of: loop.directory)
        #expect(loop.content == other.content)
    }

    @Test func refusesStaleCopiesAndSurvivesACrashAtEachStepOfTheStamp() throws {
        let loop = try LoopDevice()
        try loop.format()
        try loop.run()
        var states: [(directory: String, device: [UInt8])] = []
        func note() { states.append((try! loop.scratch.copy(loop.directory), loop.content)) }
        note()
        try loop.run(afterStep: note)
        try #require(states.count == 9)
        #expect(refusal { try loop.run(in: states[0].directory) }.contains("older copy of this device's directory"))
        loop.write(states[0].device)
        #expect(refusal { try loop.run() }.contains("it is an older copy of the device"))
        // A second crash follows each first one.
        for state in states {
            loop.write(state.device)
            var later: [(directory: String, device: [UInt8])] = []
            try loop.run(in: state.directory) {
                if later.count < 4 { later.append((try! loop.scratch.copy(state.directory), loop.content)) }
            }
            for state in later {
                loop.write(state.device)
                try loop.run(in: state.directory)
            }
        }
    }

    @Test func survivesACrashAtEachStepTowardMoreSegments() throws {
        let loop = try LoopDevice()
        try loop.format()
        try loop.run()
        var states: [(directory: String, device: [UInt8])] = []
        try loop.run(LogGeometry(segmentBytes: small.segmentBytes, segments: 6)) {
            states.append((try! loop.scratch.copy(loop.directory), loop.content))
        }
        try #require(states.count > 7)
        for state in states.prefix(7) {
            loop.write(state.device)
            #expect(try loop.run(in: state.directory).loss == nil)
        }
    }

    @Test func refusesAnIncompleteCopyAndADeviceThatWasUsedSince() throws {
        let loop = try LoopDevice()
        try loop.format()
        let older = loop.content
        try loop.run()
        let (whole, cut) = (loop.content, 1 << 20 + small.segmentBytes)
        for rest in [older, [UInt8](repeating: 0, count: LoopDevice.bytes)] {
            loop.write(Array(whole[..<cut] + rest[cut...]))
            #expect(refusal { try loop.run() }.contains("it is an incomplete copy"))
        }
        for (offset, bytes, name): (Int, [UInt8], String) in [
            (510, [0x55, 0xAA], "a partition table"), (4_096, [0xFC, 0x4E, 0x2B, 0xA9], "a part of a RAID array"),
            (16_384, Array(1...32), "data of an unknown kind"),
        ] {
            loop.write(whole)
            loop.write(bytes, at: offset)
            #expect(refusal { try loop.run() }.contains("it holds \(name)"))
        }
        // One copy of the label is enough, and rot behind it does no harm.
        loop.write(whole)
        loop.write([4], at: 20_000)
        loop.write([1, 2], at: 510)
        try loop.run()
    }

    @Test func aToolReadsALogThatHasLostALabel() throws {
        let (loop, other) = (try LoopDevice(), try LoopDevice())
        try loop.format()
        try loop.run()
        func startsRefusal(_ device: String) throws -> String {
            let inspection = try LogInspection.open(directory: loop.directory) { _ in device }
            return inspection.device.refusal?.message ?? ""
        }
        let whole = loop.content
        loop.write([UInt8](repeating: 0, count: 1 << 20))
        #expect(try startsRefusal(loop.path).contains("it holds no log"))
        loop.write(whole)
        try FileManager.default.removeItem(atPath: loop.directory + "/device")
        #expect(try startsRefusal(loop.path).contains("is missing or unreadable"))
        loop.write([UInt8](repeating: 0, count: 1 << 20), at: 1 << 20)
        #expect(throws: StorageError.self) { try startsRefusal(loop.path) }
        var stranger = owner
        stranger.replica = ReplicaID(2)
        try DataDirectory.create(at: other.directory, geometry: small, logDevice: (other.path, stranger))
        #expect(throws: StorageError.self) { try startsRefusal(other.path) }
    }
}
