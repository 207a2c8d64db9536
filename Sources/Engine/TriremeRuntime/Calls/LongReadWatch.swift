// Finds the remote reads that last from one tick of a listener to the next. The listener's thread.
import Glibc

/// A read that hangs or fills the memory cannot name itself when its replica ends. So clients hear of it while it runs.
public struct LongReadWatch {
    private let notes: CallNotes
    /// For each thread, the number of its call and the address of its read at the last look.
    private var seen: [(call: UInt64, address: UInt64)] = Array(repeating: (0, 0), count: CallNotes.threads)

    public init(_ notes: CallNotes) { self.notes = notes }

    /// Returns the bytes of each read that was already running at the last look.
    public mutating func look() -> [[UInt8]] {
        seen.indices.compactMap { thread in
            let record = notes.record(ofThread: thread)
            guard let (number, call) = record.present, let read = call.read,
                exchange(&seen[thread], with: (number, read.address)) == (number, read.address)
            else { return nil }
            return Self.copy(read)
        }
    }

    /// The kernel copies it, since the call may have returned and freed that memory.
    private static func copy(_ read: (address: UInt64, count: Int)) -> [UInt8]? {
        let memory = open("/proc/self/mem", O_RDONLY | O_CLOEXEC)
        guard memory >= 0 else { return nil }
        defer { close(memory) }
        var bytes = [UInt8](repeating: 0, count: read.count)
        return pread(memory, &bytes, read.count, off_t(clamping: read.address)) == read.count ? bytes : nil
    }
}
