// A job scheduler as a ServiceProgram, for Tests/EndToEnd/program.sh.
import TriremeProgram

struct Jobs: TimedService, ShardedService {
    enum Command {
        case add(queue: String, id: UInt64, afterMilliseconds: UInt32)
        case finish(queue: String, id: UInt64)
    }
    enum Event { case due(id: UInt64) }
    var queues: [UInt64: String] = [:]

    static func key(of command: Command) -> ShardKey {
        switch command {
        case .add(let queue, _, _), .finish(let queue, _): ShardKey(text: queue)
        }
    }
    static func key(ofQuery queue: String) -> ShardKey { ShardKey(text: queue) }

    mutating func execute(_ command: Command, in context: inout Context) -> Int {
        switch command {
        case .add(let queue, let id, let milliseconds):
            queues[id] = queue
            context.schedule(id, at: context.now + UInt64(milliseconds) * 1_000)
        case .finish(_, let id): queues[id] = nil
        }
        return queues.count
    }
    mutating func fire(_ id: UInt64, in context: inout Context) { context.emit(.due(id: id)) }
    func answer(_ queue: String) -> Int { queues.values.count { $0 == queue } }

    func publish(to gauges: inout ServiceGauges) {
        gauges.set("open jobs", to: queues.count)
        // A name that clients choose has to stay text, in the metrics and on the page.
        if let queue = queues[0] { gauges.set(queue, to: 0.5) }
    }
}

@main struct Main: ServiceProgram {
    enum Work: String, ExpressibleByArgument { case none, add, addAtHost, fail, stop, ignoreTheEnd }
    struct Failure: Error {}

    @Option(help: "What the program's own task does.") var work: Work = .none

    static func make() -> Jobs { Jobs() }

    func run(in process: ServiceProcess<Jobs>) async throws {
        let command: Jobs.Command = .add(queue: "own", id: 1_000 + UInt64(process.id), afterMilliseconds: 3_600_000)
        switch work {
        case .none: return
        case .fail: throw Failure()
        case .stop: return try process.replica.stop()
        case .ignoreTheEnd: while true { await Task.detached { try? await Task.sleep(for: .seconds(1)) }.value }
        case .add: while (try? await process.replica.submit(command)) == nil { try await pause(with: process.replica) }
        case .addAtHost:
            if process.id == 1 { try await restartAShard(of: process.host) }
            while (try? await process.host.submit(command)) == nil { try await pause(with: process.host) }
        }
        await MainActor.run { process.logger.notice("the task has added its job") }
        try? await Task.sleep(for: .seconds(3_600))
        process.logger.notice("the task was cancelled")
    }

    /// As in the library, the call replaces a replica that runs, and waits for the new one.
    private func restartAShard(of host: ServiceHost<Jobs>) async throws {
        let former: Replica? = host.raw.replicas[1]
        try await host.raw.restart(shard: 1)
        guard let present = host.raw.replicas[1], present !== former else { throw Failure() }
        // Neither two calls at once nor a cancelled one leave the shard stopped.
        try await withThrowingDiscardingTaskGroup { group in
            for delay in [0, 10] {
                group.addTask {
                    try await Task.sleep(for: .milliseconds(delay))
                    try await host.raw.restart(shard: 1)
                }
            }
        }
        await Task {
            withUnsafeCurrentTask { $0?.cancel() }
            try? await host.raw.restart(shard: 1)
        }.value
        guard host.raw.replicas[1] != nil else { throw Failure() }
    }

    /// - Parameter endpoint: asking for it throws if the cluster has the other kind.
    private func pause(with endpoint: some ServiceEndpoint) async throws {
        try await Task.sleep(for: .milliseconds(50))
    }
}
