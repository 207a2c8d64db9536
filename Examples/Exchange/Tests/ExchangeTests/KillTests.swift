// Real replicas end abruptly and start again, while traders trade and a consumer follows the fills.
import Foundation
import Logging
import Synchronization
import Testing
import Trireme

@testable import Exchange

private final class Venue: Sendable {
    let trades = Atomic(0)
    let isClosed = Atomic(false)
    private let configuration: Configuration
    private let running = Mutex<[Int: ServiceReplica<Exchange>]>([:])
    private var directory: String { "/var/tmp/exchange-test-\(configuration.clusterID)" }
    var replicas: [ServiceReplica<Exchange>] { running.withLock { Array($0.values) } }

    init() {
        var configuration = Configuration(
            clusterID: .random(), members: (0..<3).map { .init(id: $0, address: "127.0.0.1") }, interface: "lo",
            group: .init(address: "239.77.5.8", port: 24_560))
        (configuration.partitions, configuration.segmentMebibytes, configuration.segments) = (4, 1, 8)
        (configuration.batchBytes, configuration.windowBatches) = (16_384, 4)
        self.configuration = configuration
    }
    deinit {
        for replica in replicas { replica.stop() }
        try? FileManager.default.removeItem(atPath: directory)
    }

    @discardableResult func start(_ id: Int, format: Bool = false) async throws -> ServiceReplica<Exchange> {
        var logger = Logger(label: "exchange")
        logger.logLevel = .error
        let replica = try await ServiceReplica(
            configuration, id: id, dataDirectory: "\(directory)/\(id)", format: format, partition: { _ in Exchange() },
            logger: logger)
        running.withLock { $0[id] = replica }
        return replica
    }
    /// Nothing is handed over, and no command in flight is answered.
    func kill(_ id: Int) { running.withLock { $0.removeValue(forKey: id) }?.stop() }
}

/// Takes a few fills from one replica, and goes on at another with nothing but its position.
private func follow(_ venue: Venue) async throws -> [Fill] {
    var (fills, position) = ([Fill](), FeedPosition?.none)
    while true {
        do {
            for try await entry in venue.replicas.randomElement()!.events(after: position).prefix(50) {
                // The test ends with the only cancellation.
                guard case .fill(let fill) = entry.value else { return fills }
                fills.append(fill)
                position = entry.position
            }
        } catch {
            guard error.code == .stopped else { throw error }
        }
    }
}

@Test(.timeLimit(.minutes(3))) func everyFillIsSeenExactlyOnceOverSixKills() async throws {
    let venue = Venue()
    for id in 0..<3 { try await venue.start(id, format: true) }
    let session = try await venue.replicas[0].openSession(idle: .seconds(600))
    try session.use(venue.replicas)
    async let seen = follow(venue)

    // Each symbol has one trader, so the replies alone say which fills there must be.
    let traders = (0..<8 as Range<UInt32>).map { symbol in
        Task {
            var fills: [Fill] = []
            while !venue.isClosed.load(ordering: .relaxed) {
                guard
                    case .accepted(let maker, 0) = try await session.submit(
                        .place(Order(.sell, 3, of: symbol, at: 100))),
                    case .accepted(let taker, 3) = try await session.submit(.place(Order(.buy, 3, of: symbol, at: 101)))
                else {
                    Issue.record("an order was lost, or executed twice")
                    break
                }
                fills.append(Fill(maker: maker, taker: taker, price: 100, quantity: 3))
                venue.trades.add(1, ordering: .relaxed)
            }
            return fills
        }
    }
    func letTrade() async throws {
        let goal = venue.trades.load(ordering: .relaxed) + 100
        while venue.trades.load(ordering: .relaxed) < goal { try await Task.sleep(for: .milliseconds(5)) }
    }
    for round in 0..<6 {
        try await letTrade()
        venue.kill(round % 3)
        try await letTrade()
        let replica = try await venue.start(round % 3)
        try session.use(venue.replicas)
        if round % 2 == 0 { _ = try await replica.raw.snapshot() }
    }
    venue.isClosed.store(true, ordering: .relaxed)
    var expected: [Fill] = []
    for trader in traders { expected += try await trader.value }
    try await session.submit(.place(Order(.sell, 1, of: 0, at: 100)))
    try await session.close()

    let fills = try await seen
    #expect(fills.count == expected.count && Set(fills) == Set(expected))
}
