// The name of the authenticated user who sent a command, as a batch has it (docs/internals/disk-format.md#batch).
import Synchronization

/// It owns nothing, so passing it costs nothing. It points into a batch, or to a name that stays for ever.
///
///     the name, padded to 4 bytes | u32 its length << 16
@usableFromInline package struct UserMark: Equatable, @unchecked Sendable {
    package static var nameBytesMaximum: Int { 64 }
    private static let lasting: Mutex<[[UInt8]: UserMark]> = Mutex([:])

    private let end: UnsafeRawPointer

    /// The mark at the end of these bytes; `nil` if there is none.
    @usableFromInline package init?(endOf bytes: UnsafeRawBufferPointer) {
        guard let base = bytes.baseAddress, bytes.count >= 4 else { return nil }
        end = base + bytes.count
        guard word & 0xFFFF == 0, (1...Self.nameBytesMaximum).contains(nameBytes), byteCount <= bytes.count else {
            return nil
        }
    }

    /// Its memory is never freed, so pass only the names of known users. `nil` for an empty or too long name.
    package static func named(_ text: String) -> UserMark? {
        let name = Array(text.utf8)
        guard (1...nameBytesMaximum).contains(name.count) else { return nil }
        return lasting.withLock { all in
            if let known = all[name] { return known }
            let bytes = name + repeatElement(0, count: -name.count & 3) + [0, 0, UInt8(name.count), 0]
            // With one more byte the mark points into its memory, so a leak checker does not report that.
            let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: bytes.count + 1, alignment: 4)
            memory.copyBytes(from: bytes)
            all[name] = UserMark(endOf: UnsafeRawBufferPointer(rebasing: memory.dropLast()))
            return all[name]
        }
    }

    private var word: UInt32 { (end - 4).loadUnaligned(as: UInt32.self) }
    private var nameBytes: Int { Int(word >> 16) }

    @usableFromInline package var byteCount: Int { (nameBytes + 7) & ~3 }
    package var name: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: end - byteCount, count: nameBytes) }
    package var text: String { String(decoding: name, as: UTF8.self) }

    package func copy(to target: UnsafeMutableRawPointer) {
        target.copyMemory(from: end - byteCount, byteCount: byteCount)
    }
}
