// Why a replica refuses its clients, and how it says so.
import TriremeCore

/// Why clients are refused at present.
public enum Standstill: UInt64, Sendable, CaseIterable {
    /// Too few of the other members are heard for anything to be decided.
    case noQuorum = 1
    /// Snapshots find no room, so logs fill up and ordering stops.
    case diskFull = 2
    /// It has fallen behind so far that it needs another replica's snapshot.
    case catchingUp = 3
    /// Others are heard, and yet nothing of this replica's own clients is decided.
    case undecided = 4
    /// Its state differs from that of a majority, or may do so.
    case diverged = 11
    /// Commands are decided, and the threads that execute them do not return.
    case stuck = 14
    /// The state machine's snapshot throws, so logs fill up and ordering stops.
    case snapshotFails = 15
    /// It has no state, so it never serves clients.
    case witness = 16
}

extension Standstill {
    /// For the log, an error's message and `trireme status`.
    public var sentence: Sentence {
        switch self {
        case .noQuorum: "this replica hears too few of the other members to form a quorum"
        case .diskFull: "this replica's disk is full: free some room there"
        case .catchingUp: "this replica is behind, and replays its log or fetches a snapshot"
        case .undecided: "this replica hears a quorum, but no command of its clients is being decided"
        case .stuck: "this replica's state machine has not returned from a call; its log says which"
        case .snapshotFails:
            "this replica's log is full, since its state machine's snapshot throws: fix that, and restart it"
        case .witness: "this replica is a witness, which has no state: send commands and reads to a voter or a learner"
        case .diverged:
            "this replica's state has differed from other members', so it may be wrong: use another member, and see the log of this one"
        }
    }
}
