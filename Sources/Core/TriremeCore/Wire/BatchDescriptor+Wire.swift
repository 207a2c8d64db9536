// The short form of a batch's descriptor, for batches that travel without a frame: lone ones, and those in a catch-up stream.

extension BatchDescriptor {
    /// The payload's length is not among these bytes, since the enclosing message has it.
    public static var encodedBytes: Int { 37 }

    /// Appends ``encodedBytes``.
    @inline(__always) public func encode(into w: inout WireWriter) {
        w.put(lane.rawValue)
        w.put(generation.rawValue)
        w.put(sequence)
        w.put(payloadChecksum)
        w.put(count)
        w.put(stride)
        w.put(digest)
    }

    /// `nil` if the bytes do not begin with the descriptor of such a payload.
    @inline(__always) public static func decode(_ bytes: UnsafeRawBufferPointer, payloadBytes: Int) -> BatchDescriptor?
    {
        var r = WireReader(bytes)
        guard r.has(encodedBytes), (0...Limits.batchBytesMaximum - Limits.headerBytes).contains(payloadBytes) else {
            return nil
        }
        let batch = BatchDescriptor(
            lane: ReplicaID(r.next(UInt8.self)), generation: Generation(rawValue: r.next()), sequence: r.next(),
            payloadBytes: UInt32(payloadBytes), payloadChecksum: r.next(), count: r.next(), stride: r.next(),
            digest: r.next())
        let isValid =
            batch.lane.index < Limits.members && batch.sequence > 0 && batch.count <= UInt16.max && batch.isConsistent
        return isValid ? batch : nil
    }
}
