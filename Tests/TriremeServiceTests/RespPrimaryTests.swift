// Which node a host names as a shard's primary. The host is not a member of that shard, so it knows only what its probes find.
import Logging
import Testing
import Trireme
import TriremeRESP

struct RespPrimaryTests {
    @Test func aNodeThatHasJustEndedIsNotNamed() throws {
        let cluster = try HandCluster()
        #expect(try cluster.client.ask("CLUSTER SLOTS\r\n").contains("192.0.2.12\r\n:7001"))
        cluster.answers[2] = .refusal
        cluster.wait(milliseconds: 1)
        #expect(try cluster.hostsOfShardOne() == [3, 1])
        cluster.answers[3] = .timeout
        #expect(try cluster.ask("GET foo") == "-MOVED 12182 192.0.2.11:7001\r\n")
        cluster.answers = [:]
        cluster.wait(milliseconds: 1_000)
        #expect(try cluster.hostsOfShardOne() == [2, 3, 1])
    }

    @Test func aReadyNodeComesFirstAndThenOneOfTheOwnSite() throws {
        let cluster = try HandCluster { for id in 0..<4 { $0.members[id].site = id < 2 ? "eu" : "us" } }
        #expect(try cluster.hostsOfShardOne() == [1, 3, 2])
        cluster.answers[1] = .state(RespNodeState(isReady: false))
        #expect(try cluster.hostsOfShardOne() == [3, 1, 2])
        (cluster.answers[2], cluster.answers[3]) = (.refusal, .refusal)
        #expect(try cluster.hostsOfShardOne() == [1])
        #expect(try cluster.ask("CLUSTER INFO").contains("cluster_state:fail\r\n"))
        // The slots of a shard that is down stay covered.
        cluster.answers[1] = .refusal
        #expect(try cluster.hostsOfShardOne() == [1])
    }

    @Test func aHostThatIsSwitchedOffDelaysOnlyTheFirstQuestion() throws {
        let cluster = try HandCluster()
        cluster.answers[2] = .timeout
        #expect(try cluster.hostsOfShardOne() == [3, 1])
        cluster.wait(milliseconds: 1_000)
        #expect(try cluster.client.ask("CLUSTER SLOTS\r\n") == "")
        cluster.wait(milliseconds: 110)
        #expect(try cluster.client.received().hasPrefix("*2\r\n"))
        cluster.wait(milliseconds: 1_000)
    }

    @Test func probesAreBounded() throws {
        let cluster = try HandCluster()
        cluster.wait(milliseconds: 60_000)
        #expect(try cluster.ask("SET bar 1") == "+OK\r\n" && cluster.probes == 0)
        let redirections = try cluster.ask(Array(repeating: "GET foo", count: 500).joined(separator: "\r\n"))
        #expect(redirections.ranges(of: "MOVED").count == 500 && cluster.probes == 3)
        let clients = try (0..<100).map { try cluster.harness.connect(id: 10 + $0) }
        for client in clients { try client.send("CLUSTER SLOTS\r\n") }
        cluster.wait(milliseconds: 100)
        #expect(try clients.allSatisfy { try $0.received().hasPrefix("*2\r\n") })
        // All of shard 0 for the first time, and the primary of shard 1.
        #expect(cluster.probes == 7)
    }

    @Test func changesOfMembersAreFollowed() throws {
        let cluster = try HandCluster { $0.members.append(.init(id: 4, address: "192.0.2.14", respPort: 7_000)) }
        func tell(_ host: Int, epoch: Int, _ hosts: [Int]) {
            cluster.answers[host] = .state(RespNodeState(isReady: true, epoch: epoch, hosts: hosts))
            cluster.wait(milliseconds: 1_000)
        }
        // Host 9 is not in this host's file, and host 1 has not learnt the change yet.
        tell(3, epoch: 2, [1, 3, 4, 9])
        tell(1, epoch: 1, [1, 2, 3])
        #expect(try cluster.hostsOfShardOne() == [3, 4, 1])
        // Where none of them answers, the file counts again.
        for host in [1, 3, 4] { cluster.answers[host] = .refusal }
        #expect(try cluster.hostsOfShardOne() == [2])
    }

    @Test func aShardWithoutPortsIsDown() throws {
        let cluster = try HandCluster { for id in 1..<4 { $0.members[id].respPort = nil } }
        #expect(try cluster.ask("GET foo").hasPrefix("-CLUSTERDOWN no member of shard 1 has a respPort"))
        #expect(try cluster.ask("CLUSTER SLOTS").hasPrefix("*1\r\n"))
    }

    @Test(.timeLimit(.minutes(5))) func realNodesAreProbed() async throws {
        var logger = Logger(label: "resp")
        logger.logLevel = .critical
        var file = Configuration(
            clusterID: .random(), members: (0..<3).map { .init(id: $0, address: "127.0.0.1") }, interface: "lo")
        file.shards = [
            .init(id: 0, hosts: [0], ranges: [0...8_191]), .init(id: 1, hosts: [1, 2], ranges: [8_192...16_383]),
        ]
        var (hosts, servers) = ([RespClusterHost](), [RespServer]())
        // Host 0 starts last, with the ports that the others have got. Host 2 would be the primary.
        for (id, shard) in [(2, 1), (1, 1), (0, 0)] {
            hosts.append(try RespClusterHost(file, host: id, gossip: RespGossip(isInUse: { false }) { $3(nil) }))
            var settings = RespConfiguration()
            settings.keepsTime = false
            settings.node = hosts.last?.node(of: shard) { RespNodeState(isReady: id != 2) }
            let server = try await RespServer(
                host: "127.0.0.1", port: 0, provider: HandSink(), configuration: settings, logger: logger)
            servers.append(server)
            file.members[id].respPort = UInt16(server.port - shard)
        }
        func names(_ server: RespServer) async throws -> Bool {
            for _ in 0..<100 {
                let socket = try Socket(port: servers[2].port)
                socket.send("GET foo\r\nQUIT\r\n")
                if socket.receiveAll() == "-MOVED 12182 127.0.0.1:\(server.port)\r\n+OK\r\n" { return true }
                try await Task.sleep(for: .milliseconds(100))
            }
            return false
        }
        #expect(try await names(servers[1]))
        // A node that stops closes its connections, although its event loop goes on.
        let idle = try Socket(port: servers[1].port)
        idle.send("PING\r\n")
        #expect(idle.receive(7) == "+PONG\r\n")
        await servers[1].stop()
        #expect(idle.receiveAll() == "")
        #expect(try await names(servers[0]))
        for server in [servers[0], servers[2]] { await server.stop() }
        for host in hosts { await host.stop() }
    }
}
