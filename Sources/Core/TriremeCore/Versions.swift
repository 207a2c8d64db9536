// What a cluster speaks and executes: what all its members know, raised by an entry of the order (PROTOCOL §10).

/// The level of messages, records and snapshots, the version of the state machine, and the capability to compress. Four bytes; all only rise.
public struct Versions: BitwiseCopyable, Hashable, Sendable, CustomStringConvertible {
    /// The highest level that this program speaks. CONTRIBUTING.md says how to add one.
    public static let newestLevel: UInt8 = 20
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
    /// From this level on a status says whether its sender offers compression, and an entry may switch it on (PROTOCOL §10, compression).
    public static let compressionLevel: UInt8 = 11
    /// From this level on a members entry names roles and quorums, and messages may have more lanes than there are founders (PROTOCOL §10, roles).
    public static let shapeLevel: UInt8 = 12
    /// From this level on learners echo and pass requests on, a seat says how its member came, and a snapshot names the members (PROTOCOL §10).
    public static let learnerLevel: UInt8 = 13
    /// From this level on compared digests cover the sessions, and an abandoned large command expires (PROTOCOL §5, §16).
    public static let sessionDigestLevel: UInt8 = 13
    /// From this level on batches may be notes, a snapshot may have a schema, and the feed of commands omits refused ones (PROTOCOL §21).
    public static let schemaLevel: UInt8 = 14
    /// From this level on a typed service's locks have queues, and its ranges may move in streams (PROTOCOL §19, §20).
    public static var queueLevel: UInt8 { 14 }
    /// From this level on, more slots and batches may follow the snapshot of a large state.
    public static var growingIndexLevel: UInt8 { 14 }
    /// From this level on a replica with a disk keeps its feeds in files, and copies what it lacks from other members (PROTOCOL §17).
    public static var feedFileLevel: UInt8 { 14 }
    /// From this level on batches have due times in fast rounds, and the acceptors propose by them (PROTOCOL §7).
    public static var dueLevel: UInt8 { 15 }
    /// From this level on a sequencer may give its slots to several proposers in turn (PROTOCOL §7).
    public static var rotationLevel: UInt8 { 15 }
    /// From this level on the packets of batches have numbers, and receivers send receipts (PROTOCOL §3.6).
    public static var receiptLevel: UInt8 { 16 }
    /// From this level on digests say whether a state is a copy, and cover the events (PROTOCOL §5).
    public static var eventDigestLevel: UInt8 { 16 }
    /// From this level on sorted tables compare texts by their normal spelling, events keep retired values, and the schema's table says
    /// who wrote the kept replies and whether it comes from a backup (PROTOCOL §21).
    public static var historyLevel: UInt8 { 17 }
    /// From this level on a lone batch travels with its cut, and short votes go only to the members that wait (PROTOCOL §4, lone batches).
    public static var loneLevel: UInt8 { 18 }
    /// From this level on a run of commands may name the authenticated user who sent it (PROTOCOL §16).
    public static var userLevel: UInt8 { 19 }
    /// From this level on a member that is far behind catches up by a stream, and its donor may slow the writes (PROTOCOL §8).
    public static var streamLevel: UInt8 { 20 }
    /// From this level on the order may have IPv6 addresses (PROTOCOL §10, addresses).
    public static var wideAddressLevel: UInt8 { 20 }
    /// The statuses of many members leave out what repeats (``PackedStatus``).
    public static var packedStatusLevel: UInt8 { 20 }
    /// Members on loopback send receipts too, where their MTU is too small for a batch.
    public static var loopbackReceiptLevel: UInt8 { 20 }
    /// From this level on a snapshot may begin with a list of files (PROTOCOL §8, state files).
    public static var fileLevel: UInt8 { 20 }
    /// A status has three bits for the level that its sender knows. Once this level is in force, six more bits tell higher ones.
    public static let shortLevelMaximum: UInt8 = 8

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
    var levelByte: UInt8 { level | (compresses ? 0x80 : 0) }
    init(levelByte: UInt8, machine: UInt16) {
        self.init(level: max(1, levelByte & 0x7F), machine: machine, compresses: levelByte & 0x80 != 0)
    }
    /// What every program speaks and executes, also one that tells nothing of it.
    @inlinable public static var first: Self { Self(level: 1, machine: 1) }

    @inlinable public mutating func join(_ other: Self) {
        level = max(level, other.level)
        machine = max(machine, other.machine)
        compresses = compresses || other.compresses
    }
    public mutating func meet(_ other: Self) {
        level = min(level, other.level)
        machine = min(machine, other.machine)
        compresses = compresses && other.compresses
    }
    public var description: String {
        "level \(level)" + (machine > 1 ? ", version \(machine) of the state machine" : "")
            + (compresses ? ", with compression" : "")
    }
    /// Whether nothing of `other` is higher.
    public func covers(_ other: Self) -> Bool {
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

extension WireWriter {
    public mutating func put(_ versions: Versions) {
        put(versions.levelByte)
        put(versions.machine)
    }
}
extension WireReader {
    /// Zeros stand for the first versions: whoever knows no others leaves the bytes out of use.
    public mutating func takeVersions() -> Versions { Versions(levelByte: take(), machine: max(1, take())) }
}
