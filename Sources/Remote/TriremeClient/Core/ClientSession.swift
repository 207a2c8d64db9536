// The session in which a client's commands go: opened for the first one, kept alive, and renewed. Pure.
import TriremeBasics
import TriremeClientProtocol

struct ClientSession {
    enum Request: Equatable {
        case open
        case keepAlive(UInt64)
        case close
    }

    private let idleNanoseconds: UInt64
    private let renews: Bool
    private let reportsEnd: Bool
    /// It is added to the client's own numbers.
    let firstCommand: UInt64
    /// `nil` before the first command, and after it has ended.
    private(set) var number: UInt64?
    /// It has ended, and no other one follows.
    private(set) var isOver: Bool = false
    /// It has ended, and the caller may still count on its locks. No other one opens before a command was refused for that ◆.
    private(set) var hasUnreportedEnd: Bool = false
    private(set) var isClosing: Bool = false
    private var inFlight: Request?
    private var usedAt: UInt64 = 0

    init(_ settings: RemoteSettings) {
        (idleNanoseconds, renews) = (settings.sessionIdle.wholeNanoseconds, settings.renewsSession)
        reportsEnd = settings.reportsSessionEnd
        (number, firstCommand) = (settings.inheritedSession?.number, settings.inheritedSession?.firstCommand ?? 0)
    }

    mutating func noteUse(at now: UInt64) { usedAt = now }
    mutating func end() {
        (number, isOver) = (nil, isClosing || !renews)
        hasUnreportedEnd = reportsEnd && !isOver
    }
    mutating func noteEndReported() { hasUnreportedEnd = false }
    mutating func close() { (isClosing, isOver) = (true, number == nil) }

    /// The next request, if one is due.
    mutating func next(isWanted: Bool, oldestUnanswered: UInt64, now: UInt64) -> ClientMessage? {
        guard inFlight == nil, !isOver else { return nil }
        guard let number else {
            guard isWanted, !hasUnreportedEnd else { return nil }
            inFlight = .open
            usedAt = now
            return .openSession(idleMicroseconds: idleNanoseconds / 1_000)
        }
        guard isClosing || now.elapsed(since: usedAt) >= idleNanoseconds / 3 else { return nil }
        inFlight = isClosing ? .close : .keepAlive(number)
        usedAt = now
        return isClosing
            ? .closeSession(number) : .keepAlive(session: number, oldestUnanswered: firstCommand + oldestUnanswered)
    }

    mutating func take(reply: UnsafeRawBufferPointer) throws(Malformed) {
        switch try answered() {
        case .open:
            guard reply.count == 8 else {
                throw Malformed("a session's number has \(reply.count) bytes, and must have 8")
            }
            number = reply.loadUnaligned(as: UInt64.self).littleEndian
        case .keepAlive: break
        case .close: end()
        }
    }

    /// The request that an outcome belongs to.
    mutating func answered() throws(Malformed) -> Request {
        guard let request = inFlight.take() else { throw Malformed("an outcome has no request") }
        return request
    }

    /// Nobody knows whether the last use was ordered, so a keep-alive is due.
    mutating func disconnect(at now: UInt64) {
        inFlight = nil
        usedAt = min(usedAt, now - min(now, idleNanoseconds / 3))
    }
}
