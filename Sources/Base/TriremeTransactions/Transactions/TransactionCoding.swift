// How the messages of transactions and moves share a shard with the service's own values, at no cost to those.
import TriremeConfiguration
import TriremeWire

/// A read of what Trireme keeps in a shard.
package enum ShardInquiry: Sendable {
    /// For a ``TransactionBacklog``.
    case backlog
    /// Whether the shard takes steps.
    case probe
    /// For a ``RangeReport``.
    case ranges
    /// Whether a freeze of these ranges would be quick.
    case surveyed(KeyRanges)
    /// The answer is empty unless the ranges are frozen for this move.
    case piece(RangeMove, index: Int)
    /// For the ranges that each site has won.
    case wishes
    /// Whether the shard takes the steps that wait.
    case queues
    /// For the ``TransactionStanding`` of a prepare or a claim that has waited. `done`: the claim's key is free, or the replica knows of neither.
    case standing(TransactionHeader.ID)
    /// For a ``StreamReport``.
    case streams
    /// For a ``StreamPiece`` with about so many bytes.
    case nextPiece(RangeStream, from: StreamCursor, bytes: Int)
    /// For ``ShardSizes``. The answer is empty where the service cannot tell.
    case sizes
    /// For a number that rises with each command or read of a client. It differs between replicas.
    case requestCount
    /// For the ``OpenVote`` of a prepared transaction or move.
    case openVote(TransactionHeader.ID)
    /// Whether the shard has lean streams.
    case leanStreams
    /// For a ``PartsDigest``. The answer is empty where the service notes its changes by itself.
    case digest(PartsPage)

    package static let yes: [UInt8] = [1]
}

struct OpenVote: Sendable {
    let lockedRanges: KeyRanges
    let move: RangeMove?
}

package struct RangeReport: Sendable {
    package let runs: [RangePlaces.Run]
    /// The shard has voted for their hand-over.
    package let undecided: KeyRanges
    package let canMove: Bool
}

/// What a shard sends in place of a reply or an answer. The command or query has had no effect.
@usableFromInline package enum ShardNotice: Sendable, Equatable {
    case locked
    case moved(RangePlaces.Run)
}

/// A message is a mark and an encoded value. The service's own type always comes first: bytes that decode as that are never a message.
package enum TransactionCoding {
    private static let mark: [UInt8] = Array("trm-txn1".utf8)
    package static let markWord: UInt64 = mark.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) }

    // These types have an encoding, which every test of transactions relies on.
    // swift-format-ignore: NeverUseForceTry
    package static func wire<Value>() -> Wire<Value> { try! Wire() }
    private static let steps: Wire<TransactionStep> = wire()
    private static let inquiries: Wire<ShardInquiry> = wire()
    fileprivate static let notices: Wire<ShardNotice> = wire()
    package static let standings: Wire<TransactionStanding> = wire()
    package static let backlogs: Wire<TransactionBacklog> = wire()
    package static let rangeReports: Wire<RangeReport> = wire()
    package static let streamReports: Wire<StreamReport> = wire()
    package static let streamPieces: Wire<StreamPiece> = wire()
    static let partsDigests: Wire<PartsDigest> = wire()
    package static let sizes: Wire<ShardSizes> = wire()
    static let counts: Wire<Int> = wire()
    static let openVotes: Wire<OpenVote> = wire()
    package static let wishes: Wire<[String: KeyRanges]> = wire()

    package static func step(from bytes: UnsafeRawBufferPointer) -> TransactionStep? { value(from: bytes, steps) }
    package static func inquiry(from bytes: UnsafeRawBufferPointer) -> ShardInquiry? { value(from: bytes, inquiries) }

    /// A decoder refuses trailing bytes. So where a message happens to be a value of the service, one more byte makes it none.
    fileprivate static func marked(_ message: [UInt8], isOwn: (UnsafeRawBufferPointer) -> Bool) -> [UInt8] {
        let bytes = mark + message
        return !bytes.withUnsafeBytes(isOwn) ? bytes : bytes + [0]
    }
    fileprivate static func value<Value>(from bytes: UnsafeRawBufferPointer, _ wire: Wire<Value>) -> Value? {
        guard bytes.starts(with: mark) else { return nil }
        let message = bytes.dropFirst(mark.count)
        return wire.value(from: .init(rebasing: message)) ?? wire.value(from: .init(rebasing: message.dropLast()))
    }

    /// Encodes steps and inquiries for one service.
    package struct Encoder: Sendable {
        private var isCommand: @Sendable (UnsafeRawBufferPointer) -> Bool = { _ in false }
        private var isQuery: @Sendable (UnsafeRawBufferPointer) -> Bool = { _ in false }

        /// For a service whose commands and queries never begin with the mark.
        package init() {}
        package init<Command, Query>(commands: Wire<Command>, queries: Wire<Query>) {
            (isCommand, isQuery) = ({ commands.value(from: $0) != nil }, { queries.value(from: $0) != nil })
        }
        package func encode(_ step: TransactionStep) -> [UInt8] { marked(steps.encode(step), isOwn: isCommand) }
        package func encode(_ inquiry: ShardInquiry) -> [UInt8] { marked(inquiries.encode(inquiry), isOwn: isQuery) }
    }
}

extension Wire {
    /// The bytes that stand in place of such a reply or answer.
    @usableFromInline package func encode(notice: ShardNotice) -> [UInt8] {
        TransactionCoding.marked(TransactionCoding.notices.encode(notice)) { value(from: $0) != nil }
    }
    package func notice(in bytes: [UInt8]) -> ShardNotice? {
        bytes.withUnsafeBytes { TransactionCoding.value(from: $0, TransactionCoding.notices) }.flatMap {
            bytes == encode(notice: $0) ? $0 : nil
        }
    }
}
