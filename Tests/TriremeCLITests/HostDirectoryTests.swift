// Which shards of a host are formatted, which join, and which start as they are.
import Foundation
import Testing
import Trireme
import TriremeShards
import TriremeStorage

@Suite struct HostDirectoryTests {
    private let here: ShardedPremises

    init() throws { here = try ShardedPremises() }

    private func path(_ shard: Int) -> String { "\(here.folder)/disk \(shard)" }

    /// One start of the host. The shards in `running` get as far as a replica that runs.
    @discardableResult private func start(
        format: Bool = false, joins: Bool = false, running: [Int] = []
    ) throws -> [HostDirectory.Mode?] {
        let host = try HostDirectory(
            at: here.folder + "/data", here.cluster, host: 0, directories: [0: path(0), 1: path(1)], format: format
        ) { Issue.record("\($0)") }
        let modes = [0, 1].map { try? host.mode(of: $0, at: path($0), format: format, joins: joins) }
        for shard in running {
            try FileManager.default.createDirectory(atPath: path(shard), withIntermediateDirectories: true)
            try Data().write(to: URL(filePath: path(shard) + "/memory"))
            host.noteStarted(shard)
        }
        return modes
    }

    @Test func anInterruptedFirstStartIsRepeated() throws {
        #expect(try start() == [.open, .open])
        #expect(try start(format: true, running: [0]) == [.format, .format])
        #expect(try HostDirectory.awaitsFormat(at: here.folder + "/data"))
        #expect(try start(format: true, running: [1]) == [.open, .format])
        #expect(try !HostDirectory.awaitsFormat(at: here.folder + "/data"))
        #expect(try start(format: true) == [.open, .open])
    }

    /// A restart lists its shard again.
    @Test func aShardThatIsListedAgainKeepsTheRangesThatHaveMoved() throws {
        let data = here.folder + "/data"
        let host = try HostDirectory(
            at: data, here.cluster, host: 0, directories: [0: path(0), 1: path(1)], format: true
        ) { Issue.record("\($0)") }
        let founded = try HostDirectory.record(at: data)
        host.noteRanges(of: [ShardMap.Entry(id: 0, cluster: .random(), ranges: [5...7], addresses: [])])
        let noted = try HostDirectory.record(at: data)
        host.list(0, at: path(0), here.cluster)
        #expect(try noted != founded && HostDirectory.record(at: data) == noted)
    }

    @Test(arguments: [false, true]) func onlyAFirstStartMakesParentDirectories(joins: Bool) throws {
        let data = here.folder + "/lib/service/data"
        func open(format: Bool, joins: Bool) throws {
            _ = try HostDirectory(
                at: data, here.cluster, host: 0, directories: [0: path(0)], format: format, joins: joins
            ) { Issue.record("\($0)") }
        }
        #expect(here.refusal { try open(format: false, joins: false) }.contains("its parent must be there"))
        try open(format: !joins, joins: joins)
        #expect(try HostDirectory.record(at: data) != nil)
    }

    @Test(arguments: [["disk 1"], ["disk 0", "disk 1"], ["data", "disk 1"]])
    func aLostDiskIsNeverFormatted(lost: [String]) throws {
        try start(format: true, running: [0, 1])
        try lost.forEach(here.remove)
        #expect(try start(format: true) == [lost.contains("disk 0") ? nil : .open, nil])
        #expect(try start(joins: true) == [lost.contains("disk 0") ? .join : .open, .join])
    }

    @Test func aShardThatNeverStartedGivesNoOtherTheRightToFormat() throws {
        try start(format: true, running: [0])
        try here.remove("disk 0")
        #expect(try start(format: true) == [nil, .format])
    }

    @Test func aFileWithOtherDisksIsToldWhereTheDataIs() throws {
        try start(format: true, running: [0, 1])
        let host = try HostDirectory(
            at: here.folder + "/data", here.cluster, host: 0, directories: [0: path(0), 1: path(2)], format: false
        ) { Issue.record("\($0)") }
        #expect(
            here.refusal { try host.mode(of: 1, at: path(2), format: false, joins: true) }.contains(
                "its data is in disk 1"))
        try FileManager.default.moveItem(atPath: path(1), toPath: path(2))
        #expect(try host.mode(of: 1, at: path(2), format: false, joins: false) == .open)
    }

    @Test func aFileDropsAShardOnlyInALaterEpoch() throws {
        here.cluster.shards[1].epoch = 3
        try start(format: true, running: [0, 1])
        func startWithoutShardOne(epoch: Int) -> String {
            here.cluster.shards[1].epoch = epoch
            do {
                _ = try HostDirectory(
                    at: here.folder + "/data", here.cluster, host: 0, directories: [0: path(0)], format: false
                ) { Issue.record("\($0)") }
                return "started"
            } catch { return error.message }
        }
        here.cluster.shards[1].epoch = 1
        try start()
        for epoch in [1, 3] { #expect(startWithoutShardOne(epoch: epoch).hasPrefix("shard 1 has run here in epoch 3")) }
        #expect(startWithoutShardOne(epoch: 4) == "started")
        try here.remove("disk 1")
        #expect(startWithoutShardOne(epoch: 1) == "started")
    }

    @Test func aHostOfARestoredClusterDoesNotStartEmptyUnasked() throws {
        here.cluster.clusterID = try #require(ClusterID(LogIdentity.drawCluster(backupChecksum: 7)))
        #expect(try start() == [nil, nil])
        #expect(try start(joins: true) == [.join, .join])
    }

    @Test func anotherClustersDirectoryAndADamagedRecordAreRefused() throws {
        try start(format: true, running: [0, 1])
        let record = try #require(try HostDirectory.record(at: here.folder + "/data"))
        #expect(record.entries.map(\.directory) == [path(0), path(1)] && record[1]?.ranges == "8192-16383")
        here.cluster.clusterID = .random()
        #expect(here.refusal { try start() }.contains("it belongs to the cluster \(record.cluster)"))
        try FileHandle(forWritingTo: URL(filePath: here.folder + "/data/shards")).truncate(atOffset: 70)
        #expect(here.refusal { try start(format: true) }.contains("is damaged"))
    }
}
