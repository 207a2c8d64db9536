// Large commands whose last piece is not ordered yet (PROTOCOL §16). Replicated state. The reactor's thread.
import TriremeCore
import TriremeRuntime
import TriremeStateMachine

/// The pieces of one command, side by side. Whole, they are the payload of an enveloped batch.
final class Assembly {
    let generation: Generation
    let bytes: UnsafeMutableRawBufferPointer
    private(set) var filled = 0
    /// The agreed time of its next check; `.max` below ``Versions/sessionDigestLevel``. The second check without a piece drops it, so no
    /// single outage or step of the time does.
    fileprivate var checkAt: UInt64 = .max
    fileprivate var isSuspect: Bool = false

    /// `nil` beyond the limit of the cluster version. A replica's own setting must not count here ◆.
    init?(_ generation: Generation, byteCount: Int) {
        guard byteCount <= Limits.commandBytesMaximum + Limits.pageBytes else { return nil }
        self.generation = generation
        bytes = .allocate(byteCount: byteCount, alignment: 64)
    }
    deinit { bytes.deallocate() }

    /// Returns whether the part fits.
    func append(_ part: UnsafeRawBufferPointer) -> Bool {
        guard part.count <= bytes.count - filled else { return false }
        UnsafeMutableRawBufferPointer(rebasing: bytes[filled...]).copyMemory(from: part)
        filled += part.count
        return true
    }
}

/// One for each lane at most.
struct UnfinishedCommands {
    private var lanes = [Assembly?](repeating: nil, count: Limits.members)
    /// Bit i: lane i has one.
    private var busyLanes: UInt16 = 0

    private(set) var nextCheckAt: UInt64 = .max
    private static let checkMicroseconds: UInt64 = 30_000_000
    /// In a snapshot's word of busy lanes: each command has its next check.
    private static let checkedBit: UInt16 = 1 << 15

    var isEmpty: Bool { busyLanes == 0 }

    init() {}

    /// A lane's next generation never finishes what the one before has begun ◆.
    @inline(__always)
    mutating func note(_ batch: BatchDescriptor, at time: UInt64) {
        guard busyLanes != 0 else { return }
        if time >= nextCheckAt { check(at: time) }
        guard busyLanes >> UInt16(batch.lane.rawValue) & 1 != 0 else { return }
        if lanes[batch.lane.index]?.generation != batch.generation { set(batch.lane.index, nil) }
    }

    /// An origin that has given up, died or left sends no more pieces.
    @inline(never)
    private mutating func check(at time: UInt64) {
        for case (let lane, let assembly?) in lanes.enumerated() where assembly.checkAt <= time {
            assembly.checkAt = time &+ Self.checkMicroseconds
            set(lane, exchange(&assembly.isSuspect, with: true) ? nil : assembly)
        }
    }

    /// The cluster version has risen.
    mutating func beginExpiry() {
        for case (let lane, let assembly?) in lanes.enumerated() {
            assembly.checkAt = 0
            set(lane, assembly)
        }
    }

    /// Takes a piece. Returns the command if this is its last piece, and none is missing.
    ///
    /// - Parameter time: `nil` where commands do not expire.
    mutating func take(_ batch: BatchDescriptor, payload: UnsafeRawBufferPointer, at time: UInt64?) -> Assembly? {
        let (total, offset) = payload.loadUnaligned(as: (UInt32, UInt32).self)
        // A first piece replaces what is unfinished: its origin has given that up ◆.
        let assembly = offset == 0 ? Assembly(batch.generation, byteCount: Int(total)) : lanes[batch.lane.index]
        set(batch.lane.index, nil)
        guard let assembly, assembly.bytes.count == total, assembly.filled == offset,
            assembly.append(UnsafeRawBufferPointer(rebasing: payload[BatchForm.pieceHeaderBytes...]))
        else { return nil }
        guard batch.count == 0 else { return assembly.filled == total ? assembly : nil }
        if let time { (assembly.checkAt, assembly.isSuspect) = (time &+ Self.checkMicroseconds, false) }
        set(batch.lane.index, assembly)
        return nil
    }

    mutating func drop(_ lane: ReplicaID) { set(lane.index, nil) }

    private mutating func set(_ lane: Int, _ assembly: Assembly?) {
        lanes[lane] = assembly
        nextCheckAt = lanes.reduce(.max) { min($0, $1?.checkAt ?? .max) }
        busyLanes = busyLanes & ~(1 << UInt16(lane)) | (assembly == nil ? 0 : 1) << UInt16(lane)
    }

    // MARK: Snapshots (docs/internals/disk-format.md)

    func write(to writer: inout SnapshotWriter) throws(SnapshotError) {
        try writer.write(busyLanes | (nextCheckAt == .max ? 0 : Self.checkedBit))
        for case let assembly? in lanes {
            try writer.write(assembly.generation.rawValue)
            try writer.write(UInt32(assembly.bytes.count))
            try writer.write(UInt64(assembly.filled))
            try writer.write(UnsafeRawBufferPointer(rebasing: assembly.bytes[..<assembly.filled]))
            guard nextCheckAt != .max else { continue }
            try writer.write(assembly.checkAt)
            try writer.write(UInt8(assembly.isSuspect ? 1 : 0))
        }
    }
    private static func fill(_ assembly: Assembly, from reader: inout SnapshotReader) throws(SnapshotError) -> Bool {
        let parts = try reader.readBytes()
        return parts.withUnsafeBytes { assembly.append($0) }
    }
    init(from reader: inout SnapshotReader) throws(SnapshotError) {
        let busy: UInt16 = try reader.read()
        for lane in lanes.indices where busy >> UInt16(lane) & 1 != 0 {
            let generation = Generation(rawValue: try reader.read())
            let assembly = Assembly(generation, byteCount: Int(try reader.read(UInt32.self)))
            guard let assembly, try Self.fill(assembly, from: &reader) else {
                throw .malformed("the unfinished command of lane \(lane) is too long")
            }
            if busy & Self.checkedBit != 0 {
                (assembly.checkAt, assembly.isSuspect) = (try reader.read(), try reader.read(UInt8.self) != 0)
            }
            set(lane, assembly)
        }
    }
}
