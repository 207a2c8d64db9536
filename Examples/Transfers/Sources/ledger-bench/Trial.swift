// Three durable replicas of a ledger in this process, and a client that sends them groups of commands over TCP.
import Foundation
import Logging
import Trireme
import TriremeClient
import TriremeServer

struct Failure: Error, CustomStringConvertible { let description: String }

/// Of the whole process, in seconds.
struct Cost {
    let wall: Double
    let cpu: Double

    init(of work: () async throws -> Void) async rethrows {
        let (start, ticks) = (ContinuousClock.now, clock())
        try await work()
        (wall, cpu) = ((.now - start) / .seconds(1), Double(clock() - ticks) / 1e6)
    }
}

final class Trial<Service: ReplicatedService & Sendable>
where Service.Command == Entry, Service.Reply == Verdict, Service.Query == Void, Service.Answer == Int {
    private static var groupCommands: Int { 1_000 }
    private static var groupsInFlight: Int { 8 }

    private let configuration: Configuration
    private let address: String
    private let directory: String
    private let initial: Service
    private var replicas: [ServiceReplica<Service>] = []
    private(set) var records: Int = 0
    /// Of the groups of the last ``submit(count:_:)``, in ascending order.
    private(set) var latencies: [Duration] = []

    init(_ initial: Service, _ options: Options) {
        self.initial = initial
        configuration = Configuration(
            clusterID: .random(), members: (0..<3).map { .init(id: $0, address: "127.0.0.1") }, interface: "lo",
            group: .init(address: "239.77.5.10", port: options.port))
        address = "127.0.0.1:\(options.port + 10)"
        directory = "\(options.directory)/ledger-bench-\(configuration.clusterID)"
    }

    deinit {
        for replica in replicas { replica.stop() }
        try? FileManager.default.removeItem(atPath: directory)
    }

    func startReplica(format: Bool) async throws {
        var logger = Logger(label: "replica \(replicas.count)")
        logger.logLevel = .error
        replicas.append(
            try await ServiceReplica(
                configuration, id: replicas.count, dataDirectory: "\(directory)/\(replicas.count)", format: format,
                service: initial, logger: logger))
    }

    /// Ends when every replica has executed all of them.
    func submit(count: Int, _ entry: @escaping @Sendable (Int) -> Entry) async throws -> Cost {
        let listener = try replicas[0].listen(on: address)
        defer { listener.stop() }
        let remote = try await RemoteService<Service>(RemoteSettings(addresses: [address]))
        let (size, tasks) = (Self.groupCommands, Self.groupsInFlight)
        records += count
        let cost = try await Cost {
            latencies = try await withThrowingTaskGroup(of: [Duration].self) { group in
                for task in 0..<tasks {
                    group.addTask {
                        var latencies: [Duration] = []
                        for first in stride(from: task * size, to: count, by: tasks * size) {
                            let entries = (first..<min(first + size, count)).map(entry)
                            let sentAt = ContinuousClock.now
                            let verdicts = try await remote.submit(contentsOf: entries).get()
                            latencies.append(.now - sentAt)
                            if let other = verdicts.first(where: { $0 != .accepted }) {
                                throw Failure(description: "the ledger has answered \(other)")
                            }
                        }
                        return latencies
                    }
                }
                return try await group.reduce([], +).sorted()
            }
            try await checkRecords()
        }
        await remote.close()
        return cost
    }

    func snapshot() async throws -> Cost { try await Cost { try await replicas[2].raw.snapshot() } }

    func restart() async throws -> Cost {
        await replicas.removeLast().stop(within: .seconds(5))
        return try await Cost {
            try await startReplica(format: false)
            try await checkRecords()
        }
    }

    /// A linearizable query waits until its replica has executed all that was answered.
    private func checkRecords() async throws {
        for replica in replicas {
            guard case let found = try await replica.query(()), found != records else { continue }
            throw Failure(description: "a replica has \(found) records, and \(records) were accepted")
        }
    }
}
