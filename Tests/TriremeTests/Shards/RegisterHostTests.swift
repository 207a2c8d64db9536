// Real hosts keep registers. Tests/EndToEnd/registers.sh has backups and the example.
import Foundation
import Testing
import TriremeShards

extension ShardHostTests {
    @Suite struct Registers {
        private let long = Duration.seconds(60)

        @Test func hostsAndRemoteClientsShareRegisters() async throws {
            let cluster = try Hosts(3, shards: [[0], [1], [2]])
            let hosts = try await cluster.startAll()
            let remote = try await RemoteRegisters(
                RemoteSettings(addresses: cluster.configuration.guideAddresses.reversed()))
            let first = try #require(
                try await remote.compareAndSet("caf\u{E9}", token: nil, to: [1], timeout: long).register)
            #expect(try await hosts[0].registers.read("cafe\u{301}") == first)
            let lost = try await hosts[1].registers.compareAndSet("caf\u{E9}", token: nil, to: [2])
            #expect(!lost.isApplied && lost.register == first)
            try await withThrowingDiscardingTaskGroup { group in
                for number in 0..<60 {
                    group.addTask {
                        try await hosts[number % 3].registers.update("n", timeout: long) {
                            .set(($0?.value ?? []) + [1])
                        }
                    }
                }
            }
            hosts[2].stop()
            #expect(try await remote.read("n", timeout: long)?.value.count == 60)
            #expect(try await remote.compareAndSet("caf\u{E9}", token: first.token, to: nil).isApplied)
            #expect(try await remote.read("caf\u{E9}") == nil)

            let tooLong = [UInt8](repeating: 0, count: Register.maximumValueBytes + 1)
            #expect(
                await thrown { try await remote.compareAndSet("n", token: nil, to: tooLong) }?.code == .invalidArgument)
            #expect(
                await thrown { try await hosts[0].registers.update("n") { _ in .set(tooLong) } }?.code
                    == .invalidArgument)
            #expect(await thrown { try await remote.read("") }?.code == .invalidArgument)
            #expect(await thrown { try await hosts[2].registers.read("n") }?.code == .stopped)
            let port = RemoteSettings(addresses: hosts[0].map.shards[0].addresses)
            #expect(await thrown { try await RemoteRegisters(port) }?.message.contains("clientPort") == true)
            hosts[1].stop()
            #expect(
                await thrown { try await hosts[0].registers.read("n", timeout: .milliseconds(200)) }?.code
                    == .unavailable)
            let waiting = Task { try await hosts[0].registers.read("n", timeout: .seconds(600)) }
            waiting.cancel()
            #expect(await thrown { try await waiting.value } != nil)
        }

        @Test func aRecoveryFindsTheVotesOfAHostThatHasLostItsDirectory() async throws {
            let cluster = try Hosts(2, shards: [[0], [1]])
            var hosts = try await cluster.startAll()
            _ = try await hosts[1].registers.compareAndSet("a", token: nil, to: [1], timeout: long)
            hosts[0].stop()
            try FileManager.default.removeItem(atPath: "\(cluster.directory)/0/directory")
            hosts[0] = try await cluster.start(0)
            try await eventually { hosts.allSatisfy { $0.clusterStatus?.hosts.allSatisfy(\.isAlive) == true } }
            try await hosts[1].recoverDirectory()
            #expect(try await hosts[1].registers.read("a", timeout: long)?.value == [1])
        }

        @Test func registersSurviveTheLossOfEveryDirectory() async throws {
            let cluster = try Hosts(3, shards: [[0], [1], [2]])
            var hosts = try await cluster.startAll()
            let doomed = try await hosts[0].registers.compareAndSet("x", token: nil, to: [1], timeout: long).register
            hosts[2].stop()
            _ = try await hosts[0].registers.compareAndSet("x", token: doomed?.token, to: nil, timeout: long)
            _ = try await hosts[0].registers.compareAndSet("y", token: nil, to: [2], timeout: long)
            for host in 0..<3 {
                hosts[host].stop()
                try FileManager.default.removeItem(atPath: "\(cluster.directory)/\(host)/directory")
            }
            for host in 0..<3 { hosts[host] = try await cluster.start(host) }
            try await eventually { [host = hosts[2]] in
                do throws(TriremeError) { _ = try await host.registers.read("y", timeout: .milliseconds(200)) } catch {
                    return error.message.contains("start every host that is left, and run trireme host recover")
                }
                return false
            }
            try await hosts[2].recoverDirectory()
            #expect(try await hosts[2].registers.read("y", timeout: long)?.value == [2])
            #expect(try await hosts[2].registers.read("x", timeout: long) == nil)
        }

        /// The directory of host 2 wins, and host 1 has the higher epoch.
        @Test func afterTwoRecoveriesNoSideAnswersUntilTheNextOne() async throws {
            let cluster = try Hosts(3, shards: [[0], [1], [2]])
            var hosts = try await cluster.startAll()
            for host in hosts { _ = try await host.registers.read("a", timeout: long) }
            for host in hosts { host.stop() }
            for host in [2, 1] {
                hosts[host] = try await cluster.start(host)
                try await hosts[host].recoverDirectory()
                _ = try await hosts[host].registers.compareAndSet("a", token: nil, to: [UInt8(host)], timeout: long)
                guard host == 2 else { break }
                hosts[host].stop()
                // Epochs run about a second ahead of the clock.
                try await Task.sleep(for: .seconds(1.2))
            }
            hosts[2] = try await cluster.start(2)
            try await eventually { [host = hosts[2]] in
                await thrown { try await host.registers.read("a", timeout: .milliseconds(200)) }?.message.contains(
                    "start every host") == true
            }
            try await hosts[2].recoverDirectory()
            for host in hosts[1...] { try await eventually { (try? await host.registers.read("a"))?.value == [1] } }
        }

        @Test func registersOutliveAllTheirKeepers() async throws {
            let cluster = try Hosts(3, shards: [[0], [1], [2]])
            var hosts = try await cluster.startAll()
            let first = try await hosts[0].registers.compareAndSet("a", token: nil, to: [1], timeout: long).register
            func keepers(at host: Int) throws -> RegisterKeepers? {
                try DirectoryFile(in: "\(cluster.directory)/\(host)", of: cluster.configuration.clusterID).read()?
                    .directory?.records.registers
            }
            for host in [1, 2] {
                try await eventually { try keepers(at: host)?.next == [] }
                let former = try #require(try keepers(at: host)).present
                hosts[host].stop()
                try FileManager.default.removeItem(atPath: "\(cluster.directory)/\(host)/registers")
                hosts[host] = try await cluster.start(host)
                try await eventually { try keepers(at: host).map { $0.present != former && $0.next == [] } == true }
            }
            hosts[0].stop()
            #expect(try await hosts[1].registers.read("a", timeout: long) == first)
            hosts[1].stop()
            hosts[2] = try await cluster.start(2)
            try await hosts[2].recoverDirectory()
            let recovered = try #require(try await hosts[2].registers.read("a", timeout: long))
            #expect(recovered.value == [1] && recovered.token > (first?.token ?? .max) + 1_000)
        }
    }
}
