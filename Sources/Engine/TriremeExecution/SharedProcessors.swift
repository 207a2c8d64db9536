// Where threads that execute take all processors, the reactor works on each of them by turns. The reactor's thread.
import CTrireme

/// A reactor that stayed with one processor would hold up the thread there, and all others would wait for its partitions.
struct SharedProcessors {
    /// Nothing where the reactor has a processor of its own, or where the threads are not pinned.
    private let cpus: [Int]
    private var batches = 0
    private var place = 0

    /// About two milliseconds of commands that are worth threads, and far fewer moves than wake-ups.
    private static let batchesPerMove = 4
    /// The least that the kernel allows: who wants little at a time is let in at once.
    private static let sliceNanoseconds: UInt64 = 100_000

    init() { cpus = [] }
    init(threads: Int, cpus: [Int], processors: Int) {
        self.cpus = threads > 1 && threads >= processors ? Array(cpus.prefix(threads)) : []
        if !self.cpus.isEmpty { _ = trm_set_time_slice(Self.sliceNanoseconds) }
    }

    /// One more batch was executed.
    mutating func count() {
        guard !cpus.isEmpty else { return }
        batches += 1
        guard batches % Self.batchesPerMove == 0 else { return }
        place = (place + 1) % cpus.count
        _ = trm_thread_pin(Int32(cpus[place]))
    }
    func end() {
        guard !cpus.isEmpty else { return }
        _ = trm_thread_pin(-1)
        _ = trm_set_time_slice(0)
    }
}
