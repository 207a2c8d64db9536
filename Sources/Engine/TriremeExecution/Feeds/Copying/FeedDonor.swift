// Gives blocks of the feeds to members that lack them (PROTOCOL §17). The reactor's thread.
import TriremeCore
import TriremeRuntime
import TriremeStorage

/// Keeps one block for each member, and never sends more than was asked for.
struct FeedDonor {
    private static var keepNanoseconds: UInt64 { 5_000_000_000 }

    private struct Order {
        let gap: FeedGap
        let load: BlockLoad
        /// Not answered yet.
        var pull: FeedPull?
        var askedAt: UInt64
    }

    private let archive: FeedArchive
    private var orders: [ReplicaID: Order] = [:]

    init(_ archive: FeedArchive) { self.archive = archive }

    var hasOrders: Bool { !orders.isEmpty }
    var owesAnswer: Bool { orders.values.contains { $0.pull != nil } }

    /// - Parameter journal: of the gap's feed; `nil` where this replica gives nothing. What it has of the gap goes to the files first.
    mutating func take(_ pull: FeedPull, from member: ReplicaID, journal: Journal?, now: UInt64) {
        if var order = orders[member], order.gap == pull.gap {
            (order.pull, order.askedAt) = (pull, now)
            orders[member] = order
            return
        }
        let load = BlockLoad(pull.gap.kind, span: pull.gap.span, lastBytes: pull.gap.bytes)
        orders.updateValue(Order(gap: pull.gap, load: load, pull: pull, askedAt: now), forKey: member)?.load.abandon()
        guard let journal else { return load.end(.missing(until: .max)) }
        if journal.goneThrough.number128 < pull.gap.span.last { journal.handOverAll() }
        archive.begin(load)
    }

    mutating func turn(now: UInt64, send: FeedKeeper.Send) {
        for (member, order) in orders {
            guard let pull = order.pull else {
                if now - order.askedAt > Self.keepNanoseconds { orders[member] = nil }
                continue
            }
            func answer(_ answer: FeedPiece.Answer) -> FeedPiece {
                FeedPiece(feed: UInt8(pull.gap.kind.number), span: pull.gap.span, answer: answer)
            }
            switch order.load.outcome {
            case nil: continue
            case .block(let block):
                Self.send(block, pull, as: answer(.bytes)) { send(.feedPiece, member, $0) }
                orders[member]?.pull = nil
            case .failed, .closed: orders[member] = nil
            case .missing:
                send(.feedPiece, member, answer(.nothing).bytes)
                orders[member] = nil
            }
        }
    }

    /// This replica's entries may differ from the majority's.
    mutating func forget() { orders = [:] }

    private static func send(
        _ block: FeedBlock, _ pull: FeedPull, as first: FeedPiece, _ send: ([UInt8]) -> Void
    ) {
        var (header, piece) = (block.header, first)
        header.span = header.span.clipped(to: pull.gap.span)
        let front = header.bytes
        let total = front.count + block.entries.count
        piece.tag = front.withUnsafeBytes { $0.load(fromByteOffset: 4, as: UInt32.self) }
        let end = min(total, pull.offset + pull.pieces * FeedPiece.bytesMaximum)
        // An asker whose offset is beyond this block learns the new tag from an empty piece.
        for offset in stride(from: pull.offset, to: max(end, pull.offset + 1), by: FeedPiece.bytesMaximum) {
            piece.offset = offset
            let range = (offset..<offset + FeedPiece.bytesMaximum).clamped(to: 0..<total)
            let rest = range.lowerBound - front.count..<range.upperBound - front.count
            var body = piece.bytes
            body += front[range.clamped(to: front.indices)]
            body += block.entries[rest.clamped(to: block.entries.indices)]
            send(body)
        }
    }
}
