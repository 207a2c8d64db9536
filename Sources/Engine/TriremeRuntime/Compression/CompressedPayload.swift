// The payload of a compressed batch (docs/internals/disk-format.md). The only file that calls LZ4. Any thread; nothing is allocated.
import CTrireme
import TriremeCore

#if Compression
    import CLZ4
#endif

///     0 bytes of the expanded payload u32 | 4 its CRC32C u32 | 8 … one LZ4 block
public enum CompressedPayload {
    /// Whether this build has LZ4. Without it nothing is compressed, and nothing expands.
    public static var isAvailable: Bool {
        #if Compression
            true
        #else
            false
        #endif
    }
    /// Most bytes of an expanded payload.
    public static var roomBytes: Int { Limits.batchBytesMaximum - Limits.headerBytes }

    /// Compresses `payload` into `room`. Returns the bytes written; `nil` if they do not fit.
    public static func compress(_ payload: UnsafeRawBufferPointer, into room: UnsafeMutableRawBufferPointer) -> Int? {
        #if Compression
            let header = BatchForm.compressedHeaderBytes
            guard let source = payload.baseAddress, let target = room.baseAddress, room.count > header else {
                return nil
            }
            let bytes = LZ4_compress_default(
                source.assumingMemoryBound(to: CChar.self), (target + header).assumingMemoryBound(to: CChar.self),
                Int32(payload.count), Int32(room.count - header))
            guard bytes > 0 else { return nil }
            target.storeBytes(of: UInt32(payload.count), as: UInt32.self)
            target.storeBytes(of: trm_crc32c(0, source, payload.count), toByteOffset: 4, as: UInt32.self)
            return header + Int(bytes)
        #else
            return nil
        #endif
    }

    /// The batch as it claims to have been before compression; `nil` if no origin could have sealed that one. Reads only the payload's header.
    public static func original(of batch: BatchDescriptor, payload: UnsafeRawPointer) -> BatchDescriptor? {
        guard batch.isCompressed, batch.isConsistent else { return nil }
        var original = batch
        original.isCompressed = false
        (original.payloadBytes, original.payloadChecksum) = payload.loadUnaligned(as: (UInt32, UInt32).self)
        guard original.payloadBytes > batch.payloadBytes, original.payloadBytes <= roomBytes else { return nil }
        return original.isConsistent ? original : nil
    }

    /// Expands a batch into `room`, which has ``roomBytes``. Returns the batch as it was before compression; `nil` if it does not expand.
    public static func expand(_ batch: BatchDescriptor, payload: UnsafeRawPointer, into room: UnsafeMutableRawPointer)
        -> BatchDescriptor?
    {
        #if Compression
            guard let original = original(of: batch, payload: payload) else { return nil }
            let header = BatchForm.compressedHeaderBytes
            let bytes = LZ4_decompress_safe(
                (payload + header).assumingMemoryBound(to: CChar.self), room.assumingMemoryBound(to: CChar.self),
                Int32(batch.payloadBytes) - Int32(header), Int32(original.payloadBytes))
            guard bytes == original.payloadBytes else { return nil }
            // Releases of LZ4 make different bytes of some malformed blocks. The checksum leaves one result ◆.
            return trm_crc32c(0, room, Int(bytes)) == original.payloadChecksum ? original : nil
        #else
            return nil
        #endif
    }
}
