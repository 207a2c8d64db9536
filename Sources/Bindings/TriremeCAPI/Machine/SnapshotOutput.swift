// What a trireme_writer is: it takes a snapshot's bytes during one callback. The thread that executes.
import Trireme

final class SnapshotOutput {
    private var writer: UnsafeMutablePointer<SnapshotWriter>?
    private var failure: TriremeError?

    /// Returns what the callback returns, unless one of its writes has failed.
    func lend(_ writer: inout SnapshotWriter, to callback: (OpaquePointer) -> Int32) throws(TriremeError) -> Int32 {
        let result = withUnsafeMutablePointer(to: &writer) { writer in
            self.writer = writer
            defer { self.writer = nil }
            return Callback.run { callback(OpaquePointer(Unmanaged.passUnretained(self).toOpaque())) }
        }
        if let failure = failure.take() { throw failure }
        return result
    }

    fileprivate func write(_ data: UnsafeRawPointer?, _ length: Int) throws(TriremeError) {
        guard let writer else {
            throw .argument("bytes were written after their callback; write during snapshot or snapshot_piece")
        }
        do {
            try writer.pointee.write(bytes(data, length, of: "a part of the snapshot"))
        } catch {
            let error = error as? TriremeError ?? TriremeError(.stateMachine, "\(error)")
            failure = failure ?? error
            throw error
        }
    }
}

@_cdecl("trireme_write")
public func writeSnapshot(_ writer: UnsafeRawPointer?, _ data: UnsafeRawPointer?, _ length: Int, _ error: ErrorPointer)
    -> Int32
{
    reporting(to: error) { () throws(TriremeError) in
        try Unmanaged<SnapshotOutput>.fromOpaque(required(writer, "writer")).takeUnretainedValue().write(data, length)
    }
}
