// A client's conversation against a model of a cluster, under faults that a seed draws.
import Testing
import TriremeClient
import TriremeClientProtocol
import TriremeTyped

private let cluster = ClusterID(high: 1, low: 2)

/// A command begins with its tag, and its reply is the command itself.
private struct ModelCluster {
    var sessions: [UInt64: (oldest: UInt64, replies: [UInt64: [UInt8]])] = [:]
    var opened: UInt64 = 0
    var executions: [UInt64: Int] = [:]
    var refuses = false
    /// A session keeps this refusal as an empty reply.
    var isLocked = false

    /// Takes one message of a connection, and returns whether there was one.
    mutating func serve(_ requests: StreamBuffer, to answers: StreamBuffer) throws -> Bool {
        guard let frame = Frame(requests.bytes), let body = frame.body else { return false }
        defer { requests.removeFirst(frame.totalBytes) }
        func answer(
            _ queue: RequestQueue, _ body: (_ reply: ([UInt8]) -> Void, _ fail: (TriremeError.Code) -> Void) -> Void
        ) {
            var writer = RepliesWriter(queue, to: answers)
            body(
                {
                    guard $0.isEmpty, queue != .keepAlive else {
                        return $0.withUnsafeBytes { writer.append($0, slot: 1, index: 0) }
                    }
                    writer.finish()
                    ReplicaMessage.refusal(queue, .notice(.locked)).write(to: answers)
                },
                {
                    writer.finish()
                    ReplicaMessage.failure(queue, mayBeExecuted: false, TriremeError($0, "")).write(to: answers)
                })
            writer.finish()
        }
        switch try ClientMessage(kind: frame.kind, body: body) {
        case .openSession:
            opened += 1
            sessions[opened] = (0, [:])
            answer(.session) { reply, _ in reply(withUnsafeBytes(of: opened, Array.init)) }
        case .keepAlive(let session, _):
            answer(.keepAlive) { reply, fail in sessions[session] == nil ? fail(.sessionEnded) : reply([]) }
        case .reads(let strength, var items):
            answer(RequestQueue(strength)) { reply, _ in
                while items.count > 0 { reply(Array(items.removeFirst().prefix(isLocked ? 0 : .max))) }
            }
        case .commands(let header, var items):
            answer(.commands) { reply, fail in
                for number in header.number..<header.number + UInt64(items.count) {
                    switch execute(Array(items.removeFirst()), number, header) {
                    case .success(let bytes): reply(bytes)
                    case .failure(let error): fail(error.code)
                    }
                }
            }
        default: Issue.record("the client sent what nobody asked for")
        }
        return true
    }

    private mutating func execute(_ command: [UInt8], _ number: UInt64, _ header: CommandHeader) -> Result<
        [UInt8], TriremeError
    > {
        guard !refuses else { return .failure(TriremeError(.notPermitted, "")) }
        guard let oldest = sessions[header.session]?.oldest else { return .failure(TriremeError(.sessionEnded, "")) }
        sessions[header.session]?.oldest = max(oldest, header.oldestUnanswered)
        guard number >= oldest else { return .failure(TriremeError(.numberRetired, "")) }
        if let kept = sessions[header.session]?.replies[number] { return .success(kept) }
        sessions[header.session]?.replies[number] = isLocked ? [] : command
        guard !isLocked else { return .success([]) }
        executions[tag(of: command), default: 0] += 1
        return .success(command)
    }
}

private func tag(of bytes: [UInt8]) -> UInt64 { bytes.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) } }

private final class World {
    enum Result { case reply, refused, unknown }

    var dice: Dice
    var model = ModelCluster()
    let conversation: Conversation
    var (requests, answers) = (StreamBuffer(), StreamBuffer())
    /// What ended connections had sent. It may be executed at any later time.
    var strays: [StreamBuffer] = []
    var now: UInt64 = 0
    var submitted: [[UInt8]] = []
    var commands: [UInt64] = []
    var results: [UInt64: Result] = [:]
    var order: [UInt64] = []
    var waitsForLocks = false

    init(seed: UInt64, reportsSessionEnd: Bool = true) {
        dice = Dice(state: seed)
        var settings = RemoteSettings(addresses: [])
        (settings.outstanding, settings.reportsSessionEnd) = (200, reportsSessionEnd)
        conversation = Conversation(settings)
    }

    func submit() {
        let (count, length) = (
            dice.below(2) == 0 ? 1 : 1 + dice.below(20), dice.below(40) == 0 ? 9_000 : 8 + dice.below(3)
        )
        let first = UInt64(submitted.count)
        let items = (first..<first + UInt64(count)).map {
            withUnsafeBytes(of: $0, Array.init) + repeatElement(7, count: length - 8)
        }
        let isRead = dice.below(4) == 0
        let terms =
            isRead
            ? RequestTerms(strength: .local, waitsForLock: waitsForLocks)
            : RequestTerms(deadline: dice.below(9) == 0 ? .at(5) : nil, waitsForLock: waitsForLocks)
        let taken = Array(items.joined()).withUnsafeBytes {
            (try? conversation.add($0, count: count, terms, tag: first)) ?? 0
        }
        submitted += items.prefix(taken)
        if !isRead { commands += first..<first + UInt64(taken) }
    }

    func note(_ tag: UInt64, _ outcome: RawOutcome, _: CommandPosition?) {
        #expect(results[tag] == nil, "tag \(tag) came back twice")
        order.append(tag)
        switch outcome {
        case .reply(let bytes):
            #expect(Array(bytes) == submitted[Int(tag)])
            results[tag] = .reply
        case .refused: results[tag] = .refused
        case .unknown: results[tag] = .unknown
        }
    }

    func collect(limit: Int) throws {
        guard conversation.takeSettled(limit: .max, note) == 0, conversation.takeUnread(limit: limit, note) == 0 else {
            return
        }
        guard let frame = Frame(answers.bytes), let body = frame.body else { return }
        // The replies stay in the buffer, and the model must not write over them.
        let copy = UnsafeMutableRawBufferPointer.allocate(byteCount: body.count, alignment: 1)
        copy.copyMemory(from: body)
        exchange(&lastMessage, with: copy)?.deallocate()
        answers.removeFirst(frame.totalBytes)
        _ = try conversation.take(
            try ReplicaMessage(kind: frame.kind, body: .init(copy)), of: cluster, entries: { _, _ in }, note)
    }
    private var lastMessage: UnsafeMutableRawBufferPointer?
    deinit { lastMessage?.deallocate() }

    /// Sends, serves and collects all that is due.
    func exchangeAll() throws {
        _ = conversation.write(to: requests, now: now, clock: ReplicaClock())
        while try model.serve(requests, to: answers) {}
        repeat { try collect(limit: .max) } while answers.count > 0 || conversation.hasUnread
    }

    /// - Parameter isHarsh: sessions expire, replicas refuse, and the client gives up.
    func run(isHarsh: Bool) throws {
        for _ in 0..<600 {
            if waitsForLocks, dice.below(30) == 0 { model.isLocked.toggle() }
            switch dice.below(100) {
            case 0..<15: submit()
            case 15..<30: _ = conversation.write(to: requests, now: now, clock: ReplicaClock())
            case 30..<50: _ = try model.serve(requests, to: answers)
            case 50..<88: try collect(limit: 1 + dice.below(30))
            case 88..<91:
                strays.append(exchange(&requests, with: StreamBuffer()))
                answers = StreamBuffer()
                conversation.disconnect(at: now)
            case 91..<95:
                if !strays.isEmpty { _ = try model.serve(strays[dice.below(strays.count)], to: StreamBuffer()) }
            case 95: now += waitsForLocks ? 20_000_000 : 25_000_000_000
            case 96...97 where isHarsh: model.sessions = [:]
            case 98 where isHarsh: model.refuses = dice.below(3) == 0
            case 99 where isHarsh: conversation.wait(1, timeout: 1, unserved: 0) { TriremeError(.unavailable, "") }
            default: break
            }
        }
        (model.refuses, model.isLocked) = (false, false)
        for _ in 0..<5_000 where conversation.outstanding > 0 {
            now += 1_000_000
            _ = conversation.write(to: requests, now: now, clock: ReplicaClock())
            _ = try model.serve(requests, to: answers)
            try collect(limit: .max)
        }
        for stray in strays + [requests] { while try model.serve(stray, to: StreamBuffer()) {} }
        #expect(results.count == submitted.count)
        let isCommand = Set(commands)
        #expect(waitsForLocks || order.filter(isCommand.contains) == commands)
    }
}

@Suite struct ConversationTests {
    @Test(arguments: [false, true]) func lostConnectionsCostNothingButTime(withLocks: Bool) throws {
        for seed in 0..<20 as Range<UInt64> {
            let world = World(seed: seed)
            world.waitsForLocks = withLocks
            try world.run(isHarsh: false)
            #expect(world.results.values.allSatisfy { $0 == .reply }, "seed \(seed)")
            #expect(world.commands.allSatisfy { world.model.executions[$0] == 1 }, "seed \(seed)")
        }
    }

    @Test(arguments: [false, true]) func everyOutcomeIsTrueWhenSessionsExpireAndTheClientGivesUp(withLocks: Bool) throws
    {
        var seen: Set<World.Result?> = []
        for seed in 0..<80 as Range<UInt64> {
            let world = World(seed: seed)
            world.waitsForLocks = withLocks
            try world.run(isHarsh: true)
            let wrong = world.commands.first { tag in
                let count = world.model.executions[tag] ?? 0
                seen.insert(world.results[tag])
                return world.results[tag] == .unknown ? count > 1 : count != (world.results[tag] == .reply ? 1 : 0)
            }
            #expect(wrong == nil, "seed \(seed)")
        }
        #expect(seen == [.reply, .refused, .unknown])
    }

    @Test func aLockThatStaysEndsTheWaitAfterTenSecondsAndFewAttempts() throws {
        let world = World(seed: 0)
        world.model.isLocked = true
        for waits in [false, true] {
            _ = try [UInt8](repeating: 0, count: 8).withUnsafeBytes {
                try world.conversation.add(
                    $0, count: 1, RequestTerms(deadline: nil, waitsForLock: waits), tag: waits ? 1 : 0)
            }
        }
        while world.results[1] == nil, world.now < 20_000_000_000 {
            world.now += 1_000_000
            try world.exchangeAll()
        }
        #expect(world.order == [0, 1] && world.results[1] == .refused && world.now / 100_000_000 == 100)
        #expect((300..<500).contains(world.model.sessions[1]?.replies.count ?? 0))
    }

    @Test func largeCommandsAtALockDoNotFloodTheLog() throws {
        let world = World(seed: 0)
        world.model.isLocked = true
        _ = try [UInt8](repeating: 0, count: 10 * 100_000).withUnsafeBytes {
            try world.conversation.add($0, count: 10, RequestTerms(deadline: nil, waitsForLock: true), tag: 0)
        }
        while world.now < 2_000_000_000 {
            world.now += 5_000_000
            try world.exchangeAll()
        }
        #expect((150..<250).contains(world.model.sessions[1]?.replies.count ?? 0))
        world.now += 1_000_000_000
        _ = world.conversation.write(to: world.requests, now: world.now, clock: ReplicaClock())
        #expect(world.conversation.lockWaiterCount == 10)
    }

    @Test func aShardThatIsDownRefusesOnlyWhatFindsNoRoom() throws {
        let world = World(seed: 0)
        func add(from tag: UInt64) -> Int? {
            [UInt8](repeating: 0, count: 8 * 300).withUnsafeBytes {
                try? world.conversation.add($0, count: 300, RequestTerms(deadline: nil), tag: tag)
            }
        }
        #expect(add(from: 0) == 200 && add(from: 200) == nil)
        world.conversation.failsFast = true
        #expect(add(from: 200) == 200 && add(from: 400) == nil)
        #expect(world.conversation.takeShed(limit: .max, world.note) == 200)
        #expect(world.order == Array(200..<400) && world.results.values.allSatisfy { $0 == .refused })
        #expect(world.conversation.outstanding == 200)
    }

    @Test func theNextCommandsLearnOfASessionThatHasEndedWhileIdle() throws {
        let world = World(seed: 0)
        func submit(_ tag: UInt64) throws {
            world.submitted.append(withUnsafeBytes(of: tag, Array.init))
            _ = try world.submitted[Int(tag)].withUnsafeBytes {
                try world.conversation.add($0, count: 1, RequestTerms(deadline: nil), tag: tag)
            }
            _ = world.conversation.write(to: world.requests, now: world.now, clock: ReplicaClock())
        }
        try submit(0)
        for _ in 0..<2 { try world.exchangeAll() }
        (world.model.sessions, world.now) = ([:], 100_000_000_000)
        try world.exchangeAll()
        for tag in 1...2 as ClosedRange<UInt64> { try submit(tag) }
        try world.exchangeAll()
        try submit(3)
        for _ in 0..<2 { try world.exchangeAll() }
        #expect((0...3).map { world.results[$0] } == [.reply, .refused, .refused, .reply])
        #expect(world.model.executions == [0: 1, 3: 1])
    }

    /// A host's client for other hosts renews its session without telling anybody.
    @Test(arguments: [true, false]) func aKeepAliveDoesNotMoveACommandInDoubtToANewSession(reportsEnd: Bool) throws {
        let world = World(seed: 0, reportsSessionEnd: reportsEnd)
        func write() { _ = world.conversation.write(to: world.requests, now: world.now, clock: ReplicaClock()) }
        func settle() throws {
            while try world.model.serve(world.requests, to: world.answers) {}
            for _ in 0..<9 { try world.collect(limit: .max) }
        }
        world.submitted = [[UInt8](repeating: 0, count: 8)]
        _ = try world.submitted[0].withUnsafeBytes {
            try world.conversation.add($0, count: 1, RequestTerms(deadline: nil), tag: 0)
        }
        write()
        try settle()
        write()
        _ = try world.model.serve(world.requests, to: StreamBuffer())
        (world.model.sessions, world.now) = ([:], 100_000_000_000)
        world.conversation.disconnect(at: world.now)
        // A full output holds the command back, so the keep-alive goes first.
        [UInt8](repeating: 0, count: 1 << 20).withUnsafeBytes { world.requests.append($0) }
        write()
        world.requests.removeFirst(1 << 20)
        for _ in 0..<3 {
            try settle()
            write()
        }
        #expect(world.results[0] == .unknown && world.model.executions[0] == 1)
    }

    /// The shard answers command 0. Commands 1 and 2 reach it, and 3 names no key.
    @Test(arguments: ["goodbye", "broken", "broken before"]) func onlyUntakenCommandsLeaveARemovedShard(ending: String)
        throws
    {
        let world = World(seed: 0)
        var moved: [UInt64: Int] = [:]
        world.conversation.onMoved = { moved[$0.tag] = $0.range }
        func write() { _ = world.conversation.write(to: StreamBuffer(), now: world.now, clock: ReplicaClock()) }
        for tag in 0..<4 as Range<UInt64> {
            world.submitted.append(withUnsafeBytes(of: tag, Array.init))
            _ = try withUnsafeBytes(of: tag) {
                try world.conversation.add(
                    $0, count: 1, RequestTerms(deadline: nil), tag: tag, range: tag < 3 ? 70 + Int(tag) : nil)
            }
            while world.results[0] == nil { try world.exchangeAll() }
        }
        write()
        if ending == "broken before" {
            world.conversation.disconnect(at: world.now)
            write()
        }
        #expect([70, 71, 72, 73].filter { range in world.conversation.hasRequest { $0 == range } } == [71, 72])
        if ending != "broken" { world.conversation.noteUntaken() }
        world.conversation.disconnect(at: world.now)
        world.conversation.giveUpAll(.removed(shard: 1))
        try world.collect(limit: .max)
        #expect(moved == (ending == "goodbye" ? [1: 71, 2: 72] : [:]))
        #expect(
            world.results
                == (ending == "goodbye"
                    ? [0: .reply, 3: .refused] : [0: .reply, 1: .unknown, 2: .unknown, 3: .unknown]))
    }

    @Test(arguments: [false, true]) func anOverloadRefusesAllCommandsOrNone(isAfterFailover: Bool) throws {
        let world = World(seed: 0)
        for tag in 0..<3 as Range<UInt64> {
            world.submitted.append(withUnsafeBytes(of: tag, Array.init))
            _ = try withUnsafeBytes(of: tag) {
                try world.conversation.add($0, count: 1, RequestTerms(deadline: nil), tag: tag)
            }
            while world.results[0] == nil { try world.exchangeAll() }
            guard tag == 1 else { continue }
            _ = world.conversation.write(to: StreamBuffer(), now: world.now, clock: ReplicaClock())
            if isAfterFailover { world.conversation.disconnect(at: world.now) }
        }
        world.conversation.noteUntaken()
        world.conversation.disconnect(at: world.now)
        #expect(world.conversation.refuseUntaken(TriremeError(.overloaded, "")) != isAfterFailover)
        for _ in 0..<4 { try world.exchangeAll() }
        #expect(
            world.results
                == (isAfterFailover ? [0: .reply, 1: .reply, 2: .reply] : [0: .reply, 1: .refused, 2: .refused]))
    }

    @Test func sessionsThatExpireAtOnceEndInTheTimeout() throws {
        let world = World(seed: 0)
        _ = try [UInt8](repeating: 0, count: 8).withUnsafeBytes {
            try world.conversation.add($0, count: 1, RequestTerms(deadline: nil), tag: 0)
        }
        for _ in 0..<30 {
            _ = world.conversation.write(to: world.requests, now: 0, clock: ReplicaClock())
            while try world.model.serve(world.requests, to: world.answers) { world.model.sessions = [:] }
            try world.collect(limit: .max)
            world.conversation.wait(1, timeout: 10, unserved: 0) { TriremeError(.unavailable, "") }
        }
        #expect(world.results[0] != nil)
    }

    @Test func manyReadsDoNotStarveACommand() throws {
        let world = World(seed: 0)
        let bytes = [UInt8](repeating: 0, count: 100 * 60_000)
        world.submitted = Array(repeating: Array(bytes[..<60_000]), count: 101)
        try bytes.withUnsafeBytes { bytes in
            _ = try world.conversation.add(
                .init(rebasing: bytes[..<60_000]), count: 1, RequestTerms(deadline: nil), tag: 0)
            _ = try world.conversation.add(bytes, count: 100, RequestTerms(strength: .linearizable), tag: 1)
        }
        for _ in 0..<2 {
            _ = world.conversation.write(to: world.requests, now: 0, clock: ReplicaClock())
            while try world.model.serve(world.requests, to: world.answers) {}
            for _ in 0..<40 { try world.collect(limit: .max) }
        }
        #expect(world.results[0] == .reply && world.results.count < 20)
    }

    @Test func aReadStallsTwoReplicasAtMost() throws {
        let world = World(seed: 0)
        _ = try [UInt8](repeating: 0, count: 8).withUnsafeBytes {
            try world.conversation.add($0, count: 1, RequestTerms(strength: .local), tag: 0)
        }
        for expected in [nil, World.Result.refused] {
            _ = world.conversation.write(to: StreamBuffer(), now: 0, clock: ReplicaClock())
            world.conversation.noteStuckReplica()
            world.conversation.disconnect(at: 0)
            try world.collect(limit: .max)
            #expect(world.results[0] == expected)
        }
    }

    @Test func aSubscriptionGoesOnAfterItsLastEntry() throws {
        let (conversation, output) = (Conversation(RemoteSettings(addresses: [])), StreamBuffer())
        try conversation.subscribe(to: .events, from: .oldestKept, tag: 9)
        _ = conversation.write(to: StreamBuffer(), now: 0, clock: ReplicaClock())
        let position = FeedPosition(cluster: cluster, slot: 4, index: 1, number: 0)
        let entry = FeedEntry(
            position: position, timestamp: 0, session: nil, version: 1,
            value: UnsafeRawBufferPointer(start: nil, count: 0))
        var tags: [UInt64] = []
        _ = try conversation.take(
            .entry(id: 0, entry), of: cluster, entries: { tag, _ in tags.append(tag) }, { _, _, _ in })
        conversation.disconnect(at: 0)
        _ = conversation.write(to: output, now: 0, clock: ReplicaClock())
        let frame = try #require(Frame(output.bytes))
        guard case .subscribe(_, .events, .after(position)) = try ClientMessage(kind: frame.kind, body: frame.body!)
        else {
            throw Malformed("it does not go on after the entry")
        }
        conversation.unsubscribe(tag: 9)
        _ = try conversation.take(
            .entry(id: 0, entry), of: cluster, entries: { tag, _ in tags.append(tag) }, { _, _, _ in })
        #expect(tags == [9] && conversation.takeSettled(limit: 9) { _, _, _ in } == 1 && conversation.outstanding == 0)
    }

    @Test func neitherAFatalReadNorAnAbandonedOneGoesToTheNextReplica() throws {
        for seed in 0..<40 as Range<UInt64> {
            let world = World(seed: seed)
            for _ in 0..<20 { world.submit() }
            let reads = (0..<UInt64(world.submitted.count)).filter { !world.commands.contains($0) }
            _ = world.conversation.write(to: world.requests, now: 0, clock: ReplicaClock())
            while try world.model.serve(world.requests, to: world.answers) {}
            for _ in 0..<seed % 6 { try world.collect(limit: 2) }
            let open = reads.filter { world.results[$0] == nil }.shuffled(using: &world.dice)
            guard open.count >= 2 else { continue }
            world.conversation.abandonRead(tag: open[1])
            world.conversation.disconnect(at: 0, fatal: [FatalRead(world.submitted[Int(open[0])])])
            world.answers = StreamBuffer()
            for _ in 0..<10 { try world.exchangeAll() }
            #expect(reads.filter { world.results[$0] != .reply } == open.prefix(2).sorted(), "seed \(seed)")
            #expect(world.order.filter { reads.contains($0) && $0 != open[1] } == reads.filter { $0 != open[1] })
            #expect(world.conversation.outstanding == 0)
        }
    }

    @Test func aLongReadIsFatalOnlyIfItsReplicaDiesOrStallsInIt() {
        var suspects = SuspectReads()
        let (first, second) = (FatalRead([1]), FatalRead([2]))
        func fatal(isBroken: Bool = false) -> [FatalRead] { suspects.fatal(isBroken: isBroken, stall: 500) }
        func movesOn(to read: FatalRead, at time: UInt64) -> Bool {
            suspects.note(read)
            return suspects.noteStatus(now: time)
        }
        #expect(movesOn(to: first, at: 0) && fatal().isEmpty && fatal(isBroken: true) == [first])
        #expect(!movesOn(to: first, at: 500) && fatal() == [first])
        #expect(movesOn(to: second, at: 600) && fatal().isEmpty)
        #expect(!movesOn(to: second, at: 5_000_000_000) && suspects.fatal(isBroken: false, stall: .max) == [second])
        suspects.note(first)
        suspects.noteGoodbye()
        #expect(fatal(isBroken: true) == [first])
    }

    @Test func aStallCountsAgainstReadsUntilTheyEndOrItIsOld() {
        var suspects = SuspectReads()
        func mayStall(second: UInt64, isStuck: Bool = false, hasReads: Bool = true) -> Bool {
            _ = suspects.noteStatus(now: second * 1_000_000_000, isStuck: isStuck, hasReadsInFlight: hasReads)
            return suspects.mayStall(isBroken: false)
        }
        #expect(!mayStall(second: 0) && mayStall(second: 1, isStuck: true) && mayStall(second: 6))
        #expect(!mayStall(second: 12))
        #expect(mayStall(second: 13, isStuck: true) && !mayStall(second: 14, hasReads: false) && !mayStall(second: 15))
    }

    @Test func aReadIsGivenUpWithItsThirdReplica() throws {
        let world = World(seed: 0)
        _ = try [UInt8(1)].withUnsafeBytes {
            try world.conversation.add($0, count: 1, RequestTerms(strength: .local), tag: 0)
        }
        for replica in 1...3 {
            _ = world.conversation.write(to: world.requests, now: 0, clock: ReplicaClock())
            world.conversation.noteLostReplica()
            world.conversation.disconnect(at: 0)
            #expect(world.conversation.takeSettled(limit: 1, world.note) == (replica == 3 ? 1 : 0))
        }
    }
}
