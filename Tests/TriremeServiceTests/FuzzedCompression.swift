// The decoder of compressed batches, for `make fuzz`. An input is the batch's count (4 bytes), its stride field (4), and its payload.
import TriremeCore
import TriremeRuntime

let exampleCompressedBatch: [UInt8] = {
    let commands: [UInt8] = (0..<100).flatMap { (number: UInt8) -> [UInt8] in [number, 7, 7, 7, 7, 7, 7, 7] }
    var room = [UInt8](repeating: 0, count: commands.count)
    let bytes = commands.withUnsafeBytes { payload in
        room.withUnsafeMutableBytes { CompressedPayload.compress(payload, into: $0) }
    }
    return [100, 0, 0, 0, 8, 0, 0, 0x80] + room.prefix(bytes ?? 0)
}()

/// Whatever the bytes are, expansion stays within the length that they name, and its result does not depend on what the memory held.
func takeCompressedBatch(_ bytes: [UInt8]) {
    guard bytes.count > 8, bytes.count - 8 <= CompressedPayload.roomBytes else { return }
    let (count, stride) = bytes.withUnsafeBytes { $0.loadUnaligned(as: (UInt32, UInt32).self) }
    let payload = Array(bytes[8...])
    let batch = BatchDescriptor(
        lane: ReplicaID(0), generation: .zero, sequence: 1, payloadBytes: UInt32(payload.count), payloadChecksum: 0,
        count: count, stride: stride, digest: 0)
    let claimed = Int(CompressedPayload.original(of: batch, payload: payload)?.payloadBytes ?? 0)
    let results = [0x55, 0xAA].map { (filler: UInt8) -> ArraySlice<UInt8>? in
        var room = [UInt8](repeating: filler, count: CompressedPayload.roomBytes + 64)
        let original = CompressedPayload.expand(batch, payload: payload, into: &room)
        precondition(room[claimed..<claimed + 64].allSatisfy { $0 == filler }, "expansion wrote after its end")
        guard let original else { return nil }
        precondition(original.isConsistent && !original.isEmpty && !original.isCompressed)
        return room[..<claimed]
    }
    precondition(results[0] == results[1], "two replicas expand one batch differently")
}
