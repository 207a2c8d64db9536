// What a typed service tells those who watch it: its gauges, and its commands by their case.
import Testing
import Trireme
import TriremeSchema

@Suite struct ServiceFiguresTests {
    enum Command {
        case open(Int)
        case close(Int)
        case later
    }

    struct Leases: PartitionedService, TimedService {
        var open: Set<Int> = []

        static func version(of command: Command) -> Int { if case .later = command { 2 } else { 1 } }
        static func partition(of command: Command) -> Int? {
            switch command {
            case .open(let lease): lease
            case .close(let lease): lease < 0 ? nil : lease
            case .later: 0
            }
        }
        mutating func execute(_ command: Command, in context: inout Context) -> Int {
            if case .open(let lease) = command {
                open.insert(lease)
                context.schedule(UInt64(lease), after: .seconds(3_600))
            }
            if case .close(let lease) = command { open.remove(lease) }
            return open.count
        }
        mutating func fire(_ timer: UInt64, in context: inout Context) {}
        func publish(to gauges: inout ServiceGauges) { gauges.set("open \"leases\"", to: open.count) }
    }

    @Test(arguments: [Configuration.Execution.fused, .partitions])
    func theMetricsAddUpAllPartitions(execution: Configuration.Execution) async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        (cluster.configuration.partitions, cluster.configuration.execution) = (3, execution)
        let replica = try await ServiceReplica(
            cluster.configuration, id: 0, dataDirectory: cluster.directory + "/0", format: true,
            partition: { _ in Leases() })
        defer { replica.stop() }
        try await eventually { replica.raw.status.isReady }
        for lease in 0..<100 { try await replica.submit(.open(lease)) }
        try await replica.submit(.close(7))
        await #expect(throws: TriremeError.self) { try await replica.submit(.close(-1)) }
        await #expect(throws: TriremeError.self) { try await replica.submit(.later) }
        await #expect(throws: TriremeError.self) { try await replica.raw.submit([1, 2, 3, 4, 5]) }

        let wanted: Set<String> = [
            "trireme_service_gauge open \"leases\" 99", "trireme_service_pending_timers  100",
            "trireme_service_commands_total open 100", "trireme_service_commands_total close 1",
            "trireme_service_refusals_total close 1", "trireme_service_refusals_total later 1",
            "trireme_service_refusals_total (unknown) 1",
        ]
        try await eventually {
            let families = replica.raw.host.metrics.filter {
                $0.name.hasPrefix("trireme_service_") && !$0.name.contains("seconds")
            }
            let found = families.flatMap { family in
                family.samples.filter { $0.value > 0 }.map {
                    "\(family.name) \($0.labels.first?.value ?? "") \(Int($0.value))"
                }
            }
            return Set(found) == wanted
        }
    }

    /// The test moves it by hand. Reading it takes 20 ns.
    final class Clock {
        var now: UInt64 = 0
        func read() -> UInt64 {
            now += 20
            return now
        }
    }

    @Test func countsAreExactAndTimesNearAlthoughFewCommandsAreTimed() throws {
        let (wire, clock) = (try Wire<Command>(), Clock())
        let tally = CommandTally(wire.typeLayout, clock: clock.read)
        var timed = 0
        func execute(_ command: Command, nanoseconds: UInt64) {
            let code = wire.encode(command).withUnsafeBytes(CommandTally.code)
            let since = tally.begin(code)
            clock.now += nanoseconds
            guard let since else { return }
            timed += 1
            tally.end(code, since: since)
        }
        for number in 0..<100_003 {
            execute(.open(1), nanoseconds: 30)
            // A rare case, whose first command is quick.
            if number % 10_000 == 0 { execute(.close(1), nanoseconds: number == 0 ? 30 : 1_000_000) }
        }
        let (open, close) = (try #require(tally.cases["open"]), try #require(tally.cases["close"]))
        #expect((open.executed, close.executed) == (100_003, 11))
        #expect((2_940_000...3_000_090).contains(open.nanoseconds))
        #expect(close.nanoseconds == 10_000_030)
        #expect(timed < 100)
    }

    @Test(arguments: [1, 2, 17, 300]) func eachCaseHasItsOwnCount(cases: Int) throws {
        let members = (0..<cases).map { TypeLayout.Member(name: "case\($0)", type: 1) }
        let tally = CommandTally(
            try #require(TypeLayout([.init(.enumeration, members: members), .init(.structure)])))
        for (place, member) in members.enumerated() {
            for _ in 0..<place { if let since = tally.begin(member.code) { tally.end(member.code, since: since) } }
        }
        let counted = tally.cases
        #expect(members.map { counted[$0.name]?.executed } == (0..<cases).map(UInt64.init))
    }

    @Test func gaugesBeyondTheLimitsAreLeftOut() {
        var gauges = ServiceGauges()
        gauges.set(String(repeating: "x", count: 129), to: 1)
        for number in 0..<300 { gauges.set("\(number)", to: number) }
        gauges.set("0", to: 0.5)
        #expect((gauges.values.count, gauges.values["0"], gauges.values["255"]) == (256, 0.5, 255))
    }
}
