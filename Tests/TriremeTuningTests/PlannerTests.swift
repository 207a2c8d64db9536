// Where threads, buffers and interrupts go, on several kinds of server.
import Foundation
import Testing
import TriremeConfiguration
import TriremePlacement
import TriremeRuntime

/// How real machines number their CPUs, as the tests of util-linux's lscpu have recorded it. The cards and disks are made up.
enum Server: CaseIterable {
    /// Two sockets whose CPUs alternate.
    case dellR710
    /// Two sockets with four nodes each.
    case epyc7451
    /// Four threads of a core follow each other.
    case power7

    var topology: Topology {
        switch self {
        case .dellR710: Topology((0..<16).map { .init($0, node: $0 % 2, core: $0 % 8) })
        case .epyc7451: Topology((0..<96).map { .init($0, node: $0 % 48 / 6, core: $0 % 48) })
        case .power7: Topology((0..<16).map { .init($0, core: $0 / 4 * 4) })
        }
    }
}

@Suite struct PlannerTests {
    private let dell = Server.dellR710.topology

    private func card(on node: Int?) -> NetworkCard {
        var card = NetworkCard("absent")
        (card.ports, card.node, card.interrupts) = (["absent"], node, Array(40..<48))
        return card
    }
    private func plan(
        _ topology: Topology, _ replicas: [PlacementPlanner.Replica] = [.init()], areShards: Bool = false,
        others: Int = 0, member: Int = 0,
        _ change: (inout Configuration) -> Void = { _ in }
    ) throws -> MachinePlan {
        let shards = areShards ? #", "shards": [{"id": 0, "members": [0], "ranges": [0, 16383]}]"# : ""
        var settings = try ClusterFile.parse(
            #"{"clusterID": "\#(ClusterID.random())", "allowSingleCopy": true, "members": [{"id": 0, "address": "10.0.0.1"}]\#(shards)}"#
                .utf8)
        change(&settings)
        return try PlacementPlanner(
            topology, settings, replicas: replicas, otherReactors: others,
            turn: PlacementPlanner.turn(of: member, replicas)
        )
        .plan()
    }

    @Test(arguments: Server.allCases) func aReplicaAndItsInterruptsAreOnTheCardsNode(server: Server) throws {
        let machine = server.topology
        for node in 0..<machine.nodeCount {
            let replica = PlacementPlanner.Replica(card: card(on: node), diskNode: 0)
            let found = try plan(machine, [replica], member: 2)
            let own = found.placements[0]
            let groups = [
                [try #require(own.reactorCPU)], own.executionCPUs, own.frontEndCPUs, found.interrupts[0].cpus,
            ]
            #expect(groups.allSatisfy { Set($0.map { machine[$0]?.node }) == [node] })
            let cores = groups.flatMap { Set($0.map { machine[$0]?.core }) }
            #expect(Set(cores).count == cores.count)
            #expect(own.node == (machine.nodeCount > 1 ? node : nil))
            // The unit's profile takes the CPUs that the benchmark takes without one.
            #expect(try plan(machine, [replica]) { $0.profile = .init(.own, isOnNode: true, idle: .adaptive) } == found)
        }
    }

    @Test(arguments: Server.allCases) func busyThreadsShareNoCoreWhileAnotherIsFree(server: Server) throws {
        var seed: UInt64 = 107
        func random(_ bound: Int) -> Int {
            seed = seed &* 6_364_136_223_846_793_005 &+ 1
            return Int(seed >> 33) % bound
        }
        for _ in 0..<60 {
            var machine = server.topology
            for cpu in machine.cpus.indices.dropFirst() {
                (machine.cpus[cpu].isAllowed, machine.cpus[cpu].isIsolated) = (random(4) > 0, random(5) == 0)
            }
            let card = card(on: random(machine.nodeCount))
            let replicas = (0...random(12)).map { _ in PlacementPlanner.Replica(card: card, diskNode: random(9)) }
            let found = try plan(machine, replicas, areShards: random(2) == 0) {
                ($0.partitions, $0.profile) = (1 + random(6), .init(.own, idle: .block))
            }
            func cores(_ cpus: [Int]) -> [Int] { cpus.compactMap { machine[$0]?.core } }
            let (reactors, interrupts) = (found.placements.compactMap(\.reactorCPU), found.interrupts.flatMap(\.cpus))
            let (pinned, frontEnds) = (
                reactors + found.placements.flatMap(\.executionCPUs), found.placements.flatMap(\.frontEndCPUs)
            )
            let all = Set(machine.allowed.map(\.core))
            #expect(
                reactors.count == replicas.count && (pinned + frontEnds).allSatisfy { machine[$0]?.isAllowed == true })
            #expect(Set(cores(reactors)).count == min(all.count, reactors.count))
            if all.count >= pinned.count + replicas.count + interrupts.count {
                let busy = cores(pinned + interrupts) + Set(cores(frontEnds))
                #expect(Set(busy).count == busy.count && Set(cores(frontEnds)).count >= replicas.count)
            }
        }
    }

    @Test func isolatedCPUsAreTakenOnlyWhenGiven() throws {
        var machine = Topology((0..<8).map { .init($0) })
        for cpu in [2, 3] { machine.cpus[cpu].isIsolated = true }
        let given = try plan(machine).placements[0]
        #expect(given.reactorCPU == 3 && given.executionCPUs == [2] && given.frontEndCPUs == [0, 1, 4, 5, 6, 7])
        for cpu in [2, 3] { machine.cpus[cpu].isAllowed = false }
        #expect(try plan(machine).placements[0].reactorCPU == 7)
        #expect(try plan(machine) { $0.placement = .pinned(reactor: 2) }.placements[0].reactorCPU == 2)
    }

    @Test func explicitSettingsKeepTheirMeaning() throws {
        let named = try plan(dell, [.init(card: card(on: 0))]) { $0.placement = .pinned(reactor: 5, execution: [0]) }
        #expect(
            named.placements[0].sentence == "reactor on CPU 5, execution on CPU 0, buffers on node 1"
                && named.interrupts[0].cpus == [2])
        #expect(try plan(dell) { $0.placement = .unpinned }.placements[0].sentence == "reactor on any CPU")
        let numbered = try plan(dell) { $0.profile = .init(.number(4), idle: .spin) }.placements[0]
        #expect(numbered.sentence == "reactor on CPU 4" && numbered.idle == .spin && numbered.share == 16)
        for wrong in [ThreadPlacement.pinned(reactor: 16), .pinned(reactor: -1), .pinned(reactor: 1, execution: [1])] {
            #expect(
                #expect(throws: TriremeError.self) { try plan(dell) { $0.placement = wrong } }?.code
                    == .invalidConfiguration)
        }
        let shards = try plan(dell, [.init(), .init()], areShards: true) {
            $0.placement = .pinned(reactor: 2, execution: [3])
        }
        #expect(Set(shards.placements.map(\.reactorCPU)) == [2, 3])
    }

    @Test func smallMachinesAndQuotasAreLeftToTheKernel() throws {
        let small = Topology([.init(0), .init(1)])
        for (machine, poll, idle) in [
            (small, nil, IdleStrategy.yielding(spinNanoseconds: 0)), (small, 7, .yielding(spinNanoseconds: 7_000)),
            (small, 0, .block),
            (Topology(dell.cpus, quota: 3), nil, .block),
            (Topology(dell.cpus, quota: 4), nil, .adaptive(spinNanoseconds: 50_000)),
        ] {
            let found = try plan(machine) { $0.pollMicroseconds = poll }.placements[0]
            #expect(found.reactorCPU == nil && found.idle == idle)
        }
        #expect(try plan(dell, areShards: true, others: 1).placements[0].reactorCPU == nil)
        #expect(try plan(Topology(dell.cpus, quota: 1)) { $0.profile = .init(.own, idle: .spin) }.warnings.count == 1)
        // Members in containers of one machine.
        #expect(
            try Set((0..<3).map { try plan(Server.power7.topology, member: $0).placements[0].reactorCPU }).count == 3)
    }

    @Test func shardsAreNearTheirDisksAndANewOneGetsAFreeCore() throws {
        let machine = Server.epyc7451.topology
        var shards = [5, 2].map { PlacementPlanner.Replica(card: card(on: 0), diskNode: $0) }
        let first = try plan(machine, shards, areShards: true).placements
        #expect(first.map(\.node) == [5, 2])
        for shard in 0..<2 { shards[shard].running = first[shard] }
        let later = try plan(machine, [.init(diskNode: 5)] + shards, areShards: true).placements
        #expect(later[0].node == 5 && later[0].reactorCPU != first[0].reactorCPU && Array(later[1...]) == first)
        let crowded = try plan(dell, Array(repeating: .init(), count: 64), areShards: true) {
            $0.profile = .init(.own, idle: .spin)
        }.placements
        #expect(
            crowded.allSatisfy { $0.idle == .block }
                && Dictionary(grouping: crowded, by: \.reactorCPU).values.allSatisfy { $0.count == 4 })
    }

    @Test func membersOfOneMachineAreFoundByTheirAddresses() {
        let file = Configuration(
            clusterID: .random(),
            members: ["10.0.0.1", "10.0.0.2", "10.0.0.2", "10.0.0.3"].enumerated().map { .init(id: $0, address: $1) })
        #expect(
            file.neighbours(of: 1, hostAddresses: []) == [1, 2]
                && file.neighbours(of: 1, hostAddresses: [0x0A00_0003]) == [1, 2, 3])
    }

    @Test func threadsAndBuffersStayNearACardWhoseNodeIsTaken() throws {
        var epyc = Server.epyc7451.topology
        let distances = Dictionary(
            uniqueKeysWithValues: (0..<8).map { a in
                (a, Dictionary(uniqueKeysWithValues: (0..<8).map { ($0, a / 4 == $0 / 4 ? 16 : 32) }))
            })
        // The card's socket has two cores left on each other node, and the other socket all of its own.
        for cpu in 0..<96 { epyc.cpus[cpu].isAllowed = cpu % 48 >= 24 || cpu % 48 >= 6 && cpu % 6 < 2 }
        epyc.nodes = NUMANodes(distances: distances, withMemory: [2, 7])
        let placement = try plan(epyc, [.init(card: card(on: 0))]).placements[0]
        let cpus = [try #require(placement.reactorCPU)] + placement.executionCPUs + placement.frontEndCPUs
        #expect(cpus.count >= 3 && cpus.allSatisfy { epyc[$0]!.node < 4 }, "\(cpus)")
        #expect(placement.node == 2)
    }

    @Test func theKernelsFilesTellCPUsCardsAndDisks() throws {
        let root = try FakeRoot([
            "sys/devices/system/cpu/online": "0-15\n", "sys/devices/system/cpu/isolated": "\n",
            "sys/devices/system/node/node1/cpulist": "1,3,5,7,9,11,13,15\n", "sys/devices/pci1/numa_node": "1\n",
            "sys/devices/pci1/card/msi_irqs/70": "", "sys/devices/pci1/card/msi_irqs/71": "",
            "sys/devices/pci1/card/virtio0/vendor": "",
            "proc/irq/70/smp_affinity_list": "0-15\n", "sys/devices/pci1/nvme0n1/p1/partition": "1\n",
        ])
        defer { root.remove() }
        for cpu in 0..<16 {
            try root.write(
                "sys/devices/system/cpu/cpu\(cpu)/topology/thread_siblings_list", "\(cpu % 8),\(cpu % 8 + 8)\n")
        }
        for (link, target) in [
            ("class/net/bond0.7/lower_bond0", "class/net/bond0"), ("class/net/bond0/lower_ens1", "class/net/ens1"),
            ("class/net/ens1/device", "devices/pci1/card/virtio0"), ("dev/block/259:1", "devices/pci1/nvme0n1/p1"),
            ("dev/block/253:0/slaves/p1", "devices/pci1/nvme0n1/p1"),
        ] {
            let place = URL(filePath: "\(root.path)/sys/\(link)")
            try FileManager.default.createDirectory(
                at: place.deletingLastPathComponent(), withIntermediateDirectories: true)
            try FileManager.default.createSymbolicLink(
                atPath: place.path, withDestinationPath: "\(root.path)/sys/\(target)")
        }
        let files = KernelFiles(root: root.path)
        let card = NetworkCard("bond0.7", files)
        #expect(
            Topology(files).cpus == dell.cpus && card.ports == ["ens1"] && card.node == 1 && card.interrupts == [70])
        #expect([(259, 1), (253, 0), (8, 0)].map { DiskDevice(major: $0, minor: $1).node(files) } == [1, 1, nil])
        #expect(DiskDevice(major: 253, minor: 0).disks(files) == ["/sys/devices/pci1/nvme0n1"])
    }
}
