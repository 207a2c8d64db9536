// The file of a keeper of registers, and which hosts the directory makes their keepers.
import Foundation
import Testing
import TriremeShards

@Suite struct RegisterKeeperTests {
    @Test func aTornWriteIsDroppedAndAnyDamageIsALoss() throws {
        let (folder, cluster) = (
            NSTemporaryDirectory() + "trireme-test-\(UUID().uuidString)", ClusterID(high: 1, low: 2)
        )
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let (file, url, me) = (
            RegisterFile(in: folder, of: cluster), URL(fileURLWithPath: folder + "/registers"),
            Keeper(host: 0, number: 7)
        )
        var (keeper, contents, versions) = (RegisterKeeper(me), RegisterContents(), [Data]())
        for number: UInt8 in 1...3 {
            contents.values[[number]] = [number]
            keeper.install(contents, epoch: 0)
            #expect(file.store(&keeper, incarnation: 7))
            versions.append(try Data(contentsOf: url))
        }
        func count(in bytes: Data, of cluster: ClusterID = cluster) throws -> Int? {
            try bytes.write(to: url)
            return try RegisterFile(in: folder, of: cluster).read().flatMap {
                $0.incarnation == 7 ? RegisterKeeper(me, records: $0.records).contents.values.count : nil
            }
        }
        let (before, whole) = (versions[1], versions[2])
        #expect(try count(in: whole) == 3 && count(in: whole, of: ClusterID(high: 1, low: 3)) == nil)
        for length in stride(from: before.count, to: whole.count, by: 7) {
            #expect(try count(in: before + whole[before.count..<length]) == 2)
        }
        try whole.dropLast(10).write(to: url)
        #expect(try file.read().map { RegisterKeeper(me, records: $0.records).contents.values.count } == 2)
        for place in stride(from: 0, to: whole.count, by: 5) {
            var damaged = whole
            damaged[place] ^= 4
            #expect(try count(in: damaged) == nil && count(in: whole[..<place]) == nil)
        }
    }

    @Test func aStaleDirectoryTakesNoVoteAway() {
        var (keeper, keepers, contents) = (
            RegisterKeeper(Keeper(host: 0, number: 7)), RegisterKeepers(), RegisterContents()
        )
        keepers.beginSweep(to: [Keeper(host: 0, number: 7)])
        keepers.finish(highestToken: 0)
        let stale = keepers
        keepers.beginGathering(at: Keeper(host: 0, number: 7), above: 5)
        contents.values[[1]] = [2]
        keeper.adopt(keepers)
        keeper.install(contents, epoch: keepers.epoch)
        keeper.adopt(stale)
        #expect(keeper.contents == contents)
    }

    /// The recovery goes on from a directory that has missed a sweep, at a host with the vote on a register that was deleted since.
    @Test func aRecoveryRevivesNothingThatASweepHasDropped() {
        let names = (0..<2).map { Keeper(host: $0, number: 7) }
        var (all, stale, contents) = (names.map { RegisterKeeper($0) }, RegisterKeepers(), RegisterContents())
        contents.values[[1]] = [2]
        stale.beginGathering(at: names[0], above: 0)
        all[0].adopt(stale)
        all[0].install(contents, epoch: stale.epoch)
        stale.finish(highestToken: 0)
        var swept = stale
        swept.beginSweep(to: [names[1]])
        swept.finish(highestToken: 9)
        all[1].adopt(swept)

        var (requests, found) = ([(RegisterRequest, [Int])](), RegisterContents?.none)
        let calls = KeeperCalls(host: 0, seed: 1, now: { 0 }, send: { requests.append(($0, $1)) })
        stale.beginGathering(at: names[0], above: 0)
        calls.learn(stale)
        RegisterScan(RegisterProposer(calls) { 0 }) { found = try? $0.get() }.gather(from: [0, 1])
        while let (request, hosts) = requests.popLast() { calls.receive(all[hosts[0]].reply(to: request, now: 0)) }
        #expect(found?.values == [:] && found?.highestToken == 9)
    }

    /// Keepers 0 and 1 are old copies. So only the last keeper to answer has the value that a majority has accepted.
    @Test(arguments: [true, false]) func copiesFindTheNewestVoteOnlyByAskingAll(needsAll: Bool) {
        let names = (0..<5).map { Keeper(host: $0, number: 7) }
        var (all, keepers) = (names.map { RegisterKeeper($0) }, RegisterKeepers())
        keepers.beginSweep(to: names)
        keepers.finish(highestToken: 0)
        for host in all.indices { all[host].adopt(keepers) }
        func run(at answering: [Int], needsAll: Bool, _ begin: (RegisterProposer) -> Void) {
            var requests: [(RegisterRequest, [Int])] = []
            let calls = KeeperCalls(host: 0, seed: 1, now: { 0 }, send: { requests.append(($0, $1)) })
            let proposer = RegisterProposer(calls) { 1 }
            calls.learn(keepers)
            calls.needsAll = needsAll
            begin(proposer)
            while let (request, hosts) = requests.popLast() {
                for host in answering where hosts.contains(host) { calls.receive(all[host].reply(to: request, now: 0)) }
            }
            extendLifetime(proposer)
        }
        let copies = (all[0], all[1])
        run(at: [0, 1, 4], needsAll: false) { $0.change([1], timeout: 1_000_000, edit: { _ in .set([2]) }) { _ in } }
        (all[0], all[1]) = copies
        run(at: Array(0..<5), needsAll: needsAll) { RegisterScan($0) { _ in }.spread() }
        #expect(all.allSatisfy { $0.contents.values[[1]] == [2] } == needsAll)
    }

    @Test func aGathererThatWasOvertakenInstallsNothing() {
        let names = (0..<2).map { Keeper(host: $0, number: 7) }
        var (keeper, own, other) = (RegisterKeeper(names[0]), RegisterKeepers(), RegisterKeepers())
        own.beginGathering(at: names[0], above: 5)
        other.beginGathering(at: names[1], above: 5)
        for keepers in [own, other] { keeper.adopt(keepers) }
        let isInstalled = keeper.install(RegisterContents(), epoch: own.epoch)
        #expect(!isInstalled && keeper.isEmpty)
    }

    /// That release began with low epochs again after a lost directory.
    @Test func theRecordsOfRelease070AreRead() throws {
        typealias Stored = (
            lineage: UInt64, epoch: UInt64, [Keeper], [Keeper], oldestEpoch: UInt64, absentToken: UInt64
        )
        let me = Keeper(host: 0, number: 7)
        func gathering(lineage: UInt64, epoch: UInt64, of name: UInt8) throws -> [RegisterKeeper.Record] {
            var (keeper, contents) = (RegisterKeeper(me), RegisterContents())
            contents.values[[name]] = [1]
            for stored: Stored in [(lineage, epoch, [], [me], 0, 0), (lineage, epoch + 1, [me], [], epoch, 0)] {
                keeper.adopt(try Wire<RegisterKeepers>().decode(Wire<Stored>().encode(stored)))
                keeper.install(contents, epoch: epoch)
            }
            return keeper.takeRecords()
        }
        let records = try gathering(lineage: 11, epoch: 49, of: 1) + gathering(lineage: 12, epoch: 3, of: 2)
        #expect(RegisterKeeper(me, records: records).contents.values == [[2]: [1]])
    }

    private func directory(hosts: Int) -> Directory {
        var directory = Directory(started: Configuration(hosts: hosts, shards: [[0, 1, 2]]))
        var registers = RegisterKeepers()
        registers.beginSweep(to: directory.records.keepers)
        registers.finish(highestToken: 0)
        (directory.records.registers, directory.records.version) = (registers, 2)
        return directory
    }

    @Test func noHostLeavesBeforeTheRegistersAreRecovered() {
        var directory = directory(hosts: 4)
        directory.records.registers = .awaitingRecovery
        directory.records.hosts[3]?.stage = .leaving
        for _ in 0..<2 { directory.tidy(KeeperChoice()) }
        #expect(directory.records.hosts[3] != nil)
    }

    @Test func registersMoveAfterADeathOnlyWhereThatGainsSomething() {
        for (hosts, lost, next) in [(5, Set([4]), [Int]()), (5, [3, 4], [0, 1, 2]), (6, [4], [0, 1, 2, 3, 5])] {
            var directory = directory(hosts: hosts)
            directory.tidy(KeeperChoice(silent: lost, lost: lost))
            #expect(directory.records.registers?.next.map(\.host) == next)
        }
    }

    @Test func aHostLeavesOnlyAfterItsRegisters() throws {
        var directory = directory(hosts: 5)
        try directory.make(.removeHost(4))
        for _ in 0..<3 { directory.tidy(KeeperChoice()) }
        #expect(!directory.hasRemoved(host: 4))
        directory.records.registers?.finish(highestToken: 0)
        directory.tidy(KeeperChoice())
        #expect(directory.hasRemoved(host: 4))
    }
}
