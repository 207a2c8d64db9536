// The unit in which a feed's entries are stored, copied and backed up (docs/internals/disk-format.md#feed-files).
import CTrireme

/// The positions after one, through another. A position is its slot, index and number, as one integer.
package struct FeedSpan: Hashable, Sendable {
    package var after: UInt128
    package var last: UInt128

    package init(after: UInt128, last: UInt128) { (self.after, self.last) = (after, last) }

    package var isEmpty: Bool { last <= after }
    /// Whether it has the entry that follows a position.
    package func continues(_ position: UInt128) -> Bool { after <= position && position < last }
    package func clipped(to other: Self) -> Self { Self(after: max(after, other.after), last: min(last, other.last)) }
}

/// Has every entry of its span. Entries outside of the span do not count.
package struct FeedBlock: Sendable {
    package struct Header: Sendable {
        package static var byteCount: Int { 56 }
        /// "TRMF"
        private static var magic: UInt32 { 0x464D_5254 }
        private static var version: UInt8 { 1 }

        /// 0 for events, 1 for commands.
        package let feed: Int
        package var span: FeedSpan
        package let length: Int
        fileprivate let checksum: UInt32

        package init(feed: Int, span: FeedSpan, entries: UnsafeRawBufferPointer) {
            (self.feed, self.span, length, checksum) = (feed, span, entries.count, Self.checksum(of: entries))
        }

        /// Returns `nil` unless the bytes begin with an undamaged header.
        package init?(_ bytes: UnsafeRawBufferPointer) {
            func field<Value: BitwiseCopyable>(_ offset: Int) -> Value {
                bytes.loadUnaligned(fromByteOffset: offset, as: Value.self)
            }
            guard bytes.count >= Self.byteCount, field(0) == Self.magic, bytes[8] == Self.version, bytes[9] < 2,
                field(4) == Self.checksum(of: .init(rebasing: bytes[8..<Self.byteCount])), field(16) < UInt64(1 << 40)
            else { return nil }
            (feed, checksum, length) = (Int(bytes[9]), field(12), field(16))
            span = FeedSpan(after: field(24), last: field(40))
        }

        package var bytes: [UInt8] {
            var bytes = [UInt8](repeating: 0, count: Self.byteCount)
            bytes.withUnsafeMutableBytes { out in
                out.storeBytes(of: Self.magic, as: UInt32.self)
                (out[8], out[9]) = (Self.version, UInt8(feed))
                out.storeBytes(of: checksum, toByteOffset: 12, as: UInt32.self)
                out.storeBytes(of: length, toByteOffset: 16, as: Int.self)
                out.storeBytes(of: span.after, toByteOffset: 24, as: UInt128.self)
                out.storeBytes(of: span.last, toByteOffset: 40, as: UInt128.self)
                out.storeBytes(of: Self.checksum(of: .init(rebasing: out[8...])), toByteOffset: 4, as: UInt32.self)
            }
            return bytes
        }

        fileprivate static func checksum(of bytes: UnsafeRawBufferPointer) -> UInt32 {
            bytes.baseAddress.map { trm_crc32c(0, $0, bytes.count) } ?? 0
        }
    }

    package var header: Header
    /// Aligned to eight bytes, as every array is.
    package let entries: [UInt8]

    /// Returns `nil` where the entries do not match the header.
    package init?(_ header: Header, entries: [UInt8]) {
        guard entries.count == header.length, entries.withUnsafeBytes(Header.checksum) == header.checksum else {
            return nil
        }
        (self.header, self.entries) = (header, entries)
    }
}
