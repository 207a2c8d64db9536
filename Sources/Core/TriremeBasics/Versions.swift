// What a cluster speaks and executes: what all its members know, raised by an entry of the order (PROTOCOL §10).

/// The level of messages, records and snapshots, the version of the state machine, and the capability to compress. Four bytes; all only rise.
public struct Versions: BitwiseCopyable, Hashable, Sendable, CustomStringConvertible {
    /// The highest level that this program speaks. CONTRIBUTING.md says how to add one.
    public static let newestLevel: UInt8 = 20
    /// The level that every member speaks. Nobody seals a batch or changes the members before the order has it, so a quorum raises it
    /// without waiting for the others (PROTOCOL §10).
    @inlinable public static var baseLevel: UInt8 { 20 }
    /// A status has three bits for the level that its sender knows, and six more further on. Release 0.9.0 leaves those out until it has
    /// seen this level in force.
    @inlinable public static var shortLevelMaximum: UInt8 { 8 }

    // Stored slots and snapshots keep the rules of their own level. These are the levels at which such a rule has changed.

    /// The order's time may rise by any amount in one slot (PROTOCOL §5).
    @inlinable public static var clockLevel: UInt8 { 7 }
    /// A snapshot carries its digest (PROTOCOL §5).
    @inlinable public static var digestLevel: UInt8 { 7 }
    /// Batches may have envelopes and pieces, timers fire, and a snapshot begins with the sessions (PROTOCOL §16).
    @inlinable public static var envelopeLevel: UInt8 { 9 }
    /// The order has holds, and a snapshot has them and the journals of the feeds (PROTOCOL §17).
    @inlinable public static var feedLevel: UInt8 { 10 }
    /// A snapshot names the members (PROTOCOL §10).
    @inlinable public static var learnerLevel: UInt8 { 13 }
    /// Digests cover the sessions, and an abandoned large command expires (PROTOCOL §5, §16).
    @inlinable public static var sessionDigestLevel: UInt8 { 13 }
    /// Batches may be notes, a snapshot may have a schema, and the feed of commands omits refused ones (PROTOCOL §21).
    @inlinable public static var schemaLevel: UInt8 { 14 }
    /// A typed service's locks have queues, and its ranges may move in streams (PROTOCOL §19, §20).
    @inlinable public static var queueLevel: UInt8 { 14 }
    /// A replica with a disk keeps its feeds in files (PROTOCOL §17).
    @inlinable public static var feedFileLevel: UInt8 { 14 }
    /// Sorted tables compare texts by their normal spelling, events keep retired values, and the schema's table says who wrote the kept
    /// replies and whether it comes from a backup (PROTOCOL §21).
    @inlinable public static var historyLevel: UInt8 { 17 }
    /// A text key has a limit, so that one slow key cannot stall all members.
    @inlinable public static var slowKeyLevel: UInt8 { 20 }
    /// A snapshot may begin with a list of files (PROTOCOL §8, state files).
    @inlinable public static var fileLevel: UInt8 { 20 }

    public var level: UInt8
    /// Whether batches may be compressed. It stands beside the level, since a build of any release may lack LZ4.
    public var compresses: Bool
    public var machine: UInt16

    @inlinable public init(level: UInt8, machine: UInt16, compresses: Bool = false) {
        self.level = level
        self.compresses = compresses
        self.machine = machine
    }
    /// The level as it is stored, with ``compresses`` in its highest bit. An older release takes that for a level which it does not know ◆.
    @inlinable package var levelByte: UInt8 { level | (compresses ? 0x80 : 0) }
    @inlinable package init(levelByte: UInt8, machine: UInt16) {
        self.init(level: max(1, levelByte & 0x7F), machine: machine, compresses: levelByte & 0x80 != 0)
    }
    /// What holds in an order before its first version entry.
    @inlinable public static var first: Self { Self(level: 1, machine: 1) }
    /// What every member knows, without telling it.
    @inlinable public static var base: Self { Self(level: baseLevel, machine: 1) }

    @inlinable public mutating func join(_ other: Self) {
        level = max(level, other.level)
        machine = max(machine, other.machine)
        compresses = compresses || other.compresses
    }
    @inlinable public mutating func meet(_ other: Self) {
        level = min(level, other.level)
        machine = min(machine, other.machine)
        compresses = compresses && other.compresses
    }
    public var description: String {
        "level \(level)" + (machine > 1 ? ", version \(machine) of the state machine" : "")
            + (compresses ? ", with compression" : "")
    }
    /// Whether nothing of `other` is higher.
    @inlinable public func covers(_ other: Self) -> Bool {
        level >= other.level && machine >= other.machine && (compresses || !other.compresses)
    }

    /// Why a binary without LZ4 cannot take part where compression is in force.
    public static var compressionRefusal: Sentence {
        Sentence(
            "compression is in force in this cluster, and this binary was built without the trait Compression: add it to the dependency on trireme "
                + "in Package.swift, as traits: [\"Compression\"], and start that build here", cause: .noCompression)
    }

    /// Why a program that knows these cannot take part where others are in force; nil where it can.
    public func refusal(of inForce: Self) -> Sentence? {
        let needed =
            level < inForce.level
            ? "the cluster version (level) is \(inForce.level), and this binary knows version \(level)"
            : machine < inForce.machine
                ? "the cluster executes version \(inForce.machine) of the state machine, and this binary knows version \(machine)"
                : nil
        if let needed { return "\(needed): start the newer release here" }
        return inForce.compresses && !compresses ? Self.compressionRefusal : nil
    }
}
