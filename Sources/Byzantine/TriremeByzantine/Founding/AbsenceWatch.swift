// Says why a running member gets no status from another one. Only the operator needs that. Pure.
import TriremeCore

struct AbsenceWatch {
    enum Reason: String, Sendable {
        case silent = "is not heard"
        case empty = "has an empty directory"
        case otherHistory = "has another history"
    }

    private static let recentNanoseconds: UInt64 = 1_000_000_000
    /// A member without a history sends a few datagrams under the ID 0 before its first message arrives. So only a series counts.
    private static let seriesNanoseconds: UInt64 = 500_000_000

    private var emptyUntil: UInt64 = 0
    private var firstOtherHistoryAt: UInt64?

    mutating func note(_ message: FoundingMessage, now: UInt64) {
        emptyUntil = message.history.isEmpty ? now + Self.recentNanoseconds : 0
        firstOtherHistoryAt = nil
    }

    /// Returns `nil` for a member that is heard.
    ///
    /// - Parameter otherHistoryAt: when its link last refused a datagram of another history.
    mutating func reason(isHeard: Bool, otherHistoryAt: UInt64, now: UInt64) -> Reason? {
        let isRefused: Bool = !isHeard && now < otherHistoryAt + Self.recentNanoseconds
        firstOtherHistoryAt = isRefused ? firstOtherHistoryAt ?? otherHistoryAt : nil
        guard !isHeard else { return nil }
        if let first = firstOtherHistoryAt, otherHistoryAt > first + Self.seriesNanoseconds { return .otherHistory }
        return now < emptyUntil ? .empty : .silent
    }
}
