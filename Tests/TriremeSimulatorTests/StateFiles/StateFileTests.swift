// A state on disk: each crash point of a snapshot, a start, a transfer and a repair, with a kill, a power loss, a full disk and an I/O error.
import Glibc
import Testing
import TriremeRuntime
import TriremeStorage

struct StateFileTests {
    enum Story: CaseIterable {
        case firstSnapshot, laterSnapshot, start, fetch, donor, repair

        /// Returns how many points the disks have passed in the part that is tried.
        func run(seed: UInt64, _ plan: (point: Int, fault: SimulatedStateDisk.Fault)?) throws -> Int {
            let cluster = try FileCluster(seed: seed, scrubNanoseconds: self == .repair ? 10_000_000 : nil)
            for _ in 0..<(self == .firstSnapshot ? 0 : self == .laterSnapshot ? 4 : 1) { try cluster.snapshot(0, 1, 2) }
            if self == .fetch || self == .donor { try cluster.strand(2) }
            let struck =
                self == .firstSnapshot
                ? cluster.disks : self == .donor ? Array(cluster.disks[...1]) : [cluster.disks[2]]
            let before = struck.map(\.points)
            for disk in struck { disk.plan = plan.map { (disk.points + $0.point, $0.fault) } }
            // Damage at every member is beyond any repair.
            if plan?.fault == .ioError { for disk in struck.dropFirst() { disk.plan = nil } }
            switch self {
            case .firstSnapshot: try cluster.snapshot(0, 1, 2)
            case .laterSnapshot: try cluster.snapshot(2)
            case .start: cluster.crash(2, isPowerLoss: true)
            case .fetch, .donor: cluster.bringBack(2)
            case .repair:
                cluster.disks[2].rot(at: 10_000)
                try cluster.wait(for: "a repair") {
                    cluster.members[2]?.engine.counters.snapshotsInstalled ?? 0 > 0
                        || cluster.disks[2].plan == nil && plan != nil
                }
            }
            try cluster.submit(3)
            try cluster.settle()
            let points = zip(struck, before).map { $0.points - $1 }.max() ?? 0
            try cluster.check()
            if plan?.fault != .ioError, plan?.fault != .full { #expect(cluster.endings == []) }
            return points
        }

        func tryPoints(seed: UInt64, every step: Int) throws {
            let (points, faults) = (try run(seed: seed, nil), SimulatedStateDisk.Fault.allCases)
            try #require(points > 10)
            for number in stride(from: 0, to: points * faults.count, by: step) {
                let plan = (point: number / faults.count + 1, fault: faults[number % faults.count])
                #expect(throws: Never.self, "\(plan)") { try run(seed: seed, plan) }
            }
        }
    }

    @Test(arguments: Story.allCases) func someCrashPoints(of story: Story) throws {
        try story.tryPoints(seed: 1, every: 181)
    }
    /// `make soak` tries all of them.
    @Test(arguments: Story.allCases) func crashPointsAtFullSize(of story: Story) throws {
        try story.tryPoints(seed: 2, every: getenv("TRIREME_HUNT") == nil ? 11 : 1)
    }

    @Test func aStartWritesNothingOfTheState() throws {
        let cluster = try FileCluster(seed: 1)
        for _ in 0..<3 { try cluster.snapshot(0) }
        try cluster.settle()
        let written = cluster.disks[0].writtenBytes
        cluster.crash(0, isPowerLoss: true)
        try cluster.wait(for: "a start") { cluster.members[0] != nil }
        #expect(cluster.disks[0].writtenBytes == written)
        try cluster.check()
    }

    @Test func aKilledMemberKeepsTheFilesThatItHasFetched() throws {
        let cluster = try FileCluster(seed: 3)
        try cluster.strand(2)
        let before = cluster.disks[2].writtenBytes
        cluster.bringBack(2)
        try cluster.wait(for: "half of the files") { cluster.disks[2].writtenBytes > before + 90_000 }
        cluster.crash(2, isPowerLoss: false)
        try cluster.wait(for: "the snapshot") { cluster.members[2]?.engine.counters.snapshotsInstalled == 1 }
        // At most four tables of each partition, and a block that was on its way.
        #expect(cluster.disks[2].writtenBytes - before < 8 * 22_100 + 8_200)
        try cluster.check()
    }

    @Test func aMemberThatHearsNobodyKeepsTheFilesThatItHasFetched() throws {
        let cluster = try FileCluster(seed: 3)
        try cluster.strand(2)
        let before = cluster.disks[2].writtenBytes
        cluster.bringBack(2)
        try cluster.wait(for: "half of the files") { cluster.disks[2].writtenBytes > before + 90_000 }
        for id in 0...1 { cluster.keepAway(id) }
        cluster.crash(2, isPowerLoss: false)
        let fetched = cluster.disks[2].list("files")
        cluster.pass(nanoseconds: 12_000_000_000)
        #expect(cluster.disks[2].list("files") == fetched)
    }

    @Test func aNewVersionWaitsForASaveAndTheReactorDoesNot() throws {
        let cluster = try FileCluster(seed: 1)
        cluster.version = 2
        for id in 1...2 { cluster.crash(id, isPowerLoss: false) }
        try cluster.submit(4)
        try cluster.settle()
        let before = cluster.members[1]?.threads[0].awaitedJobs
        cluster.slowJobs(of: 1, nanoseconds: 5_000_000_000)
        cluster.members[1]?.askForSnapshot()
        try cluster.wait(for: "a save") { cluster.members[1]?.threads[0].jobs.isEmpty == false }
        cluster.crash(0, isPowerLoss: false)
        try cluster.wait(for: "version 2") { cluster.members[1]?.engine.core.learner.committed.versions.machine == 2 }
        cluster.pass(nanoseconds: 100_000_000)
        #expect(cluster.members[1]?.threads[0].awaitedJobs == before)
        cluster.slowJobs(of: 1, nanoseconds: 0)
        try cluster.check()
    }

    @Test func aNewVersionDoesNotWaitForTheRemovalOfFiles() throws {
        let cluster = try FileCluster(seed: 1)
        cluster.version = 2
        for id in 1...2 { cluster.crash(id, isPowerLoss: false) }
        try cluster.submit(4)
        try cluster.settle()
        let thread = try #require(cluster.members[1]?.threads[0])
        let before = thread.awaitedJobs
        cluster.slowJobs(of: 1, nanoseconds: 5_000_000_000)
        thread.post {}
        cluster.crash(0, isPowerLoss: false)
        try cluster.wait(for: "version 2") { cluster.members[1]?.engine.core.executor.cut.versions.machine == 2 }
        try cluster.submit(2)
        #expect(thread.awaitedJobs == before && !thread.jobs.isEmpty)
    }

    @Test func aSaveThatHangsStopsSlowingTheOthers() throws {
        let cluster = try FileCluster(seed: 1)
        try cluster.submit(4)
        cluster.slowJobs(of: 1, nanoseconds: 35_000_000_000)
        cluster.members[1]?.askForSnapshot()
        cluster.pass(nanoseconds: 29_000_000_000)
        #expect(cluster.members[1]?.engine.core.reports.limitsRelease == true)
        cluster.pass(nanoseconds: 2_000_000_000)
        #expect(cluster.members[1]?.engine.core.reports.limitsRelease == false)
        #expect(cluster.notices.count { $0.contains("has been saving its files for 30 s") } == 1)
        cluster.slowJobs(of: 1, nanoseconds: 0)
        try cluster.check()
    }

    @Test func aSaveThatOutlastsItsReplicaRemovesNothing() throws {
        let disk = SimulatedStateDisk(seed: 1)
        let store = FileStore(on: disk, blockBytes: 4_096)
        _ = try store.start()
        #expect(throws: StorageError.self) {
            try store.save(partitions: 1) { _, _ in
                store.interrupt()
                try [UInt8]().withUnsafeBytes { try disk.write("files/of-a-successor", at: 0, $0) }
            }
        }
        #expect(disk.list("files") == ["of-a-successor"])
    }

    @Test func damageIsHealedWhereTheStateMachineTakesItForAnotherError() throws {
        let cluster = try FileCluster(seed: 1, mistake: .failsToOpen)
        for _ in 0..<3 {
            try cluster.submit(8)
            try cluster.snapshot(0, 1, 2)
        }
        cluster.keepAway(1)
        cluster.disks[1].rotLists(swaps: false)
        cluster.bringBack(1)
        try cluster.wait(for: "a repair") { cluster.members[1]?.engine.counters.snapshotsInstalled == 1 }
        try cluster.check()
        #expect(cluster.endings.count == 1)
    }

    @Test func membersThatAreAllDamagedDoNotBlameTheQuorum() throws {
        let cluster = try FileCluster(seed: 1, scrubNanoseconds: 10_000_000)
        try cluster.snapshot(0, 1, 2)
        for disk in cluster.disks { disk.rot(at: 10_000) }
        try cluster.wait(for: "the findings") {
            cluster.members.allSatisfy { $0?.engine.counters.damagedSnapshots == 1 }
        }
        for id in 0...2 { cluster.crash(id, isPowerLoss: false) }
        cluster.pass(nanoseconds: 2_000_000_000)
        var report = ReplicaReport(members: 3)
        cluster.members[0]?.engine.report(unicastMembers: 0, into: &report)
        #expect(report.readiness == .needsSnapshot)
    }

    @Test func aMemberJoinsWhileItsDonorReplacesSnapshots() throws {
        let cluster = try FileCluster(seed: 5)
        try cluster.strand(2)
        cluster.slowJobs(of: 2, nanoseconds: 100_000_000)
        cluster.bringBack(2)
        try cluster.wait(for: "a donor") { cluster.disks[2].list("").contains { $0.hasPrefix("donor-") } }
        let donor = cluster.disks[2].list("").contains("donor-0") ? 0 : 1
        let (before, tables) = (cluster.members[donor]?.engine.counters.snapshots ?? 0, cluster.disks[2].list(""))
        while cluster.members[donor]?.engine.counters.snapshots ?? 0 < before + 5 { try cluster.submit(1) }
        #expect(cluster.members[2]?.engine.counters.snapshotsInstalled == 0 && cluster.disks[2].list("") == tables)
        cluster.slowJobs(of: 2, nanoseconds: 0)
        try cluster.check()
        #expect(cluster.endings == [])
    }

    @Test func theScrubberFindsRotAndAnotherMemberHealsIt() throws {
        let cluster = try FileCluster(seed: 1, scrubNanoseconds: 10_000_000)
        try cluster.snapshot(0, 1, 2)
        cluster.disks[1].rot(at: 10_000)
        try cluster.wait(for: "a repair") { cluster.members[1]?.engine.counters.snapshotsInstalled == 1 }
        #expect(
            cluster.notices.contains {
                $0.hasPrefix("member 1") && $0.contains("does not match its checksum after byte 8192")
            })
        cluster.pass(nanoseconds: 5_000_000_000)
        #expect(cluster.members[1]?.engine.counters.damagedSnapshots == 1 && cluster.endings == [])
        try cluster.check()
    }

    @Test func damageThatIsFoundDuringAFetchOnlyBeginsItAgain() throws {
        let cluster = try FileCluster(seed: 1, scrubNanoseconds: 10_000_000)
        try cluster.snapshot(0, 1, 2)
        try cluster.strand(2)
        let before = cluster.disks[2].writtenBytes
        cluster.bringBack(2)
        try cluster.wait(for: "a first file") { cluster.disks[2].writtenBytes > before + 30_000 }
        cluster.slowJobs(of: 2, nanoseconds: 400_000_000)
        cluster.disks[2].rot(at: 10_000)
        try cluster.wait(for: "the finding") { cluster.members[2]?.engine.counters.damagedSnapshots == 1 }
        #expect(cluster.members[2]?.engine.counters.snapshotsInstalled == 0)
        cluster.slowJobs(of: 2, nanoseconds: 0)
        try cluster.check()
        #expect(cluster.endings == [])
    }

    @Test func anOwnSnapshotKeepsTheFilesOfAnUnfinishedFetch() throws {
        let (disk, memory) = (SimulatedStateDisk(seed: 1), BlockMemory(bytes: 4_096))
        let manifest = FileManifest(
            blockBytes: 4_096, files: [.init(id: 7, partition: 0, name: "a", length: 5_000, checksums: [1, 2])])
        var store = FileStore(on: disk, blockBytes: 4_096)
        _ = try (store.start(), store.beginFetch(manifest, donor: 1))
        memory.pages.initializeMemory(as: UInt8.self, repeating: 0)
        try store.write(manifest.block(0), memory.first(4_096))
        for restarts in [false, true] {
            if restarts { store = FileStore(on: disk, blockBytes: 4_096) }
            if restarts { #expect(try store.start().donor == 1) }
            _ = try store.save(partitions: 1) { _, _ in }
            #expect(disk.list("files") == [manifest.files[0].storedName])
        }
        try store.note(donor: nil)
        try store.sweep()
        #expect(disk.list("files") == [] && disk.list("") == ["files"])
    }

    @Test func damageThatTheStateMachineFindsIsHealedAtTheNextStart() throws {
        let cluster = try FileCluster(seed: 1)
        try cluster.snapshot(0, 1, 2)
        cluster.disks[1].rot(at: 1_000)
        while cluster.endings.isEmpty { try cluster.submit(1) }
        #expect(cluster.endings[0].hasPrefix("member 1 ends: the state machine has failed: table 0 has a wrong sum"))
        try cluster.check()
        #expect(cluster.endings.count == 1)
    }

    @Test(arguments: [true, false]) func damageInAFileThatAStartCopiesIsFoundBeforeItServes(opens: Bool) throws {
        let cluster = try FileCluster(seed: 1)
        for _ in 0..<3 {
            try cluster.submit(8)
            try cluster.snapshot(0, 1, 2)
        }
        cluster.keepAway(1)
        cluster.disks[1].rotLists(swaps: opens)
        cluster.bringBack(1)
        try cluster.wait(for: "a repair") { cluster.members[1]?.engine.counters.snapshotsInstalled == 1 }
        try cluster.check()
        #expect(cluster.endings == [])
    }

    @Test func aLoneMemberWithDamageNeedsItsBackup() throws {
        let cluster = try FileCluster(seed: 1, members: 1, scrubNanoseconds: 10_000_000)
        try cluster.snapshot(0)
        cluster.disks[0].rot(at: 10_000)
        try cluster.wait(for: "a refused start") { cluster.endings.count == 2 }
        #expect(
            cluster.endings[0].contains("with a backup") && cluster.endings[1].hasSuffix("all the same, delete damaged")
        )
    }

    @Test func aLinkedFileThatChangesIsDamage() throws {
        let cluster = try FileCluster(seed: 1, members: 1, mistake: .linksTheList)
        try cluster.snapshot(0)
        try cluster.submit(1)
        cluster.members[0]?.askForSnapshot()
        try cluster.wait(for: "an end") { !cluster.endings.isEmpty }
        #expect(cluster.endings[0].contains("\"list\", has changed"))
    }
}

extension FileCluster {
    /// The others go on without this member, until their logs lack what it needs.
    fileprivate func strand(_ id: Int) throws {
        keepAway(id)
        for _ in 0..<4 {
            try submit(8)
            try snapshot(0, 1)
        }
    }
}
