// What a replica sends (docs/reference/client-protocol.md).
import TriremeConfiguration
import TriremeRequests
import TriremeTyped
import TriremeWire

package struct MemberAddress: Equatable, Sendable {
    package let id: UInt32
    /// HOST:PORT; empty while the replica does not know it.
    package let address: String

    package init(id: UInt32, address: String) { (self.id, self.address) = (id, address) }
}

package enum ReplicaHealth: UInt32, Sendable {
    case notReady, ready
    /// Its state machine has not returned from a call.
    case stuck
}

package enum ReplicaMessage {
    case welcome(ClusterID, ReplicaHealth, clock: UInt64, [MemberAddress])
    /// - Parameter clock: microseconds of the replica's monotonic clock.
    case status(ReplicaHealth, clock: UInt64)
    case members([MemberAddress])
    /// The indexes of commands count up from the first one's. Reads share one.
    case replies(RequestQueue, slot: UInt64, index: UInt32, Items)
    case failure(RequestQueue, mayBeExecuted: Bool, TriremeError)
    case subscribed(id: UInt64, after: FeedPosition)
    case entry(id: UInt64, FeedEntry<UnsafeRawBufferPointer>)
    case subscriptionEnded(id: UInt64, TriremeError)
    case goodbye(TriremeError)
    /// The only answer to a hello for the map.
    case map(ShardMap)
    /// No later entry of the subscription has an earlier time.
    case passed(id: UInt64, time: UInt64)

    /// The one that decides about commands, and then that of the replica's program if it is another one.
    case schemas([ServiceSchema.Stored])
    /// The outcome of one request, and of all its copies.
    case refusal(RequestQueue, ServiceRefusal)
    /// Before a status: the replica has been in this read for long. Before a goodbye: it crashes in it.
    case fatalRead(FatalRead)
    /// `nil`: it is done.
    case holdOutcome(TriremeError?)
    /// An encoded `RegisterCall.Reply`.
    case registerReply(id: UInt64, UnsafeRawBufferPointer)

    private static let schemaWire: Wire<[ServiceSchema.Stored]> = TransactionCoding.wire()
    static let repliesKind: UInt32 = 19

    package init(kind: UInt32, body: UnsafeRawBufferPointer) throws(Malformed) {
        var fields = FieldReader(body)
        switch kind {
        case 16:
            self = .welcome(
                try fields.cluster(), try Self.health(&fields), clock: try fields.u64(), try Self.members(&fields)
            )
        case 17: self = .status(try Self.health(&fields), clock: try fields.u64())
        case 18: self = .members(try Self.members(&fields))
        case Self.repliesKind:
            self = .replies(
                try Self.queue(&fields), slot: try fields.u64(), index: try fields.u32(), try fields.items())
        case 20: self = .failure(try Self.queue(&fields), mayBeExecuted: try fields.u32() != 0, try fields.error())
        case 21: self = .subscribed(id: try fields.u64(), after: try fields.position())
        case EntryMessage.kind:
            guard let (id, entry) = EntryMessage.read(try fields.bytes(body.count)) else {
                throw Malformed("an entry's message has \(body.count) bytes, which does not fit the length in it")
            }
            self = .entry(id: id, entry)
        case 23:
            var (id, error, oldest) = (try fields.u64(), try fields.error(), try fields.position())
            if error.code == .trimmed { error.cause = TrimmedFeed(oldest: oldest) }
            self = .subscriptionEnded(id: id, error)
        case 24: self = .goodbye(try fields.error())
        case 25: self = .map(try fields.map())
        case 26: self = .passed(id: try fields.u64(), time: try fields.u64())
        case 27:
            guard let schemas = Self.schemaWire.value(from: try fields.sized()) else {
                throw Malformed("a schema does not decode")
            }
            self = .schemas(schemas)
        case 28: self = .refusal(try Self.queue(&fields), try Self.refusal(&fields))
        case 30: self = .holdOutcome(fields.rest.isEmpty ? nil : try fields.error())
        case 29: self = .fatalRead(FatalRead(length: Int(try fields.u32()), hash: try fields.u64()))
        case 33: self = .registerReply(id: try fields.u64(), try fields.sized())
        default: throw Malformed("a message is of kind \(kind), and a replica's kinds are 16 to 30, and 33")
        }
        try fields.finish()
    }

    private static func health(_ fields: inout FieldReader) throws(Malformed) -> ReplicaHealth {
        ReplicaHealth(rawValue: try fields.u32()) ?? .notReady
    }
    private static func queue(_ fields: inout FieldReader) throws(Malformed) -> RequestQueue {
        let number = try fields.u32()
        guard let queue = RequestQueue(rawValue: number) else {
            throw Malformed("the queue is \(number), and must be 0 to 5")
        }
        return queue
    }
    private static func refusal(_ fields: inout FieldReader) throws(Malformed) -> ServiceRefusal {
        if let plain = try fields.choice(of: [ServiceRefusal.unfit, .notice(.locked), nil], "the reason") {
            return plain
        }
        let (first, last) = (Int(try fields.u32()), Int(try fields.u32()))
        guard first <= last, last < KeyRange.count else {
            throw Malformed("the ranges \(first) to \(last) do not exist")
        }
        return .notice(.moved(RangePlaces.Run(first...last, shard: Int(try fields.u32()), epoch: try fields.u32())))
    }
    private static func members(_ fields: inout FieldReader) throws(Malformed) -> [MemberAddress] {
        try fields.list(of: "members", atMost: ClientProtocol.membersMaximum) { (fields) throws(Malformed) in
            MemberAddress(id: try fields.u32(), address: try fields.text())
        }
    }

    package func write(to out: StreamBuffer) {
        switch self {
        case .welcome(let cluster, let health, let clock, let members):
            out.message(16) {
                out.append(cluster)
                out.append(health.rawValue)
                out.append(clock)
                Self.write(members, to: out)
            }
        case .status(let health, let clock):
            out.message(17) {
                out.append(health.rawValue)
                out.append(clock)
            }
        case .members(let members): out.message(18) { Self.write(members, to: out) }
        case .replies(let queue, let slot, let index, let items):
            out.message(Self.repliesKind) {
                out.append(queue.rawValue)
                out.append(slot)
                out.append(index)
                out.append(items)
            }
        case .failure(let queue, let mayBeExecuted, let error):
            out.message(20) {
                out.append(queue.rawValue)
                out.append(UInt32(mayBeExecuted ? 1 : 0))
                out.append(error)
            }
        case .subscribed(let id, let position):
            out.message(21) {
                out.append(id)
                out.append(position)
            }
        case .entry(let id, let entry): EntryMessage.write(entry, id: id, to: out)
        case .subscriptionEnded(let id, let error):
            out.message(23) {
                out.append(id)
                out.append(error)
                out.append((error.cause as? TrimmedFeed)?.oldest)
            }
        case .goodbye(let error): out.message(24) { out.append(error) }
        case .fatalRead(let read):
            out.message(29) {
                out.append(UInt32(read.length))
                out.append(read.hash)
            }
        case .holdOutcome(let failure): out.message(30) { if let failure { out.append(failure) } }
        case .registerReply(let id, let bytes):
            out.message(33) {
                out.append(id)
                out.append(sized: bytes)
            }
        case .map(let map): out.message(25) { out.append(map) }
        case .passed(let id, let time):
            out.message(26) {
                out.append(id)
                out.append(time)
            }
        case .schemas(let schemas):
            out.message(27) { Self.schemaWire.encode(schemas).withUnsafeBytes { out.append(sized: $0) } }
        case .refusal(let queue, let refusal):
            let words: [UInt32] =
                switch refusal {
                case .unfit: [0]
                case .notice(.locked): [1]
                case .notice(.moved(let run)): [2, UInt32(run.first), UInt32(run.last), UInt32(run.shard), run.epoch]
                }
            out.message(28) { for word in [queue.rawValue] + words { out.append(word) } }
        }
    }

    private static func write(_ members: [MemberAddress], to out: StreamBuffer) {
        out.append(UInt32(members.count))
        for member in members {
            out.append(member.id)
            out.append(member.address)
        }
    }
}
