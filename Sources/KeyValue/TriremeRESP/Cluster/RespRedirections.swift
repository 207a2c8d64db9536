// The ranges for which a connection has lately got MOVED. Owned by the event loop's thread.
import NIOCore
import Trireme

/// A library resends the redirected commands of a pipeline only after it has read all replies. If their range arrived here meanwhile, and the node
/// executed the pipeline's later commands on it, those would overtake the redirected ones.
struct RespRedirections {
    /// A pipeline is taken to be over so long after its last MOVED.
    private static var lifetime: TimeAmount { .seconds(10) }

    /// One bit for each range, or empty.
    private var words: [UInt64] = []
    private var lastAt: NIODeadline = .distantPast
    /// When the input came that got the last MOVED.
    var lastRead: NIODeadline?
    /// The command in the parser is on a range that is on its way here, so only the log can say whether it gets MOVED.
    var isLeftToLog: Bool = false

    var isEmpty: Bool { words.isEmpty }

    mutating func note(_ range: Int, at now: NIODeadline) {
        forgetOld(at: now)
        if isEmpty { words = Array(repeating: 0, count: KeyRange.count / 64) }
        words[range / 64] |= 1 << (range % 64)
        lastAt = now
    }

    mutating func contains(_ range: Int, at now: NIODeadline) -> Bool {
        forgetOld(at: now)
        return !isEmpty && words[range / 64] >> (range % 64) & 1 != 0
    }

    private mutating func forgetOld(at now: NIODeadline) { if now >= lastAt + Self.lifetime { words = [] } }
}
