// The counter of Benchmarks/c/counter.c in Swift. `make bench-c` links it into a library of its own, so that one C client drives both.
import Trireme
import TriremeCAPI
import TriremeExecution

private struct SwiftCounter: StateMachine {
    var total: UInt64 = 0

    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        batch.forEach(replies: &replies) { command, reply in
            if command.byteCount >= 8 { total &+= command.load(UInt64.self, at: 0) }
            reply.append(total)
        }
    }
    func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(total) }
    mutating func restore(from reader: inout SnapshotReader) throws { total = try reader.read(UInt64.self) }
    var digest: UInt64 { total }
}

/// As `trireme_open`, but with this counter in the place of the options' machine.
@_cdecl("trireme_open_swift_counter")
public func openSwiftCounter(
    _ options: UnsafeRawPointer?, _ result: UnsafeMutablePointer<UnsafeMutableRawPointer?>?, _ error: ErrorPointer
) -> Int32 {
    openReplica(options, substitute: StateMachines(SwiftCounter()), result, error)
}
