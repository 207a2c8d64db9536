// How far a replica trusts its own state (PROTOCOL §5).

/// What clients and the consumers of feeds get follows from it.
public enum StateTrust: Comparable, Sendable {
    case sound
    /// The replay after a start has not proved itself yet. They wait.
    case unproven
    /// The state or the events differ from another member's, and no majority has taken this side. They are refused meanwhile.
    case doubted
    /// A majority has another state. The feeds' entries stay refused until a snapshot replaces them.
    case outvoted
}

/// A difference that no majority has settled. The third member's digest usually follows in a moment, so it counts only after a delay.
struct Doubt {
    private var since: UInt64?
    private(set) var isFirm: Bool

    init(isFirm: Bool = false) { self.isFirm = isFirm }

    mutating func review(exists: Bool, now: UInt64, delay: UInt64) {
        since = exists ? since ?? now : nil
        isFirm = since.map { isFirm || now - $0 >= delay } ?? false
    }
}
