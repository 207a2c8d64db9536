// Real hosts change their own hosts and shards.
import Foundation
import Synchronization
import Testing
import TriremeShards

extension Hosts {
    /// Starts all hosts, and waits until each is in their directory.
    func found<Service: ShardedService & Sendable>(_ service: Service) async throws -> [ServiceHost<
        Service
    >] {
        var hosts: [ServiceHost<Service>] = []
        for id in configuration.members.indices { hosts.append(try await start(id, format: true, service: service)) }
        try await settle()
        return hosts
    }
    fileprivate func settle() async throws {
        let hosts = Array(running.values)
        try await eventually {
            hosts.allSatisfy { $0.clusterStatus?.hosts.allSatisfy { $0.hasStarted && $0.isAlive } == true }
        }
    }
    func hasData(of shard: Int, at host: Int) -> Bool {
        FileManager.default.fileExists(atPath: "\(directory)/\(host)/shard-\(shard)")
    }
}

extension ShardHostTests {
    @Suite struct Changes {
        private typealias Bank = TransactionExamples.Bank
        private let long = Duration.seconds(60)

        private func account(in shard: Int, of host: ShardHost) -> Int {
            (0...).first { host.map.shard(of: ShardKey($0)) == shard } ?? 0
        }

        @Test func clientsOfEveryAgeFindTheKeysOfRemovedShards() async throws {
            let cluster = try Hosts(3, shards: [[0], [1]])
            let hosts = try await cluster.found(Bank())
            let settings = RemoteSettings(addresses: cluster.configuration.guideAddresses)
            // One knows only the port of a shard that goes.
            let doomed = RemoteSettings(addresses: hosts[0].raw.map.shards[0].addresses)
            let (unused, connected) = (
                try await RemoteShardedService<Bank>(doomed), try await RemoteShardedService<Bank>(settings)
            )
            for account in 0..<20 { try await connected.submit(.init(account: account, amount: 5), timeout: long) }
            // Shard 1 then names shard 2 for these ranges, and never learns where they go from there.
            #expect(try await DirectoryExamples.grow(hosts[2]) == 2)
            for shard in [2, 0] { try await hosts[2].raw.change(.removeShard(shard)) }
            try await eventually { !cluster.hasData(of: 0, at: 0) && !cluster.hasData(of: 2, at: 2) }
            let restarted = try await cluster.start(0, service: Bank())
            for client in [unused, connected, try await RemoteShardedService<Bank>(settings)] {
                _ = try await client.transact((0..<20).map { .init(account: $0, amount: 1) }, timeout: long)
                for account in 0..<20 { try await client.submit(.init(account: account, amount: 1), timeout: long) }
            }
            for account in 0..<20 { #expect(try await restarted.query(account, timeout: long) == 11) }
            #expect(
                await thrown { try await restarted.raw.change(.removeShard(1)) }?.message.contains("last one") == true)
        }

        @Test func anAddedShardGetsTheHoldsThatAllOthersHave() async throws {
            let cluster = try Hosts(3, shards: [[0], [1]])
            let hosts = try await cluster.found(Bank())
            let hold = try RemoteHold(
                "audit", atMostBytes: 1 << 20, RemoteSettings(addresses: cluster.configuration.guideAddresses))
            try await hold.keep(after: nil)
            _ = try await hosts[1].raw.replicas[1]?.hold("own", after: nil, atMostBytes: 1 << 20)
            #expect(try await DirectoryExamples.grow(hosts[2]) == 2)
            let added = try #require(hosts[2].raw.replicas[2])
            #expect(try await added.holds().map { "\($0.name) \($0.boundBytes >> 20)" } == ["audit 1"])
            let position = try #require(added.feedBounds()).newest
            try await hold.keep(after: position)
            #expect(try await added.holds().map(\.position) == [position])
            #expect(try await hosts[0].raw.replicas[0]?.holds().map(\.name) == ["audit"])
        }

        @Test func aHoldKeepsAShardAndAFeedNeverSkipsItsEvents() async throws {
            let cluster = try Hosts(1, shards: [[0], [0]])
            let host = try await cluster.found(Vault())[0]
            try await eventually { host.raw.replicas.values.allSatisfy { $0.status.stateMachineVersion == 3 } }
            let account = account(in: 1, of: host.raw)
            var feed = host.events(after: nil).makeAsyncIterator()
            let hold = try await #require(host.raw.replicas[1]).hold("audit", after: nil, atMostBytes: 1 << 20)
            _ = try await host.transact([.init(account: account, action: .add(1))], timeout: long)
            #expect(try await feed.next()?.shard == 1)

            let (notes, sink) = AsyncStream<String>.makeStream()
            let first = Task { try await host.raw.change(.removeShard(1)) { sink.yield($0) } }
            #expect(await notes.contains { $0.contains("the hold \"audit\"") })
            #expect(
                await thrown { try await host.move(ranges: [1], to: 1) }?.message.contains("is being removed") == true)
            try await host.raw.change(.keepShard(1))
            #expect(await thrown { try await first.value }?.code == .conflict)
            #expect(try await host.move(ranges: [1], to: 1).movedRanges == 1)

            try await hold.release()
            try await host.raw.change(.removeShard(1))
            _ = try await host.transact([.init(account: account, action: .add(1))], timeout: long)
            #expect(try await feed.next()?.shard == 0)
            var (late, lenient) = (
                host.events(after: nil).makeAsyncIterator(),
                host.events(after: nil).fromOldestKept().makeAsyncIterator()
            )
            #expect(await thrown { try await late.next() }?.code == .trimmed)
            #expect(try await lenient.next()?.shard == 0)
            // No replica has kept its commands.
            var commands = host.commands(after: nil).makeAsyncIterator()
            #expect(await thrown { try await commands.next() }?.message.contains("shard 1 was removed") == true)
        }

        /// The first replica that executes a command comes to another state than all later ones.
        struct FirstComer: ShardedService {
            static let lastCommand = Atomic(0)
            var wasFirst = false
            static func key(of command: Int) -> ShardKey { ShardKey(command) }
            static func key(ofQuery query: Int) -> ShardKey { ShardKey(query) }
            mutating func execute(_ command: Int, in context: inout Context) -> Bool {
                wasFirst = Self.lastCommand.exchange(command, ordering: .relaxed) != command
                return wasFirst
            }
            func answer(_ query: Int) -> Bool { wasFirst }
        }

        /// Adds a host, and drains another one until it gives this reason for waiting.
        private func stalledDrain(of id: Int, in cluster: Hosts, reason: String) async throws -> (
            drain: Task<Void, any Error>, new: ServiceHost<FirstComer>
        ) {
            let (host, new) = (try #require(cluster.running[id]), cluster.running.count)
            #expect(try await host.change(.addHost(at: "127.0.0.1")) == new)
            let added = try await ServiceHost(
                host.configurationInForce, id: new, dataDirectory: "\(cluster.directory)/\(new)", joins: true
            ) { _ in FirstComer() }
            cluster.running[new] = added.raw
            try await cluster.settle()
            let (notes, sink) = AsyncStream<String>.makeStream()
            let drain = Task {
                defer { sink.finish() }
                _ = try await host.change(.drainHost(id)) { sink.yield($0) }
            }
            try #require(await notes.contains { $0.contains(reason) })
            #expect(cluster.hasData(of: 0, at: id))
            return (drain, added)
        }

        @Test(.timeLimit(.minutes(2))) func aReplicaWithAnotherStateDoesNotTakeOver() async throws {
            let cluster = try Hosts(1, shards: [[0]], durability: .disk)
            // Otherwise the new replica may repair itself, and rightly take over.
            cluster.configuration.onDivergence = .alarm
            let host = try await cluster.found(FirstComer())[0]
            #expect(try await host.submit(1, timeout: long))
            let (drain, new) = try await stalledDrain(of: 0, in: cluster, reason: "has a state that differs")
            try await #require(new.raw.replicas[0]).resync(from: 0)
            try await drain.value
            #expect(try await new.query(1, timeout: long))
        }

        @Test(.timeLimit(.minutes(2))) func anOutvotedSequencerRemovesNoRightReplica() async throws {
            let cluster = try Hosts(3, shards: [[0, 1, 2]], durability: .disk)
            // A right sequencer would finish the drain, so a pause must not bring one.
            cluster.configuration.timeouts.suspicionMinMilliseconds = 2_000
            cluster.configuration.onDivergence = .alarm
            let hosts = try await cluster.found(FirstComer())
            try await hosts[0].submit(2, timeout: long)
            let replicas = hosts.compactMap { $0.raw.replicas[0] }
            try await eventually { replicas.contains { $0.status.divergence != nil } }
            let wrong = try #require(replicas.firstIndex { $0.status.divergence != nil })
            try await eventually {
                for replica in replicas where replica !== replicas[wrong] { replica.handOver(to: wrong) }
                return replicas[wrong].status.sequencer == wrong
            }
            let (drain, new) = try await stalledDrain(of: (wrong + 1) % 3, in: cluster, reason: "outvoted one")
            try await replicas[wrong].resync()
            try await drain.value
            #expect(try await !new.query(2, timeout: long))
        }

        @Test func aNewHostWithoutAClientPortTakesOverFromTheFounder() async throws {
            let cluster = try Hosts(2, shards: [[0], [1]], durability: .disk)
            for id in 0..<2 { cluster.configuration.members[id].clientPort = nil }
            let hosts = try await cluster.found(Bank())
            let accounts = (0..<2).map { account(in: $0, of: hosts[0].raw) }
            _ = try await hosts[1].transact(accounts.map { .init(account: $0, amount: 7) }, timeout: long)
            #expect(try await hosts[0].raw.change(.addHost(at: "127.0.0.1")) == 2)
            let new = try await ServiceHost(
                hosts[0].raw.configurationInForce, id: 2, dataDirectory: cluster.directory + "/2", joins: true
            ) { _ in Bank() }
            cluster.running[2] = new.raw
            try await cluster.settle()
            #expect(
                try await new.raw.plan(.removeHost(0)).steps[0]
                    == "Shard 0 gets a replica on host 2, and then deletes the one on host 0.")
            #expect(new.raw.clusterStatus?.changes == [])
            try await DirectoryExamples.shrink(new)
            try await eventually { !cluster.hasData(of: 0, at: 0) && hosts[0].raw.clusterStatus?.hosts.count == 2 }
            #expect(
                await thrown { try await cluster.start(0, service: Bank()) }?.message.contains("was removed") == true)
            // Its link still leads to the founder.
            #expect(try await hosts[1].query(accounts[0], timeout: long) == 7)
            #expect(try await cluster.start(1, service: Bank()).query(accounts[0], timeout: long) == 7)
        }

        @Test func aDrainOfADeadSuccessorIsCancelledAndDoneAgain() async throws {
            let cluster = try Hosts(3, shards: [[0]], durability: .disk)
            let hosts = try await cluster.found(Bank())
            try await eventually { hosts[0].raw.clusterStatus?.hosts.allSatisfy(\.isKeeper) == true }
            try await hosts[0].submit(.init(account: 1, amount: 7), timeout: long)
            let drain = Task { try await hosts[0].raw.change(.drainHost(0)) }
            try await eventually { hosts[0].raw.clusterStatus?.changes == ["shard 0 is leaving host 0 for host 1"] }
            hosts[1].stop()
            try await eventually { hosts[2].raw.clusterStatus?.hosts[1].shards == [0] }
            try await hosts[2].raw.change(.keepHost(0))
            #expect(await thrown { try await drain.value }?.code == .conflict)
            try await eventually {
                hosts[2].raw.clusterStatus.map { $0.changes.isEmpty && $0.hosts[1].shards.isEmpty } == true
            }
            try await hosts[2].raw.change(.drainHost(0))
            #expect(try await hosts[2].replicas[0]?.query(1, timeout: long) == 7)
        }

        @Test func aHostThatHasLostEverythingJoinsTheShardsThatItsFileLacks() async throws {
            let cluster = try Hosts(3, shards: [[0, 1]], durability: .disk)
            let hosts = try await cluster.found(Bank())
            try await hosts[0].raw.change(.addShard(on: [0, 1, 2]))
            hosts[2].stop()
            try FileManager.default.removeItem(atPath: cluster.directory + "/2")
            let host = try await ServiceHost(
                cluster.configuration, id: 2, dataDirectory: cluster.directory + "/2", joins: true
            ) { _ in Bank() }
            cluster.running[2] = host.raw
            try await eventually { host.raw.replicas[1]?.status.members.allSatisfy(\.isVoting) == true }
        }

        @Test func aLinkEndsWithTheSecretThatItHasUsed() async throws {
            let cluster = try Hosts(2, shards: [[0], [1]])
            func write(_ secrets: [Int], at host: Int) {
                let text = secrets.map { "\($0) aes-256-gcm \(String(repeating: "\($0)", count: 64))\n" }.joined()
                cluster.configuration.keyFile = "\(cluster.directory)/key-\(host)"
                #expect(
                    FileManager.default.createFile(
                        atPath: cluster.configuration.keyFile ?? "", contents: Data(text.utf8),
                        attributes: [.posixPermissions: 0o600]))
            }
            for id in 0..<2 { cluster.configuration.members[id].clientPort = nil }
            var hosts: [ShardHost] = []
            for id in 0..<2 {
                write(id == 0 ? [1, 2] : [1], at: id)
                hosts.append(try await cluster.start(id, format: true))
            }
            let key = ShardKey(account(in: 0, of: hosts[0]))
            _ = try await hosts[1].submit([1], key: key, timeout: long)
            write([2], at: 0)
            try hosts[0].replicas[0]?.reloadKeys()
            try await eventually { await thrown { try await hosts[1].read([], key: key, timeout: .seconds(1)) } != nil }
            write([2], at: 1)
            try hosts[1].replicas[1]?.reloadKeys()
            try await eventually { await thrown { try await hosts[1].read([], key: key, timeout: .seconds(1)) } == nil }
        }

        @Test func onlyChangesWaitForTheDirectorysQuorum() async throws {
            let cluster = try Hosts(3, shards: [[0], [0]])
            let hosts = try await cluster.found(Bank())
            try await eventually { hosts[0].raw.clusterStatus?.hosts.allSatisfy(\.isKeeper) == true }
            #expect(await thrown { try await hosts[0].raw.recoverDirectory() }?.code == .invalidArgument)
            for host in hosts.dropFirst() { host.stop() }
            #expect(await thrown { try await hosts[0].raw.change(.addShard(on: [0])) }?.code == .unavailable)
            _ = try await hosts[0].transact((0..<9).map { .init(account: $0, amount: 1) }, timeout: long)
            #expect(try await hosts[0].move(ranges: [5], to: 1).movedRanges == 1)
            try await hosts[0].raw.recoverDirectory()
            #expect(try await hosts[0].raw.change(.addShard(on: [0])) == 2)
            for id in 1...2 { try await hosts[0].raw.change(.removeHost(id)) }
            #expect(hosts[0].raw.configurationInForce.members.count == 1)
        }

        @Test func hostsWhoseFilesDisagreeFoundNoDirectory() async throws {
            let cluster = try Hosts(2, shards: [[0], [1]])
            let first = try await cluster.start(0, format: true)
            #expect(
                await thrown { try await first.plan(.drainHost(0)) }?.message.contains("no answer comes from host 1")
                    == true)
            cluster.configuration = try cluster.configuration.addingShard(on: [1])
            try await cluster.start(1, format: true)
            #expect(
                await thrown { try await first.plan(.drainHost(0)) }?.message.contains(
                    "only that of host 1 has shard 2") == true)
            #expect(first.clusterStatus == nil)
            try await first.reload(cluster.configuration)
            try await cluster.settle()
        }

        @Test func anotherHostFinishesTheMoveOfOneThatHasDied() async throws {
            let cluster = try Hosts(3, shards: [[0], [1]])
            let hosts = try await cluster.found(Bank())
            try await eventually { hosts[2].raw.clusterStatus?.hosts.allSatisfy(\.isKeeper) == true }
            _ = try? await hosts[2].move(ranges: 0..<2_000, to: 1) { if $0.movedRanges > 0 { hosts[2].stop() } }
            try await eventually { try await hosts[0].presentMap().shards[0].ranges == [2_000...8_191] }
            try await eventually { hosts[0].raw.clusterStatus?.changes == [] }
        }
    }
}
