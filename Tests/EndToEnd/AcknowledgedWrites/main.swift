// A client that remembers what was acknowledged, and asks for it after the faults; and several that share keys, whose history must
// be linearizable.
//
//     acknowledged-writes [--patience SECONDS] [--rate WRITES] [ADDRESS:]PORT...
//
// Writes through every replica at once; after SECONDS without an answer (20) an outcome is unknown. Writes as fast as it can, or so many
// a second in all: then a writer whose replica does not serve goes on at the next one. Takes lines on standard input and answers each with one:
//     mark     gaps between acknowledgements are measured from now on
//     gap I    the longest gap of writer I since then, in milliseconds
//     dip      for how long at most the throughput was below 80 % of that before, and how long after the mark that began, in milliseconds
//     verify   stops writing, reads every acknowledged key back through every port in turn, judges what was seen of the shared keys,
//              and ends: exit code 0 when all are there and some order explains the rest, else 1
import Foundation

var words = Array(CommandLine.arguments.dropFirst())
var patience: Int?
var rate: Int?
while words.count > 1, words[0].hasPrefix("--") {
    switch words[0] {
    case "--patience": patience = Int(words[1])
    case "--rate": rate = Int(words[1])
    default: break
    }
    words.removeFirst(2)
}
let endpoints = words.compactMap { word in
    var endpoint = Endpoint(word)
    if let patience { endpoint?.patienceSeconds = patience }
    return endpoint
}
guard !endpoints.isEmpty, endpoints.count == words.count else {
    FileHandle.standardError.write(
        Data("usage: acknowledged-writes [--patience SECONDS] [--rate WRITES] [ADDRESS:]PORT...\n".utf8))
    exit(2)
}
let tally = Tally()
let writers = endpoints.indices.map {
    Writer(index: $0, endpoints: endpoints, writesPerSecond: rate.map { $0 / endpoints.count }, tally: tally)
}
var markedAt = Writer.now
for writer in writers { Thread.detachNewThread { writer.run() } }
// Each replica has two callers that read and write, and one that only reads.
let callers = (0..<3 * endpoints.count).map {
    Caller(index: $0, endpoint: endpoints[$0 % endpoints.count], onlyReads: $0 >= 2 * endpoints.count)
}
for caller in callers { Thread.detachNewThread { caller.run() } }

while let line = readLine() {
    let words = line.split(separator: " ")
    switch words.first {
    case "mark":
        for writer in writers { writer.mark() }
        markedAt = Writer.now
        say("marked")
    case "gap":
        say("\(words.count > 1 ? Int(words[1]).map { writers[$0].gapMilliseconds } ?? 0 : 0)")
    case "dip":
        let dip = tally.longestDip(since: markedAt)
        say("\(dip.tenths * 100) \(dip.after * 100)")
    case "verify":
        let isLinearizable = verifyHistory()
        exit(verify() && isLinearizable ? 0 : 1)
    default: say("what?")
    }
}
// Whoever started this is gone, and so is this.

/// A line at once: whoever asked is waiting for it.
func say(_ line: String) { FileHandle.standardOutput.write(Data((line + "\n").utf8)) }

func verifyHistory() -> Bool {
    for caller in callers { caller.stop() }
    while callers.contains(where: \.isRunning) { usleep(10_000) }
    for caller in callers where !caller.readAll() {
        say("a port does not answer")
        return false
    }
    let (calls, contradictions) = Caller.judge(callers)
    for contradiction in contradictions { say("not linearizable: \(contradiction)") }
    if contradictions.isEmpty { say("\(calls) calls on \(Caller.keys.count) shared keys: linearizable") }
    return contradictions.isEmpty
}

func verify() -> Bool {
    for writer in writers { writer.stop() }
    while writers.contains(where: \.isRunning) { usleep(10_000) }
    var acknowledged = 0
    var missing = 0
    for writer in writers {
        let memory = writer.result
        acknowledged += memory.acknowledged.count
        var remaining = memory.acknowledged[...]
        var turn = 0
        while !remaining.isEmpty {
            let chunk = Array(remaining.prefix(500))
            let endpoint = endpoints[turn % endpoints.count]
            guard let found = patiently({ values(of: chunk, writer: writer.index, at: endpoint) }) else {
                say("port \(endpoint.port) does not answer")
                return false
            }
            for (number, value) in zip(chunk, found) where value != Writer.value(writer.index, number) {
                missing += 1
                if missing <= 10 { say("missing: \(Writer.key(writer.index, number)) is \(value)") }
            }
            remaining = remaining.dropFirst(chunk.count)
            turn += 1
        }
    }
    let unknown = writers.reduce(0) { $0 + $1.result.unknown }
    say("acknowledged \(acknowledged), of unknown outcome \(unknown), missing \(missing)")
    return missing == 0 && acknowledged > 0
}

/// A replica that cannot answer yet, since it still catches up, gets half a minute.
func patiently(_ ask: () -> [String]?) -> [String]? {
    for _ in 0..<300 {
        guard let found = ask() else { return nil }
        guard found.contains(where: { $0.hasPrefix("-") }) else { return found }
        usleep(100_000)
    }
    say("a replica still refuses clients after half a minute")
    return nil
}

func values(of numbers: [Int], writer: Int, at endpoint: Endpoint) -> [String]? {
    guard let connection = Connection(endpoint) else { return nil }
    let commands = numbers.map { Connection.command("GET", Writer.key(writer, $0)) }
    guard connection.send(commands.joined()) else { return nil }
    var found: [String] = []
    for _ in numbers {
        guard let reply = connection.reply() else { return nil }
        found.append(reply)
    }
    return found
}
