// What the directory asks of one host at one moment.

enum Duty: Hashable, Sendable {
    case foundDirectory
    /// Tell the directory this host's incarnation, address and ports.
    case enrol
    /// Tell it what this host's cluster file has added.
    case takeAdditions
    /// Become another incarnation, since a replica has found this host's data to be old.
    case renew
    /// Make sure after a start that no register depends on this host's stored votes.
    case settleDoubt
    case tidy
    case tendRegisters
    case start(shard: Int)
    case endFounding(shard: Int)
    case discard(shard: Int)
    case tendMembers(shard: Int)
    /// Tell the directory that this host's replica holds upgrades back.
    case recordHold(shard: Int)
    case remove(shard: Int, since: UInt64)
    case markRemoval(of: Int, in: Int)
    case move(id: UInt64)
    case dropMove(id: UInt64)

    /// It ends as soon as the directory no longer asks for it. The others are short.
    var isLong: Bool {
        switch self {
        case .remove, .move: true
        default: false
        }
    }

    /// The shard whose change it belongs to.
    var shard: Int? {
        switch self {
        case .start(let shard), .tendMembers(let shard), .recordHold(let shard), .remove(let shard, _): shard
        default: nil
        }
    }
}
