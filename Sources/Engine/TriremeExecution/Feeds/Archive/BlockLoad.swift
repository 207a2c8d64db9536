// A request to the archive's thread for a block of a feed. Any thread.
import Synchronization
import TriremeConfiguration
import TriremeStorage

final class BlockLoad: Sendable {
    enum Outcome: Sendable {
        case block(FeedBlock)
        /// No file has the entries up to this position.
        case missing(until: UInt128)
        /// The entries may be there, and cannot be read now.
        case failed(String)
        /// The replica has ended.
        case closed
    }

    let kind: FeedKind
    let span: FeedSpan
    /// `nil` asks for the block that follows the span's start. A number asks for the first block that is there, of about so many last bytes.
    let lastBytes: Int?
    private let result: Mutex<Outcome?> = Mutex(nil)
    private let abandoned: Atomic<Bool> = Atomic(false)

    init(_ kind: FeedKind, span: FeedSpan, lastBytes: Int? = nil) {
        (self.kind, self.span, self.lastBytes) = (kind, span, lastBytes)
    }

    var outcome: Outcome? { result.withLock { $0 } }
    func end(_ outcome: Outcome) { result.withLock { $0 = outcome } }

    var isAbandoned: Bool { abandoned.load(ordering: .relaxed) }
    func abandon() { abandoned.store(true, ordering: .relaxed) }
}

extension FeedKind {
    /// As files and messages have it.
    var number: Int { self == .events ? 0 : 1 }
}

extension FeedPlace {
    /// As files and messages have it.
    var number128: UInt128 { UInt128(slot) << 64 | UInt128(index) << 32 | UInt128(number) }

    init(_ position: UInt128) {
        self.init(
            slot: UInt64(position >> 64), index: UInt32(truncatingIfNeeded: position >> 32),
            number: UInt32(truncatingIfNeeded: position))
    }
}
