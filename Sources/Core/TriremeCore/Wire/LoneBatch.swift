// A small batch as a control message, so that it shares a datagram with its cut and needs no receipt (PROTOCOL §4, lone batches).

/// The descriptor, and then the payload.
public struct LoneBatch {
    /// With its cut and a short vote, such a batch fits into one Ethernet frame.
    public static var payloadBytesMaximum: Int { 896 }
    private static var headerBytes: Int { 37 }

    /// Its payload's checksum is not verified yet.
    public let batch: BatchDescriptor
    /// Points into the message, or into the batch's buffer.
    public let payload: UnsafeRawPointer

    /// The payload has to stay until the message is encoded.
    public init(_ batch: BatchDescriptor, payload: UnsafeRawPointer) { (self.batch, self.payload) = (batch, payload) }

    /// Appends the message's body.
    public func encode(into writer: inout WireWriter) {
        var w = writer.rest()
        w.put(batch.lane.rawValue)
        w.put(batch.generation.rawValue)
        w.put(batch.sequence)
        w.put(batch.payloadChecksum)
        w.put(batch.count)
        w.put(batch.stride)
        w.put(batch.digest)
        w.put(bytes: payload, count: Int(batch.payloadBytes))
        writer.resume(after: w)
    }

    /// `nil` if the bytes are no such batch.
    public static func decode(_ bytes: UnsafeRawBufferPointer) -> LoneBatch? {
        var r = WireReader(bytes)
        guard r.has(headerBytes), bytes.count <= headerBytes + payloadBytesMaximum else { return nil }
        let batch = BatchDescriptor(
            lane: ReplicaID(r.next(UInt8.self)), generation: Generation(rawValue: r.next()), sequence: r.next(),
            payloadBytes: UInt32(bytes.count - headerBytes), payloadChecksum: r.next(), count: r.next(),
            stride: r.next(), digest: r.next())
        guard batch.lane.index < Limits.members, batch.sequence > 0, batch.count <= UInt16.max, batch.isConsistent
        else { return nil }
        return LoneBatch(batch, payload: bytes.baseAddress! + headerBytes)
    }
}
