// A call into the embedder's state machine, as a crash or a stall is reported.
import TriremeCore

public struct MachineCall: Sendable, Hashable {
    public enum Kind: UInt64, Sendable {
        case apply = 1
        case snapshot, restore, digest, answer, fire, sessionEnded, migration, agent
    }
    public var kind: Kind
    /// The batch of an `apply`.
    public var slot: UInt64 = 0
    public var lane: UInt64 = 0
    public var generation = Generation.zero
    public var sequence: UInt64 = 0

    public init(_ kind: Kind) { self.kind = kind }
    public init(applying batch: BatchDescriptor, slot: UInt64) {
        kind = .apply
        self.slot = slot
        lane = UInt64(batch.lane.index)
        generation = batch.generation
        sequence = batch.sequence
    }

    /// Where the remote read of an `answer` was in this process. Its memory may be gone by now.
    public var read: (address: UInt64, count: Int)? {
        kind == .answer && sequence != 0 ? (sequence, Int(clamping: lane)) : nil
    }

    /// As `trireme log inspect` names it.
    public var batch: String { "\(generation):\(sequence)" }
    /// Whose code it is, as a log line begins.
    public var subject: String { kind == .agent ? "agent" : "state machine" }
    public var text: String {
        switch kind {
        case .apply: "apply (slot \(slot), lane \(lane), batch \(batch))"
        case .fire: "a timer (fire, slot \(slot))"
        case .sessionEnded: "sessionEnded (slot \(slot))"
        case .migration: "a migration"
        case .agent: "an agent"
        case .snapshot: "snapshot"
        case .restore: "restore"
        case .digest: "digest"
        case .answer: "answer(queries:replies:)"
        }
    }
}

/// A call that has not returned for a long time.
public struct StuckCall: Sendable, Equatable {
    public var call: MachineCall
    public var nanoseconds: UInt64

    package init(call: MachineCall, nanoseconds: UInt64) {
        self.call = call
        self.nanoseconds = nanoseconds
    }

    public var sentence: String {
        let fault =
            call.kind == .agent ? "an agent has not returned" : "its state machine has not returned from \(call.text)"
        return "\(fault) for \(durationText(nanoseconds: nanoseconds))"
    }
}
