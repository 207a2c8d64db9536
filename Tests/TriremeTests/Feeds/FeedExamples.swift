// The examples of docs/coding/events.md, which has them word for word (DocumentedCodeTests).
import Synchronization
import Testing
import Trireme
import TriremeControl

@Suite(.serialized, .timeLimit(.minutes(5))) struct FeedExamples {
    /// Stands for a database.
    final class Database: Sendable {
        private let state = Mutex<(rows: [[UInt8]], position: String?)>(([], nil))
        var rows: [[UInt8]] { state.withLock { $0.rows } }
        var storedPosition: String? { state.withLock { $0.position } }
        func commit(row: [UInt8], position: String) async throws {
            state.withLock { $0 = ($0.rows + [row], position) }
        }
    }

    /// Each command takes the next ticket. Its event is the ticket's number and the command.
    struct Tickets: StateMachine {
        var issued: UInt64 = 0

        mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
            batch.forEach(replies: &replies) { command, reply in
                issued += 1
                reply.append(issued)
                reply.emit(withUnsafeBytes(of: issued.littleEndian, Array.init) + command.withUnsafeBytes(Array.init))
            }
        }

        func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(issued) }
        mutating func restore(from reader: inout SnapshotReader) throws { issued = try reader.read() }
        var digest: UInt64 { issued }
    }

    static func publish(from replica: Replica, to database: Database) async throws {
        let stored = try database.storedPosition.map(FeedPosition.init(stored:))
        for try await event in replica.events(after: stored) {
            try await database.commit(row: event.value, position: event.position.description)
        }
    }

    static func publish(fromAnyOf replicas: [Replica], to database: Database) async throws {
        for replica in replicas {
            do {
                return try await publish(from: replica, to: database)
            } catch let error as TriremeError where [.stopped, .unavailable, .trimmed].contains(error.code) {
                continue
            }
        }
    }

    static func publishWithHold(from replica: Replica, to database: Database) async throws {
        let stored = try database.storedPosition.map(FeedPosition.init(stored:))
        let hold = try await replica.hold("billing", after: stored, atMostBytes: 128 << 20)
        var handled = 0
        for try await event in replica.events(after: stored) {
            try await database.commit(row: event.value, position: event.position.description)
            handled += 1
            if handled.isMultiple(of: 1_000) { try await hold.advance(to: event.position) }
        }
    }

    static func audit(_ replica: Replica, write: (String) -> Void) async throws {
        for try await command in replica.commands(after: nil).fromOldestKept() {
            write("\(command.position) at \(command.timestamp): \(command.value)")
        }
    }

    @Test func theExamplesRun() async throws {
        let cluster = TestCluster()
        cluster.configuration.feeds.commandBytes = 1 << 20
        for id in 0..<3 { try await cluster.start(id, format: true, Tickets()) }
        let replicas = (0..<3).map { cluster.replicas[$0]! }
        let (moving, holding) = (Database(), Database())
        let lines = Mutex(0)
        try await withThrowingTaskGroup { group in
            group.addTask { try await Self.publish(fromAnyOf: replicas, to: moving) }
            group.addTask { try await Self.publishWithHold(from: replicas[1], to: holding) }
            group.addTask { @Sendable in try await Self.audit(replicas[2]) { _ in lines.withLock { $0 += 1 } } }
            for number: UInt8 in 1...20 {
                _ = try await replicas[1].submit([number])
                if number == 10 { await replicas[0].stop(within: .seconds(5)) }
            }
            while moving.rows.count < 20 || holding.rows.count < 20 || lines.withLock({ $0 }) < 20 {
                try await Task.sleep(for: .milliseconds(2))
            }
            group.cancelAll()
            try await group.waitForAll()
        }
        #expect(moving.rows == (1...20).map { [$0, 0, 0, 0, 0, 0, 0, 0, $0] } && holding.rows == moving.rows)
    }
}
