// A small batch as a control message, so that it shares a datagram with its cut and needs no receipt (PROTOCOL §4, lone batches).

/// The descriptor, and then the payload.
public struct LoneBatch {
    /// With its cut and a short vote, such a batch fits into one Ethernet frame.
    public static var payloadBytesMaximum: Int { 896 }
    private static var headerBytes: Int { BatchDescriptor.encodedBytes }

    /// Its payload's checksum is not verified yet.
    public let batch: BatchDescriptor
    /// Points into the message, or into the batch's buffer.
    public let payload: UnsafeRawPointer

    /// The payload has to stay until the message is encoded.
    public init(_ batch: BatchDescriptor, payload: UnsafeRawPointer) { (self.batch, self.payload) = (batch, payload) }

    /// Appends the message's body.
    public func encode(into writer: inout WireWriter) {
        var w = writer.rest()
        batch.encode(into: &w)
        w.put(bytes: payload, count: Int(batch.payloadBytes))
        writer.resume(after: w)
    }

    /// `nil` if the bytes are no such batch.
    public static func decode(_ bytes: UnsafeRawBufferPointer) -> LoneBatch? {
        guard bytes.count <= headerBytes + payloadBytesMaximum,
            let batch = BatchDescriptor.decode(bytes, payloadBytes: bytes.count - headerBytes)
        else { return nil }
        return LoneBatch(batch, payload: bytes.baseAddress! + headerBytes)
    }
}
