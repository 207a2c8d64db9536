// A session's command with its number, as a shard needs it to answer a retry at the next owner of its keys.

/// Little-endian, from version 6 on:
///
///     +0   "trm-ses1"
///     +8   u64  the session
///     +16  u64  the command's number
///     +24  u64  the oldest unanswered number
///     +32  u16  the session's shard
///     +34  u8   1 for a guest
///     +35  the command
package struct KeyValueSessionCommand {
    private static var mark: UInt64 { 0x3173_6573_2D6D_7274 }
    package static var headerBytes: Int { 35 }

    let session: KeyValueSessions.Name
    let number: UInt64
    let oldestUnanswered: UInt64
    /// It has no envelope, so the shard's own sessions know nothing of it.
    let isGuest: Bool

    package init(session: UInt64, shard: Int, number: UInt64, oldestUnanswered: UInt64, isGuest: Bool) {
        self.session = KeyValueSessions.Name(shard: UInt16(truncatingIfNeeded: shard), number: session)
        (self.number, self.oldestUnanswered, self.isGuest) = (number, oldestUnanswered, isGuest)
    }

    /// `nil` for other bytes.
    init?(_ bytes: UnsafeRawBufferPointer) {
        func word(_ offset: Int) -> UInt64 {
            UInt64(littleEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
        }
        guard bytes.count > Self.headerBytes, word(0) == Self.mark else { return nil }
        self.init(
            session: word(8), shard: Int(bytes[32]) | Int(bytes[33]) << 8, number: word(16), oldestUnanswered: word(24),
            isGuest: bytes[34] != 0)
    }
    static func command(in bytes: UnsafeRawBufferPointer) -> KeyValueCommand? {
        KeyValueCommand(.init(rebasing: bytes[headerBytes...]))
    }

    package static func asGuest(_ bytes: consuming [UInt8]) -> [UInt8] {
        bytes[headerBytes - 1] = 1
        return bytes
    }

    package func bytes(around command: UnsafeRawBufferPointer) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(Self.headerBytes + command.count)
        withUnsafeBytes(
            of: (
                Self.mark.littleEndian, session.number.littleEndian, number.littleEndian, oldestUnanswered.littleEndian,
                session.shard.littleEndian
            )
        ) { bytes += $0.prefix(Self.headerBytes - 1) }
        bytes.append(isGuest ? 1 : 0)
        bytes += command
        return bytes
    }
}
