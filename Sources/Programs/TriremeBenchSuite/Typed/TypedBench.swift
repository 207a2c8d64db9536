// What types cost: one service written twice, raw and typed, in three replicas of this process that a client thread feeds.
import CTrireme
import Glibc
import Logging
import Trireme
import TriremeBench
import TriremeTerminal

package struct TypedBench: Sendable {
    package enum Layer: String, CaseIterable, Sendable {
        case raw
        case plainStruct = "typed, a struct"
        case plainEnum = "typed, an enum"
    }
    /// For each command, in the whole process.
    package struct Cost: Sendable {
        package var nanoseconds: Double
        package var allocations: Double
    }

    private let seconds: Double
    private let allocations: @Sendable () -> UInt64

    /// - Parameter allocations: counts those of the process.
    package init(seconds: Double, allocations: @escaping @Sendable () -> UInt64) {
        self.seconds = seconds
        self.allocations = allocations
    }

    package func measure(_ layer: Layer) async throws -> Cost {
        let workspace = try BenchWorkspace(parent: nil, isDurable: false)
        defer { workspace.remove() }
        var configuration = Configuration(
            clusterID: .random(), members: (0..<3).map { .init(id: $0, address: "127.0.0.1") }, interface: "lo",
            group: .init(address: "239.77.5.9", port: 24_590), durability: .memory)
        configuration.encryption = .off
        switch layer {
        case .raw: return try await measureRaw(configuration, workspace)
        // The loops are not generic, as a service's own is not: there the compiler would put the closures on the heap.
        case .plainStruct:
            return try await measure(StructAccounts(), first: Transfer(0), configuration, workspace) {
                client, numbers in
                var sum: UInt64 = 0
                for number in numbers {
                    client.send(Transfer(number), tag: number) { if case .reply(let reply) = $1 { sum &+= reply } }
                }
                client.collect { if case .reply(let reply) = $1 { sum &+= reply } }
                return sum
            }
        case .plainEnum:
            return try await measure(EnumAccounts(), first: .nothing, configuration, workspace) { client, numbers in
                var sum: UInt64 = 0
                for number in numbers {
                    client.send(.transfer(Transfer(number)), tag: number) {
                        if case .reply(let reply) = $1 { sum &+= reply }
                    }
                }
                client.collect { if case .reply(let reply) = $1 { sum &+= reply } }
                return sum
            }
        }
    }

    private static var logger: Logger {
        var logger = Logger(label: "trireme")
        logger.logLevel = .error
        return logger
    }

    private func measureRaw(_ configuration: Configuration, _ workspace: BenchWorkspace) async throws -> Cost {
        var replicas: [Replica] = []
        defer { for replica in replicas { replica.stop() } }
        for id in 0..<3 {
            replicas.append(
                try await Replica(
                    configuration, id: id, dataDirectory: workspace.replica(id), format: true,
                    stateMachine: RawAccounts(), logger: Self.logger))
        }
        _ = try await replicas[0].submit([])
        var client = try replicas[0].client()
        return try time { numbers in
            var sum: UInt64 = 0
            func take(_ tag: UInt64, _ outcome: Client.Outcome) {
                if case .reply(let reply) = outcome, reply.count == 8 { sum &+= reply.loadUnaligned(as: UInt64.self) }
            }
            for number in numbers { withUnsafeBytes(of: Transfer(number)) { client.send($0, tag: number, take) } }
            client.collect(take)
            return sum
        }
    }

    private func measure<Service: ReplicatedService & Sendable>(
        _ service: Service, first: Service.Command, _ configuration: Configuration, _ workspace: BenchWorkspace,
        send: (inout ServiceClient<Service>, Range<UInt64>) -> UInt64
    ) async throws -> Cost {
        var replicas: [ServiceReplica<Service>] = []
        defer { for replica in replicas { replica.stop() } }
        for id in 0..<3 {
            replicas.append(
                try await ServiceReplica(
                    configuration, id: id, dataDirectory: workspace.replica(id), format: true, service: service,
                    logger: Self.logger))
        }
        _ = try await replicas[0].submit(first)
        var client = try replicas[0].client()
        return try time { send(&client, $0) }
    }

    /// Calls `send` with the numbers of the next commands, first to warm up. It returns the sum of the replies that came meanwhile.
    @inline(never)
    private func time(_ send: (Range<UInt64>) -> UInt64) throws(CLIError) -> Cost {
        var (next, sum) = (UInt64(0), UInt64(0))
        func run(for seconds: Double) {
            let end = trm_monotonic_nanoseconds() + UInt64(seconds * 1e9)
            repeat {
                sum |= send(next..<next + 4_096)
                next += 4_096
            } while trm_monotonic_nanoseconds() < end
        }
        run(for: seconds / 3)
        let before = (commands: next, time: clock(), allocations: allocations())
        run(for: seconds)
        guard sum != 0 else { throw CLIError("no command was executed in \(seconds) seconds") }
        let commands = Double(next - before.commands)
        return Cost(
            nanoseconds: Double(clock() - before.time) * 1e9 / Double(CLOCKS_PER_SEC) / commands,
            allocations: Double(allocations() &- before.allocations) / commands)
    }
}
