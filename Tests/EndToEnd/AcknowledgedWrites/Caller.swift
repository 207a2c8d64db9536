// Callers that share a few keys through all replicas, and whether what they saw is linearizable.
import Glibc
import Synchronization
import TriremeSimulator

/// One thread with one call under way at a time: SET, GET and INCR on keys that all callers use.
/// No GET follows an unanswered command, so a replica serves each one without the log (PROTOCOL §11).
final class Caller: Sendable {
    enum Operation {
        case write(UInt64)
        case increment, read
    }
    struct Call {
        var key: Int
        var operation: Operation
        var begun: UInt64
        /// When the answer came, and the value that it told of; `nil` where the outcome is unknown.
        var answer: (time: UInt64, value: UInt64)?
    }
    static let keys: [(name: String, kind: ValueHistory.Kind)] = [
        ("shared:0", .register), ("shared:1", .register), ("shared:2", .counter),
    ]

    private let index: Int
    private let endpoint: Endpoint
    /// Such a caller never waits for a write, so it goes on reading at a replica that is cut off or behind.
    private let onlyReads: Bool
    private let calls = Mutex<[Call]>([])
    private let isStopping = Atomic<Bool>(false)
    private let hasStopped = Atomic<Bool>(false)

    init(index: Int, endpoint: Endpoint, onlyReads: Bool) {
        self.index = index
        self.endpoint = endpoint
        self.onlyReads = onlyReads
    }

    func stop() { isStopping.store(true, ordering: .releasing) }
    var isRunning: Bool { !hasStopped.load(ordering: .acquiring) }

    func run() {
        var random = SystemRandomNumberGenerator()
        var written = 0
        var connection: Connection?
        while !isStopping.load(ordering: .acquiring) {
            // Enough calls to meet each other, without taking the machine from the load.
            usleep(2_000)
            if connection == nil { connection = Connection(endpoint) }
            guard let open = connection else { continue }
            let key = Int.random(in: 0..<Self.keys.count, using: &random)
            var operation = Operation.read
            if !onlyReads, Bool.random(using: &random) {
                written += 1
                operation =
                    Self.keys[key].kind == .counter ? .increment : .write(UInt64(index + 1) << 32 | UInt64(written))
            }
            if !call(operation, on: key, open) { connection = nil }
        }
        hasStopped.store(true, ordering: .releasing)
    }

    /// Every key once more, when nobody writes. False when the replica does not answer.
    func readAll() -> Bool {
        guard let connection = Connection(endpoint) else { return false }
        return Self.keys.indices.allSatisfy { call(.read, on: $0, connection) }
    }

    /// False when the connection is of no more use.
    private func call(_ operation: Operation, on key: Int, _ connection: Connection) -> Bool {
        let name = Self.keys[key].name
        let command =
            switch operation {
            case .write(let value): Connection.command("SET", name, "\(value)")
            case .increment: Connection.command("INCR", name)
            case .read: Connection.command("GET", name)
            }
        var call = Call(key: key, operation: operation, begun: Writer.now)
        let reply = connection.send(command) ? connection.reply() : nil
        let ended = Writer.now
        // It was certainly not executed.
        if let reply, reply.hasPrefix("-TRYAGAIN") { return true }
        switch (operation, reply) {
        case (.write(let value), "+OK"): call.answer = (ended, value)
        case (.read, "$-1"): call.answer = (ended, 0)
        case (.read, let text?): call.answer = UInt64(text).map { (ended, $0) }
        case (.increment, let text?) where text.hasPrefix(":"):
            call.answer = UInt64(text.dropFirst()).map { (ended, $0) }
        default: break
        }
        calls.withLock { $0.append(call) }
        return reply != nil
    }

    /// What each key's history contradicts, and how many calls there were in all.
    static func judge(_ callers: [Caller]) -> (calls: Int, contradictions: [String]) {
        var histories = keys.map { ValueHistory($0.kind) }
        var count = 0
        for caller in callers {
            for call in caller.calls.withLock({ $0 }) {
                count += 1
                switch (call.operation, call.answer) {
                case (.write(let value), let answer):
                    histories[call.key].made(value, begun: call.begun, ended: answer?.time)
                case (.increment, let answer?):
                    histories[call.key].made(answer.value, begun: call.begun, ended: answer.time)
                case (.increment, nil): histories[call.key].incrementedPerhaps()
                case (.read, let answer?):
                    histories[call.key].read(answer.value, begun: call.begun, ended: answer.time)
                case (.read, nil): break
                }
            }
        }
        return (
            count,
            zip(keys, histories).compactMap { key, history in history.contradiction.map { "\(key.name): \($0)" } }
        )
    }
}
