// What a cluster speaks and executes: what all its members know, raised by an entry of the order (PROTOCOL §10).

/// The level of messages, records and snapshots, and the version of the state machine. Four bytes; both only rise.
public struct Versions: BitwiseCopyable, Hashable, Sendable, CustomStringConvertible {
    /// The highest level that this program speaks. CONTRIBUTING.md says how to add one.
    public static let newestLevel: UInt8 = 10
    /// From this level on all members answer a replica that has forgotten something (PROTOCOL §9).
    public static let readmissionLevel: UInt8 = 3
    /// From this level on the order says who the members are (PROTOCOL §10).
    public static let membershipLevel: UInt8 = 4
    /// From this level on a status says whether its sender's batches go along a ring (PROTOCOL §3.10), and the sequencer's what it has decided
    /// (PROTOCOL §4).
    public static let ringLevel: UInt8 = 4
    /// From this level on prepares, promises and the answers of a readmission name incarnations (PROTOCOL §9).
    public static let incarnationLevel: UInt8 = 5
    /// From this level on members report their measurements, and a status says when its sender ends (PROTOCOL §4, placement).
    public static let placementLevel: UInt8 = 6
    /// From this level on members exchange clock readings, and the order's time may rise by any amount in one slot (PROTOCOL §5).
    public static let clockLevel: UInt8 = 7
    /// From this level on members exchange the digests of their states, and a snapshot carries its digest (PROTOCOL §5).
    public static let digestLevel: UInt8 = 7
    /// From this level on members tell their host names and admin addresses (PROTOCOL §10, addresses).
    public static let introductionLevel: UInt8 = 7
    /// From this level on a batch may have no commands, and no state machine sees such a batch (PROTOCOL §11).
    public static let emptyBatchLevel: UInt8 = 8
    /// From this level on batches may have envelopes and pieces, timers fire, and a snapshot begins with the sessions (PROTOCOL §16).
    public static let envelopeLevel: UInt8 = 9
    /// From this level on the order has holds, and a snapshot has them and the journals of the feeds (PROTOCOL §17).
    public static let feedLevel: UInt8 = 10
    /// A status has three bits for the level that its sender knows. Once this level is in force, six more bits tell higher ones.
    public static let shortLevelMaximum: UInt8 = 8

    public var level: UInt8
    public var machine: UInt16

    @inlinable public init(level: UInt8, machine: UInt16) {
        self.level = level
        self.machine = machine
    }
    /// What every program speaks and executes, also one that tells nothing of it.
    @inlinable public static var first: Self { Self(level: 1, machine: 1) }

    @inlinable public mutating func join(_ other: Self) {
        level = max(level, other.level)
        machine = max(machine, other.machine)
    }
    public mutating func meet(_ other: Self) {
        level = min(level, other.level)
        machine = min(machine, other.machine)
    }
    public var description: String {
        "level \(level)" + (machine > 1 ? ", version \(machine) of the state machine" : "")
    }
    /// Whether neither of `other` is higher.
    public func covers(_ other: Self) -> Bool { level >= other.level && machine >= other.machine }

    /// Why a program that knows these cannot take part where others are in force; nil where it can.
    public func refusal(of inForce: Self) -> String? {
        let needed =
            level < inForce.level
            ? "the cluster version (level) is \(inForce.level), and this binary knows version \(level)"
            : machine < inForce.machine
                ? "the cluster executes version \(inForce.machine) of the state machine, and this binary knows version \(machine)"
                : nil
        return needed.map { "\($0): start the newer release here" }
    }
}

extension WireWriter {
    public mutating func put(_ versions: Versions) {
        put(versions.level)
        put(versions.machine)
    }
}
extension WireReader {
    /// Zeros stand for the first versions: whoever knows no others leaves the bytes out of use.
    public mutating func takeVersions() -> Versions { Versions(level: max(1, take()), machine: max(1, take())) }
}
