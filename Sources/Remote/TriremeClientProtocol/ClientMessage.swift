// What a client sends (docs/reference/client-protocol.md).
import TriremeConfiguration
import TriremeRequests

/// What the commands of one message share. Their numbers count up.
package struct CommandHeader: Equatable {
    /// 0: none.
    package var session: UInt64
    package var number: UInt64
    package var oldestUnanswered: UInt64
    /// 0: none. With `Deadline.localBit` it is a time of the replica's monotonic clock.
    package var deadline: UInt64

    package init(session: UInt64, number: UInt64, oldestUnanswered: UInt64, deadline: UInt64) {
        (self.session, self.number) = (session, number)
        (self.oldestUnanswered, self.deadline) = (oldestUnanswered, deadline)
    }
}

/// Makes or advances a hold, or releases it. It may be repeated.
package struct HoldRequest: Equatable, Sendable {
    package let name: String
    package let kind: FeedKind
    package var position: FeedPosition?
    /// `nil` releases it.
    package var boundBytes: Int?

    package init(_ name: String, of kind: FeedKind, after position: FeedPosition?, boundBytes: Int?) {
        (self.name, self.kind, self.position, self.boundBytes) = (name, kind, position, boundBytes)
    }
}

/// What a client has connected for.
package enum Purpose: Equatable, Sendable {
    case anyCluster
    /// A shard serves only a client that names it.
    case cluster(ClusterID)
    case map
    case registers
}

package enum ClientMessage {
    case hello(
        user: [UInt8], secret: [UInt8], statusMilliseconds: UInt32, Purpose = .anyCluster, wantsSchema: Bool = false,
        claimsRanges: Bool = false)
    case commands(CommandHeader, Items)
    case reads(ReadStrength, Items)
    case openSession(idleMicroseconds: UInt64)
    case keepAlive(session: UInt64, oldestUnanswered: UInt64)
    case closeSession(UInt64)
    case subscribe(id: UInt64, FeedKind, FeedStart)
    case unsubscribe(id: UInt64)
    /// Asks for ``ReplicaMessage/passed(id:time:)`` with a later time.
    case awaitTime(id: UInt64, time: UInt64)
    /// One at a time.
    case hold(HoldRequest)
    /// An encoded `RegisterCall`. Replies come in any order.
    case registerCall(id: UInt64, [UInt8])

    package init(kind: UInt32, body: UnsafeRawBufferPointer) throws(Malformed) {
        var fields = FieldReader(body)
        switch kind {
        case 1, 9, 10, 12, 13, 14, 31:
            self = .hello(
                user: Array(try fields.sized()), secret: Array(try fields.sized()),
                statusMilliseconds: try fields.u32(),
                kind == 1 || kind == 12
                    ? .anyCluster : kind == 10 ? .map : kind == 31 ? .registers : .cluster(try fields.cluster()),
                wantsSchema: (12...14).contains(kind), claimsRanges: kind == 14)
        case 2:
            let header = CommandHeader(
                session: try fields.u64(), number: try fields.u64(), oldestUnanswered: try fields.u64(),
                deadline: try fields.u64())
            self = .commands(header, try fields.items())
        case 3: self = .reads(try Self.strength(&fields), try fields.items())
        case 4: self = .openSession(idleMicroseconds: try fields.u64())
        case 5: self = .keepAlive(session: try fields.u64(), oldestUnanswered: try fields.u64())
        case 6: self = .closeSession(try fields.u64())
        case 7:
            self = .subscribe(
                id: try fields.u64(), try fields.choice(of: [.events, .commands], "the feed"),
                FeedStart(try fields.choice(of: FeedStart.Kind.allCases, "the start"), position: try fields.position()))
        case 8: self = .unsubscribe(id: try fields.u64())
        case 11: self = .awaitTime(id: try fields.u64(), time: try fields.u64())
        case 15:
            let (name, kind) = (try fields.text(), try fields.choice(of: FeedKind.allCases, "the feed"))
            let (position, bound) = (try fields.position(), Int(clamping: try fields.u64()))
            self = .hold(
                HoldRequest(
                    name, of: kind, after: position.cluster == ClusterID(high: 0, low: 0) ? nil : position,
                    boundBytes: bound == 0 ? nil : bound))
        case 32:
            guard body.count <= ClientProtocol.registerCallBytesMaximum else {
                throw Malformed(
                    "a call of a register has \(body.count) bytes, and may have \(ClientProtocol.registerCallBytesMaximum)"
                )
            }
            self = .registerCall(id: try fields.u64(), Array(try fields.sized()))
        default: throw Malformed("a message is of kind \(kind), and a client's kinds are 1 to 15, 31 and 32")
        }
        try fields.finish()
    }

    private static func strength(_ fields: inout FieldReader) throws(Malformed) -> ReadStrength {
        let (number, at) = (try fields.u32(), try fields.position())
        switch RequestQueue(rawValue: number) {
        case .linearizable: return .linearizable
        case .atLeast: return .atLeast(CommandPosition(cluster: at.cluster, slot: at.slot, index: at.index))
        case .local: return .local
        default: throw Malformed("the strength is \(number), and must be 0 to 2")
        }
    }

    package func write(to out: StreamBuffer) {
        switch self {
        case .hello(let user, let secret, let status, let purpose, let wantsSchema, let claimsRanges):
            let kind: UInt32 =
                switch purpose {
                case .map: 10
                case .registers: 31
                case .anyCluster: wantsSchema ? 12 : 1
                case .cluster: claimsRanges ? 14 : wantsSchema ? 13 : 9
                }
            out.message(kind) {
                for field in [user, secret] { field.withUnsafeBytes { out.append(sized: $0) } }
                out.append(status)
                if case .cluster(let cluster) = purpose { out.append(cluster) }
            }
        case .commands(let header, let items):
            out.message(2) {
                out.append(header.session)
                out.append(header.number)
                out.append(header.oldestUnanswered)
                out.append(header.deadline)
                out.append(items)
            }
        case .reads(let strength, let items):
            out.message(3) {
                out.append(RequestQueue(strength).rawValue)
                out.append(
                    strength.position.map {
                        FeedPosition(cluster: $0.cluster, slot: $0.slot, index: $0.index, number: 0)
                    })
                out.append(items)
            }
        case .openSession(let idle): out.message(4) { out.append(idle) }
        case .keepAlive(let session, let oldest):
            out.message(5) {
                out.append(session)
                out.append(oldest)
            }
        case .closeSession(let session): out.message(6) { out.append(session) }
        case .subscribe(let id, let feed, let start):
            out.message(7) {
                out.append(id)
                out.append(UInt32(feed == .events ? 0 : 1))
                out.append(start.kind.rawValue)
                out.append(start.position)
            }
        case .hold(let request):
            out.message(15) {
                out.append(request.name)
                out.append(UInt32(request.kind == .events ? 0 : 1))
                out.append(request.position)
                out.append(UInt64(request.boundBytes ?? 0))
            }
        case .registerCall(let id, let bytes):
            out.message(32) {
                out.append(id)
                bytes.withUnsafeBytes { out.append(sized: $0) }
            }
        case .unsubscribe(let id): out.message(8) { out.append(id) }
        case .awaitTime(let id, let time):
            out.message(11) {
                out.append(id)
                out.append(time)
            }
        }
    }
}
