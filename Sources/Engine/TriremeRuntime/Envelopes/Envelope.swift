// What travels with a command beside its bytes (PROTOCOL §16).
import TriremeCore
import TriremeStateMachine

/// The session, number and deadline of a command, or of the first of several whose numbers count up.
public struct Envelope: Equatable, Sendable {
    /// Marks a deadline in microseconds of this host's monotonic clock. The gateway turns it into the agreed time, so it is never sent.
    public static var localDeadlineBit: UInt64 { 1 << 63 }
    /// No number is higher, so that sums never overflow.
    @inlinable public static var numberMaximum: UInt64 { 1 << 62 }

    /// 0: none.
    public var session: UInt64 = 0
    public var number: UInt64 = 0
    /// The client waits for no lower number of the session. It is at most `number`, and less than ``Limits/sessionWindow`` below it.
    public var oldestUnanswered: UInt64 = 0
    /// The last agreed time at which the command may be executed; 0: any.
    public var deadline: UInt64 = 0
    /// The command is a ``SessionControl``, which no state machine sees.
    public var isControl = false
    @usableFromInline package var user: UserMark?

    @inlinable public init() {}

    var hasLocalDeadline: Bool { deadline & Self.localDeadlineBit != 0 }
    /// How many commands may count up from this one.
    var room: Int { session == 0 ? .max : Limits.sessionWindow - Int(number - oldestUnanswered) }
}

/// What the sessions may take. An opening carries the limits of its replica's configuration, and they hold from there on ◆.
public struct SessionLimits: Equatable, Sendable {
    public var sessions: Int
    /// Most bytes of a reply that is kept.
    public var replyBytes: Int
    /// Most bytes that the kept replies of all sessions take. Those of one session take a quarter at most.
    public var keptBytes: Int

    public init(sessions: Int, replyBytes: Int, keptBytes: Int) {
        self.sessions = sessions
        self.replyBytes = replyBytes
        self.keptBytes = keptBytes
    }
}

/// A command for the table of sessions:
///
///     +0  u32 operation   +4  u32 sessions   +8  u64 reply bytes   +16  u64 kept bytes   +24  u64 idle microseconds
public enum SessionControl: Equatable, Sendable {
    /// Its reply is the session's number, eight bytes.
    case open(idleMicroseconds: UInt64, SessionLimits)
    case close
    case keepAlive

    private static var byteCount: Int { 32 }

    public func withBytes<R, E>(_ body: (UnsafeRawBufferPointer) throws(E) -> R) throws(E) -> R {
        let words: (UInt64, UInt64, UInt64, UInt64) =
            switch self {
            case .open(let idle, let limits):
                (1 | UInt64(limits.sessions) << 32, UInt64(limits.replyBytes), UInt64(limits.keptBytes), idle)
            case .close: (2, 0, 0, 0)
            case .keepAlive: (3, 0, 0, 0)
            }
        return try withUnsafeBytes(of: words, body)
    }

    public init?(_ bytes: UnsafeRawBufferPointer) {
        guard bytes.count == Self.byteCount else { return nil }
        let words = bytes.loadUnaligned(as: (UInt64, UInt64, UInt64, UInt64).self)
        switch UInt32(truncatingIfNeeded: words.0) {
        case 1:
            let limits = SessionLimits(
                sessions: min(Int(words.0 >> 32), Limits.sessions), replyBytes: Int(clamping: words.1),
                keptBytes: Int(clamping: words.2))
            self = .open(idleMicroseconds: min(words.3, Envelope.numberMaximum), limits)
        case 2: self = .close
        case 3: self = .keepAlive
        default: return nil
        }
    }
}
