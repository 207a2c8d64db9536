// What the directory decides about the things that a cluster keeps beside its shards (docs/operating/kept.md).
import Testing
import TriremeShards

@Suite struct KeptStateTests {
    private func directory(sites: String) -> Directory {
        var file = Configuration(hosts: sites.count, shards: [[0, 1, 2]])
        for (host, site) in sites.enumerated() { file.members[host].site = "\(site)" }
        var (directory, registers) = (Directory(started: file), RegisterKeepers())
        registers.beginSweep(to: directory.records.keepers)
        registers.finish(highestToken: 0)
        directory.records.registers = registers
        return directory
    }

    /// Each host votes with the incarnation that the directory has for it.
    private func verdict(_ directory: Directory, silent: Set<Int> = []) -> KeeperVerdict {
        let voters = Set(
            directory.records.hosts.filter { !silent.contains($0.key) }.map {
                Keeper(host: $0, number: $1.incarnation!)
            })
        return KeeperVerdict(directory.records, directoryVoters: voters, registerVoters: voters)
    }

    @Test(arguments: [
        ("aaabc", [0, 3, 4]), ("aabbc", [0, 1, 2, 3, 4]), ("aaabb", [0, 1, 2, 3, 4]), ("aaaaabc", [0, 5, 6]),
    ])
    func noSiteHasTheMajorityWhereThatIsPossible(sites: String, keepers: [Int]) {
        #expect(directory(sites: sites).records.keepers.map(\.host) == keepers)
    }

    @Test func registersLeaveASiteThatHasTheirMajority() {
        var directory = directory(sites: "aaaaa")
        (directory.layout.members[3].site, directory.layout.members[4].site) = ("b", "c")
        directory.tidy(KeeperChoice())
        #expect(directory.records.registers?.next.map(\.host) == [0, 3, 4])
    }

    @Test func noHostMayStopUntilAReplacedOneHasTheRegisters() {
        var directory = directory(sites: "abc")
        let new = Keeper(host: 2, number: 77)
        #expect(verdict(directory).refusalToStop(host: 1) == nil)
        directory.enrol(directory.layout.members[2], incarnation: new.number)
        for _ in 0..<2 {
            #expect(verdict(directory).refusalToStop(host: 1)?.contains("registers have no majority") == true)
            #expect(verdict(directory).refusalToStop(host: 2) == nil)
            let report = verdict(directory).report(at: new)
            #expect(report.obstacle != nil && report.spareForRegisters == 0 && !report.warnings.isEmpty)
            // The second round is during the sweep.
            directory.tidy(KeeperChoice())
        }
        #expect(verdict(directory, silent: [0]).report(at: new).obstacle == nil, "that wait would never end")
        directory.records.registers?.finish(highestToken: 0)
        #expect(verdict(directory).refusalToStop(host: 1) == nil)
        #expect(
            verdict(directory).report(at: new)
                == KeeperReport(spareForDirectory: 1, spareForRegisters: 1, obstacle: nil, warnings: []))
        #expect(verdict(directory).report(at: new, mayVote: false).obstacle != nil)
        #expect(verdict(directory, silent: [0, 1]).report(at: new, mayVote: false).obstacle == nil)
        #expect(verdict(directory, silent: [2]).report(at: new, fullDisks: [2]).warnings[0].contains("make room"))
    }

    @Test func aRestartedKeeperWaitsUntilCallsNeedIt() {
        var (doubt, now) = (RestartDoubt(hasStoredVotes: true), ContinuousClock.now)
        func wait(_ seconds: Int, _ majority: RestartDoubt.Majority) -> Bool {
            doubt.note(majority, at: now)
            now += .seconds(seconds)
            doubt.note(majority, at: now)
            return doubt.mayVote
        }
        #expect([wait(1, .onlyWithThisHost), wait(600, .none), wait(5, .withoutThisHost)] == [false, false, false])
        #expect(!wait(2, .onlyWithThisHost), "it has not copied from the keeper that runs")
        doubt.hasCaughtUp = true
        #expect(wait(0, .onlyWithThisHost) && wait(1, .none) && doubt.isOpen)
        #expect(RestartDoubt(hasStoredVotes: false).mayVote)
    }

    @Test(arguments: [RestartDoubt.Majority.onlyWithThisHost, .withoutThisHost])
    func noTimeoutLetsACopiedFileVote(majority: RestartDoubt.Majority) {
        var (doubt, now) = (RestartDoubt(hasStoredVotes: true, isCopied: true), ContinuousClock.now)
        doubt.note(allKeepersRun: true)
        for seconds in [0, 3_600] { doubt.note(majority, at: now + .seconds(seconds)) }
        #expect(!doubt.mayVote && doubt.isCopied && doubt.answersCopies)
        doubt.close()
        #expect(doubt.mayVote && !doubt.isCopied)
    }

    @Test func theVerdictCoversTheDirectoryAndARecovery() {
        var directory = directory(sites: "abcd")
        directory.records.registers = nil
        #expect(verdict(directory, silent: [0]).refusalToStop(host: 1)?.contains("directory have no majority") == true)
        #expect(verdict(directory, silent: [0]).refusalToStop(host: 3) == nil)
        directory.records.registers = .awaitingRecovery
        #expect(verdict(directory).refusalToStop(host: 3)?.contains("only copy") == true)
        #expect(verdict(Directory(started: Configuration(hosts: 2, shards: [[1]]))).refusalToStop(host: 0) == nil)
    }

    @Test func aHeldVersionIsStoredAndReachesEveryNewShard() throws {
        var directory = directory(sites: "abc")
        directory.layout.members[0].clientAddresses = ["10.1.0.1"]
        for version: UInt16 in [3, 4] { directory.hold(0, at: version) }
        let stored = try Wire<Directory>().decode(Wire().encode(directory))
        #expect(stored == directory && stored.heldVersions == [0: 3])
        #expect(stored.layout.members[0].clientAddresses == ["10.1.0.1"])

        #expect(
            #expect(throws: TriremeError.self) { try directory.make(.addShard()) }?.message.contains("held") == true)
        directory.takeAdditions(of: try directory.layout.addingShard(on: [0, 1, 2]))
        #expect(directory.heldVersions == [0: 3, 1: 3])
        for shard in 0..<2 { directory.hold(shard, at: nil) }
        #expect(try directory != stored && directory.make(.addShard(id: 2)).id == 2)
    }
}
