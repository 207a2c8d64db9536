// Both ends of the client protocol, for `make fuzz`. An input is what follows the greeting.
import TriremeClient
import TriremeClientProtocol

private let position = FeedPosition(cluster: ClusterID(high: 1, low: 2), slot: 3, index: 4, number: 5)

private struct Typed: ReplicatedService {
    indirect enum Command: Evolving {
        case put([String: Set<Int8>], InlineArray<2, Float>, note: String?)
        case nested(Command?)
        static var edits: [TypeEdit] { [.added("put.note"), .retired("gone")] }
    }
    var sums: [Int: Double] = [:]
    mutating func execute(_ command: Command, in context: inout Context) -> Int? { nil }
}
private let schema = try! ServiceSchema(Typed.self)

private func written(_ write: (StreamBuffer, Items) -> Void) -> [UInt8] {
    let buffer = StreamBuffer()
    [UInt8]([1, 0, 0, 0, 9, 3, 0, 0, 0, 7, 7, 7]).withUnsafeBytes { bytes in
        for items in [Items(count: 2, each: 0, bytes: bytes), Items(count: 3, each: 4, bytes: bytes)] {
            write(buffer, items)
        }
    }
    return withExtendedLifetime(buffer) { Array(buffer.bytes) }
}

let exampleClientMessages = written { buffer, items in
    let messages: [ClientMessage] = [
        .hello(user: [97], secret: [98], statusMilliseconds: 300),
        .commands(CommandHeader(session: 1, number: 2, oldestUnanswered: 1, deadline: 0), items),
        .reads(.local, items), .openSession(idleMicroseconds: 50_000), .keepAlive(session: 1, oldestUnanswered: 2),
        .closeSession(1), .hold(HoldRequest("a", of: .events, after: position, boundBytes: 1)),
        .registerCall(id: 1, [1]),
        .subscribe(id: 1, .events, .after(position)), .unsubscribe(id: 1), .awaitTime(id: 1, time: 7),
        .hello(user: [], secret: [], statusMilliseconds: 0, .map),
        .hello(user: [], secret: [], statusMilliseconds: 0, wantsSchema: true),
        .hello(user: [], secret: [], statusMilliseconds: 0, .cluster(position.cluster)),
        .hello(
            user: [], secret: [], statusMilliseconds: 0, .cluster(position.cluster), wantsSchema: true,
            claimsRanges: true),
    ]
    for message in messages { message.write(to: buffer) }
}

let exampleReplicaMessages = written { buffer, items in
    let entry = FeedEntry(position: position, timestamp: 1, session: 2, version: 1, value: items.bytes)
    let halves = [0...99, 100...16_383].enumerated().map {
        ShardMap.Entry(id: $0, cluster: position.cluster, ranges: [$1], addresses: ["a:1", "b:2"])
    }
    let messages: [ReplicaMessage] = [
        .map(try! ShardMap(cluster: position.cluster, shards: halves)), .passed(id: 0, time: 1),
        .status(.ready, clock: 5), .members([MemberAddress(id: 0, address: "a:1")]),
        .replies(.commands, slot: 1, index: 0, items),
        .replies(.local, slot: 1, index: 0, items),
        .failure(.commands, mayBeExecuted: false, TriremeError(.sessionEnded, "x")),
        .failure(.session, mayBeExecuted: false, TriremeError(.tooManySessions, "x")),
        .subscribed(id: 0, after: position),
        .entry(id: 0, entry), .subscriptionEnded(id: 0, TriremeError(.trimmed, "x")),
        .schemas([schema.stored]), .refusal(.commands, .unfit),
        .refusal(.local, .notice(.moved(RangePlaces.Run(0...9, shard: 1, epoch: 2)))),
    ]
    for message in messages { message.write(to: buffer) }
}

private func eachFrame(of bytes: [UInt8], _ body: (UInt32, UnsafeRawBufferPointer) throws -> Void) {
    bytes.withUnsafeBytes { bytes in
        var rest = bytes
        while let frame = Frame(rest), let whole = frame.body {
            try? body(frame.kind, whole)
            rest = UnsafeRawBufferPointer(rebasing: rest[frame.totalBytes...])
        }
    }
}

/// What decodes has the same length when it is written again, and its items fill their bytes.
func takeClientMessages(_ bytes: [UInt8]) {
    eachFrame(of: bytes) { kind, body in
        let (message, again) = (try ClientMessage(kind: kind, body: body), StreamBuffer())
        message.write(to: again)
        precondition(again.count == ClientProtocol.headerBytes + body.count)
        switch message {
        case .commands(_, var items), .reads(_, var items):
            while items.count > 0 { items.removeFirst(items.prefix(2).count) }
            precondition(items.bytes.isEmpty)
        default: break
        }
    }
}

/// Any schema that decodes can be compared, shown, and used to read commands.
private func compare(_ other: ServiceSchema) {
    _ = (try? schema.check(after: other), try? other.check(after: schema), other.json)
    let (check, command) = (CommandCheck(), try! Wire().encode(Typed.Command.nested(.put([:], [0, 1], note: "n"))))
    check.follow(other, own: schema)
    _ = (try? check.admit(command), CommandPrinter(other).json(command))
}

/// Whatever a replica says, each tag comes back exactly once.
func takeReplicaMessages(_ bytes: [UInt8]) {
    let conversation = Conversation(RemoteSettings(addresses: []))
    var (route, clock, tags) = (Route(seeds: [Endpoint("a:1")!], salt: 1), ReplicaClock(), [UInt64]())
    let note: Conversation.Outcomes = { tag, _, _ in tags.append(tag) }
    func take(_ message: ReplicaMessage) throws {
        defer { _ = conversation.write(to: StreamBuffer(), now: 1 << 40, clock: clock) }
        if case .members(let members) = message {
            route.learn(hints: members)
            return route.learn(members)
        }
        if case .map(let map) = message {
            let owner = map.shards[map.place(ofRange: KeyRange.count - 1)]
            return precondition(RemoteSettings(addresses: ["a:1"]).ofShard(owner).cluster == owner.cluster)
        }
        if case .schemas(let schemas) = message { return schemas.compactMap(ServiceSchema.init).forEach(compare) }
        if case .status(_, let time) = message { return clock.note(time, now: 1_000) }
        _ = try conversation.take(message, of: position.cluster, entries: { _, _ in }, note)
        _ = conversation.takeUnread(limit: .max, note)
    }
    [UInt8](repeating: 1, count: 8).withUnsafeBytes { eight in
        _ = try? conversation.add(
            eight, count: 8, RequestTerms(deadline: Deadline(word: Deadline.localBit | 99)), tag: 0)
        _ = try? conversation.add(eight, count: 8, RequestTerms(strength: .local), tag: 8)
        try? conversation.subscribe(to: .events, from: .oldestKept, tag: 16)
        conversation.ask(tag: 16, beyond: 5)
        _ = conversation.write(to: StreamBuffer(), now: 1 << 40, clock: clock)
        try? take(.replies(.session, slot: 0, index: 0, Items(count: 1, each: 8, bytes: eight)))
    }
    eachFrame(of: bytes) { try take(ReplicaMessage(kind: $0, body: $1)) }
    conversation.giveUpAll(TriremeError(.stopped, ""))
    _ = conversation.takeSettled(limit: .max, note)
    precondition(tags.sorted() == Array(0...16) && conversation.outstanding == 0)
}
