// The README's ledger in memory, with three replicas in this process. The time is that of the whole process, and every reply is checked.
import Foundation
import Logging
import Synchronization
import TriremeClient
import TriremeServer
import TriremeShards

private struct Ledger: TransactionalService {
    enum Command { case book(account: Int, amount: Int) }
    enum Event { case booked(account: Int) }
    var balances: [Int: Int] = [:]

    static func key(of command: Command) -> ShardKey {
        switch command {
        case .book(let account, _): ShardKey(account)
        }
    }
    static func key(ofQuery account: Int) -> ShardKey { ShardKey(account) }
    mutating func execute(_ command: Command, in context: inout Context) -> Int {
        switch command {
        case .book(let account, let amount):
            guard amount > 0 else {
                for _ in amount..<0 { context.emit(.booked(account: account)) }
                return 0
            }
            let balance: Int = answer(account) + amount
            balances[account] = balance
            return balance
        }
    }
    func prepare(_ command: Command, in context: borrowing Context) -> Vote { .yes(0) }
    mutating func commit(_ command: Command, replies: [Int], in context: inout Context) {
        _ = execute(command, in: &context)
    }
    func answer(_ account: Int) -> Int { balances[account] ?? 0 }
}

private typealias Call = nonisolated(nonsending) @Sendable (_ account: Int) async throws -> Int

/// 1,024 tasks call in a loop, each for an account of its own.
private final class Load: Sendable {
    private actor Caller {
        func run(_ load: Load, _ account: Int, _ call: Call) async throws -> Int { try await load.loop(account, call) }
    }
    private let isOver: Atomic<Bool> = Atomic(false)
    /// By how much each reply exceeds the one before.
    private let step: Int

    private init(step: Int) { self.step = step }

    private nonisolated(nonsending) func loop(_ account: Int, _ call: Call) async throws -> Int {
        var (last, count): (Int, Int) = (try await call(account), 1)
        while !isOver.load(ordering: .relaxed) {
            let next: Int = try await call(account)
            precondition(next == last + step, "a task has got a wrong reply")
            (last, count) = (next, count + 1)
        }
        return count
    }

    static func measure(
        _ row: String, tasks: Int = 1_024, inActor: Bool = false, on executor: (any TaskExecutor)? = nil,
        _ call: @escaping Call
    )
        async throws
    {
        guard isWanted(row) else { return }
        for seconds in [0.2, 1] {
            let (load, start): (Load, Double) = (
                Load(step: ["query", "transaction", "register"].contains(where: row.hasSuffix) ? 0 : 1),
                nanoseconds(of: CLOCK_PROCESS_CPUTIME_ID)
            )
            Thread.detachNewThread {
                Thread.sleep(forTimeInterval: seconds)
                load.isOver.store(true, ordering: .relaxed)
            }
            let count: Int = try await withThrowingTaskGroup(of: Int.self) { group in
                for account in 0..<tasks {
                    let work: @Sendable () async throws -> Int = {
                        try await inActor ? Caller().run(load, account, call) : load.loop(account, call)
                    }
                    // Even a preference of nil makes each hop take the task's lock.
                    if let executor {
                        group.addTask(executorPreference: executor, operation: work)
                    } else {
                        group.addTask(operation: work)
                    }
                }
                return try await group.reduce(0, +)
            }
            if seconds == 1 { report(row, (nanoseconds(of: CLOCK_PROCESS_CPUTIME_ID) - start) / Double(count)) }
        }
    }
}

@inline(never) private func pay(_ account: Int, at ledger: some ServiceEndpoint<Ledger>) async throws -> Int {
    try await ledger.submit(.book(account: account, amount: 1))
}

private func measureEvents(_ row: String, of replica: ServiceReplica<Ledger>, _ remote: RemoteService<Ledger>)
    async throws
{
    guard isWanted(row) else { return }
    for _ in 0..<10 { try await replica.submit(.book(account: 0, amount: -100_000)) }
    // The other replicas may still be emitting.
    try await Task.sleep(for: .seconds(1))
    let start: Double = nanoseconds(of: CLOCK_PROCESS_CPUTIME_ID)
    var left: Int = 1_000_000
    for try await _ in remote.events(after: nil) {
        left -= 1
        if left == 0 { break }
    }
    report(row, (nanoseconds(of: CLOCK_PROCESS_CPUTIME_ID) - start) / 1e6)
}

private func configuration() -> Configuration {
    var configuration: Configuration = Configuration(
        clusterID: .random(), members: (0..<3).map { .init(id: $0, address: "127.0.0.1") }, interface: "lo",
        group: .init(address: "239.77.5.9", port: 24_600), durability: .memory)
    (configuration.placement, configuration.pollMicroseconds, configuration.segmentMebibytes) = (.unpinned, 0, 8)
    configuration.timeouts.suspicionMinMilliseconds = 250
    return configuration
}

@concurrent func measureAwaits() async throws {
    let folder: String = NSTemporaryDirectory() + "trireme-interfaces-\(UUID())"
    try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(atPath: folder) }
    var logger: Logger = Logger(label: "replica")
    logger.logLevel = .error
    func wants(_ kind: String) -> Bool { isWanted(kind) || CommandLine.arguments.contains { $0.hasPrefix(kind + ":") } }
    if wants("local") || wants("remote") { try await measureReplicas(in: folder, logger) }
    if wants("shards") { try await measureShards(in: folder, logger) }
}

private func measureReplicas(in folder: String, _ logger: Logger) async throws {
    var (replicas, file): ([ServiceReplica<Ledger>], Configuration) = ([], configuration())
    file.feeds.eventBytes = 64 << 20
    defer { for replica in replicas { replica.stop() } }
    for id in 0..<3 {
        replicas.append(
            try await ServiceReplica(
                file, id: id, dataDirectory: "\(folder)/\(id)", format: true, service: Ledger(), logger: logger))
    }
    let replica: ServiceReplica<Ledger> = replicas[0]
    let session: ServiceSession<Ledger> = try await replica.openSession()
    try await Load.measure("local:submit") { try await replica.submit(.book(account: $0, amount: 1)) }
    try await Load.measure("local:timeout") {
        try await replica.submit(.book(account: $0, amount: 1), timeout: .seconds(5))
    }
    try await Load.measure("local:session") { try await session.submit(.book(account: $0, amount: 1)) }
    try await Load.measure("local:endpoint") { try await pay($0, at: replica) }
    try await Load.measure("local:actor", inActor: true) { try await replica.submit(.book(account: $0, amount: 1)) }
    try await Load.measure("local:executor", on: replica.raw.taskExecutor()) {
        try await replica.submit(.book(account: $0, amount: 1))
    }
    try await Load.measure("local:yield") { account in
        await Task.yield()
        return try await replica.submit(.book(account: account, amount: 1))
    }
    try await Load.measure("local:query") { try await replica.query($0) }

    let listener: ClientListener = try replica.listen(on: "127.0.0.1:0")
    defer { listener.stop() }
    let remote: RemoteService<Ledger> = try await RemoteService(RemoteSettings(addresses: [listener.address]))
    try await Load.measure("remote:submit") { try await remote.submit(.book(account: $0, amount: 1)) }
    try await Load.measure("remote:timeout") {
        try await remote.submit(.book(account: $0, amount: 1), timeout: .seconds(5))
    }
    try await Load.measure("remote:query") { try await remote.query($0) }
    try await measureEvents("remote:events", of: replica, remote)
    await remote.close()
}

private func measureShards(in folder: String, _ logger: Logger) async throws {
    var (hosts, file): ([ServiceHost<Ledger>], Configuration) = ([], configuration())
    for id in 0..<3 { file.members[id].clientPort = 24_700 + 8 * UInt16(id) }
    file.shards = Configuration.Shard.evenly(2, over: [0, 1, 2])
    defer { for host in hosts { host.stop() } }
    for id in 0..<3 {
        hosts.append(
            try await ServiceHost(file, id: id, dataDirectory: "\(folder)/host-\(id)", format: true, logger: logger) {
                _ in Ledger()
            })
    }
    let host: ServiceHost<Ledger> = hosts[0]
    try await Load.measure("shards:submit") { try await host.submit(.book(account: $0, amount: 1)) }
    try await Load.measure("shards:query") { try await host.query($0) }
    try await Load.measure("shards:transaction") { account in
        // About half of the pairs are in two shards.
        _ = try await host.transact([account, -1 - account].map { .book(account: $0, amount: 1) })
        return 0
    }
    try await Load.measure("shards:register", tasks: 16) { account in
        _ = try await host.registers.update("\(account)") { _ in .set([1]) }
        return 0
    }
    let remote: RemoteShardedService<Ledger> = try await RemoteShardedService(
        RemoteSettings(addresses: ["127.0.0.1:24700"]))
    try await Load.measure("shards:remote") { try await remote.submit(.book(account: $0, amount: 1)) }
    await remote.close()
}

/// Writes a command into the file `command`, prints its address, and serves until its input ends.
@concurrent func serve(in folder: String) async throws {
    var (file, logger): (Configuration, Logger) = (configuration(), Logger(label: "replica"))
    (file.members, file.allowSingleCopy, logger.logLevel) = ([file.members[0]], true, .error)
    let replica: ServiceReplica<Ledger> = try await ServiceReplica(
        file, id: 0, dataDirectory: "\(folder)/0", format: true, service: Ledger(), logger: logger)
    let listener: ClientListener = try replica.listen(on: "127.0.0.1:0")
    try Data(Wire<Ledger.Command>().encode(.book(account: 7, amount: 1))).write(to: URL(filePath: "\(folder)/command"))
    print(listener.address)
    fflush(nil)
    _ = readLine()
    listener.stop()
    replica.stop()
}
