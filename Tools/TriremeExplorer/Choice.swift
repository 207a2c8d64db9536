// What may happen next. One choice is one turn of one process.
import TriremeCore

/// Something that may happen to a process.
enum Choice: Equatable {
    /// A message that was sent once arrives; whether for the first time does not matter.
    case deliver(MessageID)
    /// The disk has come one record further.
    case durable
    /// It stops, loses what is not durable, and starts again.
    case crash
    /// The same, and nothing is left on its disk.
    case loss
    /// It freezes, and a machine with an empty disk joins in its place. The frozen process may take turns again at any moment.
    case freeze
    /// Its operator asks for a new epoch: the next member moves, or takes part again if it has forgotten something.
    case replacement
    /// Its operator asks for a new epoch that refuses the next member's data directory.
    case eviction
    /// Its operator asks for other members, roles or quorums. Only walks and replays have this choice and the next two.
    case change(RoleChange)
    /// A machine with an empty disk starts under a number that was added. A former process of that number goes on as a frozen one.
    case join
    /// It sends a status, although that has no news.
    case heartbeat
    /// It takes a ballot.
    case candidacy
    /// It seals a batch.
    case batch
    /// A linearizable read arrives. Only walks and replays have this choice.
    case read
    /// It takes a snapshot of what it has executed, and offers it to the others.
    case snapshot
    /// It notes in the log what is decided.
    case note
    /// It has waited long enough for the others to say what they remember.
    case patience
    /// It appends again what it needs of its oldest records. Only written paths have this choice and the next two.
    case carry
    /// Its log becomes durable, and lets go of the records that an installed snapshot covers, or that were carried forward.
    case release
    /// An eighth of the stuck timeout passes on its clock. That is the longest gap that the core counts in full.
    case wait
    /// No further crash will come: the order of what is durable does not matter any more. Nothing happens.
    case forgetOrder

    /// Whether a new incarnation starts with it.
    var restarts: Bool { self == .crash || self == .loss || self == .freeze || self == .join }

    /// One word for both, for the tables of an exhaustive search.
    func code(at process: Int) -> UInt32 { UInt32(process) << 28 | plainCode }
    var plainCode: UInt32 {
        if case .deliver(let message) = self { return message }
        return Self.firstPlain + UInt32(Self.plain.firstIndex(of: self)!)
    }
    init(plainCode code: UInt32) {
        self = code < Self.firstPlain ? .deliver(code) : Self.plain[Int(code - Self.firstPlain)]
    }
    /// All but deliveries and changes.
    static let plain: [Choice] = [
        .durable, .crash, .loss, .replacement, .candidacy, .batch, .note, .patience, .snapshot, .freeze, .eviction,
        .forgetOrder, .read, .join, .heartbeat, .carry, .release, .wait,
    ]
    /// Above all messages.
    private static var firstPlain: UInt32 { 0x0FFF_FF00 }
}

/// One step of a path: whose turn, and why.
struct Step: Equatable {
    /// With n members, process m is member m's present one, and process n + m is the one that froze in its place.
    var process: Int
    var choice: Choice
    init(_ process: Int, _ choice: Choice) {
        self.process = process
        self.choice = choice
    }
    init(code: UInt32) { self.init(Int(code >> 28), Choice(plainCode: code & 0x0FFF_FFFF)) }

    /// Whether the processes that exist allow it. A member has one frozen process at most, and that one keeps its disk.
    func isPossible(members: Int, exists: (Int) -> Bool) -> Bool {
        guard process < members else {
            return exists(process) && choice != .loss && choice != .freeze && choice != .join
        }
        return choice != .freeze || !exists(process + members)
    }
}
