// A snapshot that another thread encodes from a copy of the state, a little ahead of the disk.
import Glibc
import Synchronization
import TriremeStateMachine

/// One thread at a time reads it. Dropping it ends the thread that writes.
final class SnapshotStream {
    /// Neither end wakes the other. Each looks again after so long, in which the ring neither fills nor empties at a disk's speed.
    static let pollNanoseconds: UInt64 = 1_000_000

    private final class Ring: @unchecked Sendable {
        let memory: UnsafeMutableRawBufferPointer = .allocate(byteCount: 2 << 20, alignment: 64)
        let written: Atomic<Int> = Atomic(0)
        let taken: Atomic<Int> = Atomic(0)
        let isOver: Atomic<Bool> = Atomic(false)
        let isAbandoned: Atomic<Bool> = Atomic(false)
        /// Valid once it is over.
        var error: (any Error)?

        deinit { memory.deallocate() }

        /// So many bytes from a position on, or fewer at the ring's end.
        func part(at position: Int, count: Int) -> UnsafeMutableRawBufferPointer {
            UnsafeMutableRawBufferPointer(rebasing: memory[(position % memory.count)...].prefix(count))
        }

        func write(_ bytes: UnsafeRawBufferPointer) -> Bool {
            var rest = bytes[...]
            while !rest.isEmpty, !isAbandoned.load(ordering: .relaxed) {
                let position = written.load(ordering: .relaxed)
                let room = part(
                    at: position, count: min(rest.count, memory.count - position + taken.load(ordering: .acquiring)))
                if room.isEmpty { usleep(UInt32(SnapshotStream.pollNanoseconds / 1_000)) }
                room.copyMemory(from: UnsafeRawBufferPointer(rebasing: rest.prefix(room.count)))
                rest = rest.dropFirst(room.count)
                written.store(position + room.count, ordering: .releasing)
            }
            return rest.isEmpty
        }
    }

    private let ring: Ring

    /// Returns `nil` where no thread starts.
    init?(_ state: any FrozenState) {
        let ring = Ring()
        self.ring = ring
        let isStarted = SideThread.start("trireme-encode") {
            do { try state.write(to: ring.write) } catch { ring.error = error }
            ring.isOver.store(true, ordering: .releasing)
        }
        guard isStarted else { return nil }
    }
    deinit { ring.isAbandoned.store(true, ordering: .relaxed) }

    /// Whether ``take(budgetBytes:into:)`` has bytes, or the end.
    var hasNews: Bool {
        ring.isOver.load(ordering: .acquiring)
            || ring.written.load(ordering: .relaxed) > ring.taken.load(ordering: .relaxed)
    }

    func take(budgetBytes: Int, into writer: inout SnapshotWriter) throws -> SnapshotProgress {
        // In this order: the last bytes come before the end.
        let isOver = ring.isOver.load(ordering: .acquiring)
        let (written, taken) = (ring.written.load(ordering: .acquiring), ring.taken.load(ordering: .relaxed))
        if isOver, let error = ring.error { throw error }
        let piece = ring.part(at: taken, count: min(budgetBytes, written - taken))
        try writer.write(UnsafeRawBufferPointer(piece))
        ring.taken.store(taken + piece.count, ordering: .releasing)
        return isOver && taken + piece.count == written ? .finished : .unfinished
    }
}
