// Three durable replicas in this process, one thread that trades, and one consumer of the fills: "exchange-bench [SECONDS]".
import Exchange
import Foundation
import Logging
import Trireme

/// Keeps so many orders in flight, and returns how long each one took.
func trade(with client: inout ServiceClient<Exchange>, session: SessionID, inFlight: Int, for time: Duration) throws
    -> [Duration]
{
    var (numbers, latencies) = (SessionNumbers(session), [Duration]())
    var sentAt = [ContinuousClock.Instant](repeating: .now, count: inFlight)
    let end = ContinuousClock.now + time
    while client.outstanding > 0 || .now < end {
        while client.outstanding < inFlight, case let now = ContinuousClock.now, now < end, let id = numbers.next {
            // Both sides quote around one price, so that about half of the orders trade at once.
            let dice = UInt32(truncatingIfNeeded: (id.number &* 0x9E37_79B9_7F4A_7C15) >> 32)
            let order = Order(
                dice % 2 == 0 ? .buy : .sell, 1 + dice / 2 % 100, of: dice / 200 % 64, at: 995 + dice / 12_800 % 11,
                lifetime: .milliseconds(100))
            do { try client.submit(.place(order), id: id, tag: id.number) } catch {
                if error.code == .overloaded { break }
                throw error
            }
            sentAt[Int(id.number) % inFlight] = now
            numbers.noteSubmitted()
        }
        client.collect(waitingAtMost: .seconds(1)) { number, outcome in
            guard case .reply = outcome else { fatalError("order \(number) has no reply: \(outcome)") }
            numbers.noteAnswered(number)
            latencies.append(.now - sentAt[Int(number) % inFlight])
        }
    }
    return latencies.sorted()
}

guard let seconds = Double(CommandLine.arguments.dropFirst().first ?? "3"), (0.1...3_600).contains(seconds) else {
    print("exchange-bench takes the seconds of each measurement: 0.1 to 3600")
    exit(2)
}
var configuration = Configuration(
    clusterID: .random(), members: (0..<3).map { .init(id: $0, address: "127.0.0.1") }, interface: "lo",
    group: .init(address: "239.77.5.8", port: 24_580))
configuration.partitions = 4
let directory = "/var/tmp/exchange-bench-\(configuration.clusterID)"
var logger = Logger(label: "exchange")
logger.logLevel = .warning
var replicas: [ServiceReplica<Exchange>] = []
for id in 0..<3 {
    replicas.append(
        try await ServiceReplica(
            configuration, id: id, dataDirectory: "\(directory)/\(id)", format: true, partition: { _ in Exchange() },
            logger: logger))
}
let consumer = Task.detached { [feed = replicas[2].events(after: nil)] in
    var fills = 0
    do {
        for try await entry in feed { if case .fill = entry.value { fills += 1 } }
    } catch {
        if !Task.isCancelled { print("the consumer has ended: \(error)") }
    }
    return fills
}
for inFlight in [1, 64, 4_096] {
    let session = try await replicas[0].openSession()
    var client = try replicas[0].client()
    let latencies = try trade(with: &client, session: session.id, inFlight: inFlight, for: .seconds(seconds))
    let microseconds = [500, 990, 999].map { Int(latencies[latencies.count * $0 / 1_000] / .microseconds(1)) }
    print(
        "\(inFlight) in flight: \(Int(Double(latencies.count) / seconds)) orders/s,",
        "p50 \(microseconds[0]) µs, p99 \(microseconds[1]) µs, p99.9 \(microseconds[2]) µs")
    try await session.close()
}
consumer.cancel()
print("\(await consumer.value) fills reached the consumer")
for replica in replicas { replica.stop() }
try FileManager.default.removeItem(atPath: directory)
