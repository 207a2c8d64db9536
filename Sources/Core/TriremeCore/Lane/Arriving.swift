// What a lane says of a batch that arrives (PROTOCOL §3).

/// What a batch's name means to the lane that it arrives for.
public enum Arriving: Equatable, Sendable {
    /// Append it: it is the next one.
    case next
    /// Keep it aside: something before it is missing.
    case early
    /// Known already, or of no use any more.
    case duplicate
    /// The lane's undecided part is as long as it may be (PROTOCOL §3.5), or too many generations are open.
    case refused
}
