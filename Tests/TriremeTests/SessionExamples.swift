// The examples of sessions and timers. The pages in docs/coding quote them word for word (DocumentedCodeTests).
import Testing
import Trireme

@Suite(.serialized, .timeLimit(.minutes(5))) struct SessionExamples {
    /// One lock. A command takes it for 100 ms if it is free, and the reply is a fencing token.
    struct Lock: StateMachine {
        var holder: UInt64?
        var timers = Timers()

        mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
            batch.forEachWithContext(replies: &replies) { _, context, reply in
                guard holder == nil, let session = context.session else { return }
                holder = session
                timers.set(session, at: batch.timestamp + 100_000)
                reply.append(context.position.slot)
                reply.append(context.position.index)
            }
        }

        var nextTimer: UInt64? { timers.next }
        mutating func fire(at moment: Moment) {
            while timers.takeDue(at: moment.timestamp) != nil { holder = nil }
        }
        mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, at moment: Moment) {
            if timers.cancel(session) { holder = nil }
        }

        func snapshot(to writer: inout SnapshotWriter) throws {
            try writer.write(holder ?? 0)
            try timers.write(to: &writer)
        }
        mutating func restore(from reader: inout SnapshotReader) throws {
            let session: UInt64 = try reader.read()
            holder = session == 0 ? nil : session
            timers = try Timers(from: &reader)
        }
        var digest: UInt64 { timers.digest }
    }

    /// What the lock protects. It refuses a holder whose lock has gone to somebody else.
    struct Storage {
        var newestToken: CommandPosition?

        mutating func admits(_ token: CommandPosition) -> Bool {
            guard newestToken ?? token <= token else { return false }
            newestToken = token
            return true
        }
    }

    func takeLock(_ session: Session) async throws -> CommandPosition {
        while true {
            let (reply, position) = try await session.submitWithPosition([])
            if !reply.isEmpty { return position }
            try await Task.sleep(for: .milliseconds(10))
        }
    }

    private let cluster = TestCluster(durability: .memory)
    /// Adds 1 to account 7 of the ledger.
    private let order: [UInt8] = [7, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0]

    private func start(_ machine: some StateMachine & Sendable = Ledger()) async throws -> [Replica] {
        for id in 0..<3 { try await cluster.start(id, format: true, machine) }
        return (0..<3).map { cluster.replicas[$0]! }
    }

    @Test func aSessionSubmitsAndCloses() async throws {
        let replicas = try await start()
        let session = try await replicas[0].openSession(idle: .seconds(300))
        try session.use(replicas)
        let reply = try await session.submit(order)
        try await session.close()
        #expect(reply.first == 1)
    }

    @Test func aRequestGoesOnAtAnotherReplica() async throws {
        let replicas = try await start()
        let (session, otherReplica) = (try await replicas[0].openSession(), replicas[1])
        var replies = [try await session.submit(order)]
        replicas[0].stop()
        let request = try session.prepare(order)
        do {
            replies.append(try await session.submit(request, timeout: .milliseconds(500)))
        } catch {
            guard error.code == .outcomeUnknown || error.code == .stopped else { throw error }
            try session.use([otherReplica])
            replies.append(try await session.submit(request))
        }
        #expect(replies.map(\.first) == [1, 2])
        var isLate = false
        func print(_ text: String) { isLate = true }
        do {
            replies.append(try await session.submit(order, deadline: .after(.milliseconds(5))))
        } catch {
            guard error.code == .expired else { throw error }
            print("too late: it was not executed, and will not be")
        }
        #expect(try await session.submit(order).first == (isLate ? 3 : 4))
    }

    @Test func theFastClientNumbersItsCommands() async throws {
        let replica = try await start()[0]
        let session = try await replica.openSession()
        var failed: [UInt64] = []
        var numbers = SessionNumbers(session.id)
        var client = try replica.client()
        while numbers.oldestUnanswered < 1_000 {
            while numbers.nextNumber < 1_000, let id = numbers.next {
                guard (try? client.submit(order.span.bytes, id: id, tag: id.number)) != nil else { break }
                numbers.noteSubmitted()
            }
            client.collect(waitingAtMost: .seconds(1)) { number, outcome in
                if case .reply = outcome { numbers.noteAnswered(number) } else { failed.append(number) }
            }
            guard failed.isEmpty, !client.isStopped else { break }
        }
        #expect(failed.isEmpty && numbers.unanswered.isEmpty)
        #expect(try await replica.submit(order).prefix(2) == [233, 3])
    }

    @Test func aGatewaySubmitsTheCommandsOfManySessionsAtOnce() async throws {
        let replica = try await start()[0]
        var sessions: [Session] = []
        for _ in 0..<3 { sessions.append(try await replica.openSession()) }
        // More than a batch holds.
        let count = 6_000
        var ids = (0..<count).map {
            CommandID(session: sessions[$0 % 3].id, number: UInt64($0 / 3), oldestUnanswered: 0)
        }
        let commands = Array(repeatElement(order, count: count).joined())
        var client = try replica.client()
        func submit(_ range: Range<Int>) throws(TriremeError) -> Int {
            try client.submit(
                commands.span.bytes.extracting(first: 16 * range.count), each: 16, ids: ids.span.extracting(range),
                deadline: .after(.seconds(100)), tag: UInt64(range.lowerBound))
        }
        // The second pass retries them all, and gets the same replies.
        for _ in 0..<2 {
            var (sent, replies) = (0, [Int]())
            while replies.count < count, !client.isStopped {
                sent += (try? submit(sent..<count)) ?? 0
                client.collect(waitingAtMost: .milliseconds(10)) { tag, outcome in
                    guard case .reply(let bytes) = outcome else { return replies.append(-1) }
                    replies.append(Int(bytes[0]) + Int(bytes[1]) << 8 - Int(tag))
                }
            }
            #expect(Set(replies) == [1], "each command has its own place in the count")
        }
        ids[70] = CommandID(session: sessions[0].id, number: 1, oldestUnanswered: 2)
        #expect(try submit(0..<100) == 70)
        let invalid = #expect(throws: TriremeError.self) { try submit(70..<100) }
        #expect(invalid?.code == .invalidArgument)
        let mismatch = #expect(throws: TriremeError.self) {
            try client.submit(commands.span.bytes, each: 16, ids: ids.span.extracting(first: 2), tag: 0)
        }
        #expect(mismatch?.message.hasPrefix("6000 commands were submitted with 2 ids") == true)
    }

    @Test func aFormerHolderIsFencedOff() async throws {
        let replicas = try await start(Lock())
        var storage = Storage()
        let first = try await takeLock(replicas[0].openSession())
        let isFirstAdmitted = storage.admits(first)
        // The first holder pauses until its lock has run out.
        let second = try await takeLock(replicas[1].openSession())
        #expect([isFirstAdmitted, storage.admits(second), storage.admits(first)] == [true, true, false])
    }
}
