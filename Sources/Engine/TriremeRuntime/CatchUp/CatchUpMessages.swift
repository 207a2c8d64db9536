// The messages of a catch-up, from cluster version 20 on (PROTOCOL §8).
import TriremeCore

/// A member that catches up sends this to its donor again and again. A later pull replaces an earlier one.
package struct CatchUpPull: Equatable {
    package var number: StatusNumber
    /// The member needs the order after this slot, whose `C(slot)` is ``cut``.
    package var slot: UInt64
    package var cut: Cut
    /// The bytes that the member has fetched, restored and replayed. Only the growth of this count has a meaning.
    package var doneBytes: UInt64 = 0
    /// What the member still has to fetch and restore of a snapshot.
    package var snapshotBytesLeft: UInt64 = 0
    /// The member's name for the stream that it wants; 0: it wants none.
    package var stream: UInt64 = 0
    /// The bytes of the stream that the member lacks and has room for. A window that begins at 0 opens the stream after ``slot``.
    package var window: Range<UInt64> = 0..<0

    package init(number: StatusNumber, slot: UInt64, cut: Cut) {
        (self.number, self.slot, self.cut) = (number, slot, cut)
    }

    /// Whether the member needs this donor no more.
    var isLast: Bool { stream == 0 && snapshotBytesLeft == 0 }

    package func encode(into w: inout WireWriter, founders: Int) {
        w.put(number.generation.rawValue)
        w.put(number.counter)
        w.put(slot)
        w.put(Entry(cut), members: founders)
        w.put(doneBytes)
        w.put(snapshotBytesLeft)
        w.put(stream)
        w.put(window.lowerBound)
        w.put(UInt32(window.count))
    }

    package static func decode(_ bytes: UnsafeRawBufferPointer, founders: Int) -> CatchUpPull? {
        var r = WireReader(bytes)
        var pull = CatchUpPull(
            number: StatusNumber(Generation(rawValue: r.take()), r.take()), slot: r.take(),
            cut: r.takeCut(members: founders))
        (pull.doneBytes, pull.snapshotBytesLeft, pull.stream) = (r.take(), r.take(), r.take())
        let (start, room): (UInt64, UInt32) = (r.take(), r.take())
        guard r.isComplete, max(pull.slot, start) <= Limits.slotMaximum else { return nil }
        pull.window = start..<start + UInt64(room)
        return pull
    }
}

/// A donor sends this to all members while its log would not last until a member has caught up.
package struct CatchUpPace: Equatable {
    /// A longer gap would make clients time out.
    package static var gapNanosecondsMaximum: UInt64 { 500_000_000 }

    /// The member that catches up. It stops pausing for its log.
    package let member: ReplicaID
    /// The time between two batches of each origin; 0: the origins keep their pace.
    package let gapNanoseconds: UInt64

    package init(member: ReplicaID, gapNanoseconds: UInt64) {
        (self.member, self.gapNanoseconds) = (member, min(gapNanoseconds, Self.gapNanosecondsMaximum))
    }

    package func encode(into w: inout WireWriter) {
        w.put(member.rawValue)
        w.put(gapNanoseconds)
    }

    package static func decode(_ bytes: UnsafeRawBufferPointer) -> CatchUpPace? {
        var r = WireReader(bytes)
        let pace = CatchUpPace(member: r.takeReplica(), gapNanoseconds: r.take())
        return r.isComplete ? pace : nil
    }
}

/// Some bytes of a stream. They travel like a ``SnapshotPiece``, whose digest is always 0.
package struct StreamChunk {
    /// See ``CatchUpPull/stream``.
    let stream: UInt64
    /// The donor's name for the bytes. A donor that opens the same stream again may send other bytes, and so takes another tag ◆.
    let tag: UInt64
    let offset: UInt64

    package init(stream: UInt64, tag: UInt64, offset: UInt64) {
        (self.stream, self.tag, self.offset) = (stream, tag, offset)
    }

    init?(_ frame: BatchDescriptor) {
        guard frame.digest != 0, (1...Limits.slotMaximum).contains(frame.sequence) else { return nil }
        self.init(stream: frame.digest, tag: frame.generation.rawValue, offset: frame.sequence - 1)
    }

    func frame(payloadBytes: Int, checksum: UInt32) -> BatchDescriptor {
        BatchDescriptor(
            lane: ReplicaID(Limits.snapshotLane), generation: Generation(rawValue: tag), sequence: offset + 1,
            payloadBytes: UInt32(payloadBytes), payloadChecksum: checksum, count: 0, stride: 0, digest: stream)
    }
}

/// A stream has each slot's entry, and then the batches that the slot executes. A record may span chunks.
///
///     0 kind u8 | 1 bytes of the body u16 | 3 … body
enum StreamRecord: UInt8 {
    /// The body is a message of the kind `entries`.
    case entry = 1
    /// The body is the short form of the descriptor, and then the payload.
    case batch = 2

    static var headerBytes: Int { 3 }
    /// The most bytes of a record apart from a batch's payload.
    static var headBytesMaximum: Int { headerBytes + Limits.controlBodyBytes }
}
