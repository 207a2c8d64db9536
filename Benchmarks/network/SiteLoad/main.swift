// One host of Benchmarks/network/pauses.py, which reads its lines. Times are microseconds of the machine's monotonic clock.
import Foundation
import TriremeShards

struct Counter: CommutingService {
    var share: Int = 0

    static func key(of command: Int) -> ShardKey { "" }
    static func key(ofQuery query: Bool) -> ShardKey { "" }
    static func commutes(_ command: Int) -> Bool { true }
    static func readsShare(_ query: Bool) -> Bool { true }
    mutating func execute(_ command: Int, in context: inout Context) -> Int {
        share += command
        return share
    }
    func answer(_ query: Bool) -> Int { share }
}
/// The same in one shard, which all sites share.
struct CommonCounter: ShardedService {
    var sum: Int = 0

    static func key(of command: Int) -> ShardKey { "" }
    static func key(ofQuery query: Bool) -> ShardKey { "" }
    mutating func execute(_ command: Int, in context: inout Context) -> Int {
        sum += command
        return sum
    }
    func answer(_ query: Bool) -> Int { sum }
}

func now() -> UInt64 { DispatchTime.now().uptimeNanoseconds / 1_000 }
func say(_ line: String) { FileHandle.standardOutput.write(Data((line + "\n").utf8)) }

/// Makes one call, and returns its begin and its end, or its error's code.
func timed(_ call: () async throws -> Void) async -> String {
    let begin = now()
    do { try await call() } catch { return "\(begin):\((error as? TriremeError)?.code ?? .internal)" }
    return "\(begin):\(now())"
}

/// Calls at a fixed rate, whether or not earlier calls have ended. With the rate 0, each call follows the last one.
func load(seconds: Double, rate: Double, _ call: @escaping @Sendable () async throws -> Void) async -> String {
    let (begin, end) = (now(), now() + UInt64(seconds * 1e6))
    return await withTaskGroup(of: String.self) { group in
        var (results, count) = ([String](), 0)
        while now() < end {
            guard rate > 0 else {
                results.append(await timed(call))
                continue
            }
            while Double(count) < Double(now() - begin) * rate / 1e6 {
                group.addTask { await timed(call) }
                count += 1
            }
            try? await Task.sleep(for: .milliseconds(1))
        }
        for await result in group { results.append(result) }
        return results.joined(separator: " ")
    }
}

func serve<Service: ShardedService>(_ make: @escaping @Sendable () -> Service, _ words: [String]) async throws
where Service.Command == Int, Service.Query == Bool, Service.Answer == Int {
    var configuration = try Configuration(file: words[1])
    if configuration.shards.isEmpty {
        configuration.shards = try Configuration.Shard.onePerSite(over: configuration.members)
    }
    let host = try await ServiceHost(
        configuration, id: Int(words[2]) ?? 0, dataDirectory: words[3], format: words.contains("--format")
    ) { _ in make() }
    say("started")
    // The input is read on a thread of its own, so that it holds up no task.
    let lines = AsyncStream<String> { sink in
        Thread.detachNewThread {
            while let line = readLine() { sink.yield(line) }
            sink.finish()
        }
    }
    for await line in lines {
        let parts = line.split(separator: " ").map(String.init) + ["", "", ""]
        let (seconds, argument) = (Double(parts[1]) ?? 0, parts[2])
        switch parts[0] {
        case "count": say(await load(seconds: seconds, rate: Double(argument) ?? 0) { _ = try await host.submit(1) })
        case "change":
            say(await load(seconds: seconds, rate: 0) { try await host.registers.update(argument) { _ in .set([1]) } })
        case "once": say(await timed { try await host.registers.update(argument) { _ in .set([1]) } })
        case "read": say(await load(seconds: seconds, rate: 0) { _ = try await host.registers.read(argument) })
        default:
            let view = try await host.view(true, strength: .linearizable, timeout: .seconds(30), into: "") {
                $0 += " \($2)"
            }
            say(view.value)
        }
    }
}

let arguments: [String] = CommandLine.arguments
if arguments.contains("--homes") {
    try await serve({ Counter() }, arguments)
} else {
    try await serve({ CommonCounter() }, arguments)
}
