// What the directory makes of changes and of cluster files.
import Foundation
import Testing
import TriremeShards

@Suite struct ChangePlanTests {
    private var directory = Directory(started: Configuration(hosts: 5, shards: [[0, 1, 2], [0, 1, 3]]))

    private func refusal(of change: ClusterChange, silent: Set<Int> = []) -> String {
        var copy = directory
        do { return "\(try copy.make(change, silent: silent))" } catch { return error.message }
    }
    /// A cancelled one has -1 at its end.
    private var replacements: [[Int]] {
        directory.records.replacements.map { [$0.shard, $0.leaving, $0.arriving] + ($0.isCancelled ? [-1] : []) }
    }

    @Test(arguments: [
        ClusterChange.addHost(at: "10.0.0.9"), .addShard(), .addShard(on: [4, 2]), .removeShard(1), .drainHost(0),
        .removeHost(3),
    ])
    mutating func aRepeatedChangeChangesNothingMore(change: ClusterChange) throws {
        let (before, id) = (directory, try directory.make(change).id)
        let after = directory
        #expect(try after != before && directory.make(change).id == id && directory == after)
    }

    @Test mutating func newReplicasGoToTheEmptiestHostsThatAnswer() throws {
        try directory.make(.drainHost(0))
        #expect(replacements == [[0, 0, 4], [1, 0, 2]])
        #expect(directory.records.keepers.contains { $0.host == 0 })
        try directory.make(.drainHost(0), silent: [4])
        #expect(replacements == [[0, 0, 4, -1], [1, 0, 2], [0, 0, 3]])
    }

    @Test mutating func aCancelledReplacementThatHasFinishedCostsNoReplica() throws {
        try directory.make(.drainHost(2))
        try directory.make(.keepHost(2))
        #expect(replacements == [[0, 2, 4, -1]])
        try directory.make(.drainHost(2))
        try directory.make(.drainHost(4))
        #expect(replacements == [[0, 2, 4, -1], [0, 2, 3]])
        directory.layout.shards[0].members[2].host = 4
        directory.tidy(KeeperChoice())
        #expect(replacements == [[0, 4, 3]])
    }

    @Test mutating func aNewShardIsSpreadOverTheSites() throws {
        for (id, site) in ["a", "b", "c", "c", "c"].enumerated() { directory.layout.members[id].site = site }
        #expect(try directory.make(.addShard()).steps == ["Shard 2 is founded on hosts 0, 1, 4, without ranges."])
        #expect(
            try directory.make(.addShard(on: [0, 2, 3])).steps.last?.contains("no quorum without the site c") == true)
    }

    @Test mutating func aHostThatIsOnlyAWitnessGetsNoVoter() throws {
        var witness = Configuration.Shard.Seat(host: 4, id: 3)
        witness.role = .witness
        directory.layout.shards[1].members.append(witness)
        (directory.layout.shards[1].founded, directory.layout.shards[1].epoch) = (.init(members: 3), 2)
        try directory.make(.drainHost(2))
        #expect(replacements == [[0, 2, 3]])
    }

    @Test mutating func aHostLeavesOnlyAfterAVersionInWhichItIsNoKeeper() throws {
        try directory.make(.removeHost(4))
        #expect(!directory.hasRemoved(host: 4))
        directory.tidy(KeeperChoice())
        #expect(directory.hasRemoved(host: 4))
        #expect(try directory.make(.addHost(at: "10.0.0.5")).id == 5)
    }

    @Test mutating func refusalsSayWhatToDo() throws {
        #expect(refusal(of: .drainHost(0), silent: [3, 4]).contains("no running host is left"))
        #expect(refusal(of: .drainHost(9)).contains("there is no host 9"))
        #expect(refusal(of: .addShard(on: [0, 4]), silent: [4]).contains("host 4 does not answer"))
        #expect(refusal(of: .addShard(on: [0, 0])).contains("twice"))
        #expect(refusal(of: .addShard(id: 7)).contains("has the number 2"))
        #expect(refusal(of: .addHost(at: "10.0.0.300")).contains("an IPv4 address"))
        #expect(refusal(of: .addHost(at: "127.0.0.1")).contains("loopback"))
        try directory.make(.removeShard(0))
        #expect(refusal(of: .removeShard(1)).contains("is the last one"))
    }

    @Test mutating func aHostByNameIsComparedAndServedByItsAddress() throws {
        directory.layout.members[0].adminAddress = "10.0.0.1:7900"
        let planner = ChangePlanner(
            model: 0, silent: [], owned: [:], movesRanges: true, numbers: ["db1": "10.0.0.2", "db9": "10.0.0.9"])
        #expect(try ["db1", "db9"].map { try planner.plan(.addHost(at: $0), in: &directory).id } == [1, 5])
        #expect(directory.layout.member(5)?.adminAddress == "10.0.0.9:7900")
    }

    @Test func hostsAndShardsOnOneMachineGetPortsOfTheirOwn() throws {
        var file = Configuration(hosts: 3, shards: [[0, 1, 2], [0, 1, 2]])
        for id in 0..<3 { file.members[id] = .init(id: id, address: "127.0.0.1", respPort: 6_401 + 2 * UInt16(id)) }
        var directory = Directory(started: file)
        for round in 0..<4 {
            let host = try directory.make(.addHost(at: "127.0.0.1")).id
            directory.enrol(try #require(directory.layout.member(host)), incarnation: 1)
            try directory.make(.addShard(on: [0, host], id: 2 + round))
        }
        #expect(directory.layout.members.allSatisfy { $0.respPort != nil && directory.layout.hasOwnPorts($0) })
    }

    @Test mutating func aLostKeeperIsReplacedWhileAMajorityAnswers() {
        #expect(directory.records.keepers.count == 5)
        directory.tidy(KeeperChoice(silent: [1]))
        #expect(directory.records.keepers.count == 5)
        directory.tidy(KeeperChoice(silent: [1], lost: [1]))
        #expect(directory.records.keepers.map(\.host) == [0, 2, 3])
    }
}

@Suite struct DirectoryFileTests {
    private let file = Configuration(hosts: 3, shards: [[0, 1], [1, 2]])

    @Test func aStaleFileGivesOnlyItsSettings() throws {
        var (directory, stale) = (Directory(started: file), file)
        try directory.make(.addHost(at: "10.0.0.9"))
        try directory.make(.addShard(on: [0, 2]))
        directory.enrol(.init(id: 1, address: "10.0.1.2", respPort: 7_000), incarnation: 1)
        (stale.shards[0].ordering, stale.members[0].respPort, stale.members[2].address) = (.fast, 8_000, "10.0.2.3")
        let present = try directory.applied(to: stale, at: 0)
        #expect(
            present.members.map { "\($0.address):\($0.respPort ?? 0)" } == [
                "10.0.0.1:8000", "10.0.1.2:7000", "10.0.2.3:6379", "10.0.0.9:6379",
            ])
        #expect(present.shards.map(\.ordering) == [.fast, nil, nil])
    }

    @Test func hostsThatAllReturnToTheirFormerAddressesFindEachOther() throws {
        var directory = Directory(started: file)
        for id in 0..<3 { directory.enrol(.init(id: id, address: "10.0.1.\(id + 1)"), incarnation: 1) }
        #expect(try directory.applied(to: file, at: 0).members.map(\.address) == file.members.map(\.address))
    }

    @Test func aHostMayTakeThePlaceThatWasListedForItsReplacement() throws {
        var (directory, edited) = (Directory(started: file), file)
        try directory.make(.addHost(at: "10.0.0.9"))
        directory.layout.shards[1].members[1].host = 3
        edited.members[2].address = "10.0.0.9"
        for host in [0, 2] { #expect(try directory.applied(to: edited, at: host) == edited) }
        directory.enrol(edited.members[2], incarnation: 7)
        #expect(try directory.applied(to: file, at: 0) == edited)
    }

    @Test func aSecondFileCannotAddTheSameShard() throws {
        var directory = Directory(started: file)
        directory.takeAdditions(of: try file.addingShard(on: [0]))
        let other = try file.addingShard(on: [1])
        #expect(directory.contradiction(in: other)?.contains("another shard 2") == true)
        #expect(try directory.applied(to: other, at: 1).shard(2)?.seat(of: 1) == nil)
    }

    @Test func aDamagedCopyCountsAsLostAndAWholeOneComesBack() throws {
        let folder = NSTemporaryDirectory() + "trireme-test-\(UUID().uuidString)"
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let (stored, path) = (DirectoryFile(in: folder, of: file.clusterID), URL(filePath: folder + "/directory"))
        var (copy, directory) = (DirectoryCopy(incarnation: 7), Directory(started: file))
        try directory.make(.addShard(on: [2]))
        copy.learn(directory)
        _ = copy.answer(.accept(after: 1, DirectoryBallot(round: 2, salt: 3), directory))
        #expect(try stored.write(copy) && stored.read() == copy)
        #expect(try DirectoryFile(in: folder, of: .random()).read() == nil)
        let whole = try Data(contentsOf: path)
        for place in stride(from: 0, to: whole.count, by: 97) {
            var damaged = whole
            damaged[place] ^= 1
            try damaged.write(to: path)
            #expect(try stored.read() == nil)
        }
    }

    @Test func theRangesOfRemovedShardsAreWhereTheyWentLast() throws {
        var file = Configuration(hosts: 1, shards: [[0], [0], [0], [0]])
        file.shards.removeFirst(2)
        file.removedShards = try ["0 0-4095 0:4095:1:1 - -", "1 4096-8191 0:4095:3:2,4096:8191:2:1 - -"].map {
            try #require(RemovedShard($0))
        }
        #expect(try file.shardMap.shards.map(\.ranges) == [[4_096...12_287], [0...4_095, 12_288...16_383]])
        #expect(try ClusterFile.parse(ClusterFileText.json(file).text.utf8) == file)
        #expect(try file.addingShard(on: [0]).shards.last?.id == 4)
        file.removedShards.removeLast()
        #expect(throws: TriremeError.self) { try file.validate() }
    }
}
