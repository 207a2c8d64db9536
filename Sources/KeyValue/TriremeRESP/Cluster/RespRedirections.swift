// The ranges for which a connection has lately got MOVED. Owned by the event loop's thread.
import NIOCore
import Trireme

/// A library resends the redirected commands of a pipeline only after it has read all replies. If their range arrived here meanwhile, and the node
/// executed the pipeline's later commands on it, those would overtake the redirected ones.
struct RespRedirections {
    /// A range is remembered for one to two such spans after its last MOVED. Its pipeline is taken to be over by then.
    private static var generation: TimeAmount { .seconds(10) }

    /// Each has one bit for each range, or is empty.
    private var recent: [UInt64] = []
    private var older: [UInt64] = []
    private var recentSince: NIODeadline = .distantPast
    /// When the input came that got the last MOVED.
    var lastRead: NIODeadline?
    /// The command in the parser is on a range that is on its way here, so only the log can say whether it gets MOVED.
    var isLeftToLog: Bool = false

    var isEmpty: Bool { recent.isEmpty && older.isEmpty }

    mutating func note(_ range: Int, at now: NIODeadline) {
        age(at: now)
        if recent.isEmpty { recent = Array(repeating: 0, count: KeyRange.count / 64) }
        recent[range / 64] |= 1 << (range % 64)
    }

    mutating func contains(_ range: Int, at now: NIODeadline) -> Bool {
        func isSet(in words: [UInt64]) -> Bool { !words.isEmpty && words[range / 64] >> (range % 64) & 1 != 0 }
        age(at: now)
        return isSet(in: recent) || isSet(in: older)
    }

    private mutating func age(at now: NIODeadline) {
        if isEmpty || now >= recentSince + Self.generation * 2 {
            (older, recent, recentSince) = ([], [], now)
        } else if now >= recentSince + Self.generation {
            (older, recent, recentSince) = (recent, [], recentSince + Self.generation)
        }
    }
}
