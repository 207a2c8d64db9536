// A command that no batch holds, on its way from its client's thread into pieces (PROTOCOL §16).
import TriremeCore
import TriremeStateMachine

/// A copy of the command, laid out as the payload of an enveloped batch with one command.
///
/// A buffer of its client's carries its address to the reactor. So it keeps its place among that client's batches, and a client has no more of
/// them than buffers.
final class LargeCommand {
    let payload: UnsafeMutableRawBufferPointer
    /// Bytes that are in pieces already.
    private var offset = 0

    init(_ command: UnsafeRawBufferPointer, _ envelope: Envelope) {
        let memory = UnsafeMutableRawBufferPointer.allocate(
            byteCount: CommandLayout.footprint(command.count) + RunWriter.reserveBytes(for: envelope), alignment: 8)
        let commandBytes = CommandLayout.store(command, at: memory.baseAddress!)
        var table = RunWriter()
        table.add(envelope, first: 0, count: 1, end: memory.baseAddress! + memory.count)
        payload = UnsafeMutableRawBufferPointer(
            rebasing: memory[..<RunWriter.close(memory, commandBytes: commandBytes)])
    }
    deinit { payload.baseAddress?.deallocate() }

    /// The carrier owns it until ``release(from:)``.
    func store(in carrier: UnsafeMutableRawPointer) {
        carrier.storeBytes(of: Unmanaged.passRetained(self), as: Unmanaged<LargeCommand>.self)
    }
    static func carried(by carrier: UnsafeRawPointer) -> LargeCommand {
        carrier.load(as: Unmanaged<LargeCommand>.self).takeUnretainedValue()
    }
    static func release(from carrier: UnsafeRawPointer) { carrier.load(as: Unmanaged<LargeCommand>.self).release() }

    /// Whether the rest fits into one piece.
    func endsWithNextPiece(in pool: BufferPool) -> Bool {
        payload.count - offset <= pool.payloadBytes - BatchForm.pieceHeaderBytes
    }
    func writeNextPiece(into buffer: UInt32, of pool: BufferPool) -> Submission {
        let target = pool.payload(buffer)
        let bytes = min(payload.count - offset, pool.payloadBytes - BatchForm.pieceHeaderBytes)
        target.storeBytes(of: (UInt32(payload.count), UInt32(offset)), as: (UInt32, UInt32).self)
        (target + BatchForm.pieceHeaderBytes).copyMemory(from: payload.baseAddress! + offset, byteCount: bytes)
        offset += bytes
        return Submission(
            buffer: buffer, payloadBytes: BatchForm.pieceHeaderBytes + bytes, count: offset == payload.count ? 1 : 0,
            stride: 0, form: .piece)
    }
}
