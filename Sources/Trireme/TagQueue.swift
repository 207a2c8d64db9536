// The tags of a client's unanswered commands, oldest first. The client's thread.

/// Tags that count up are kept as one run, so commands that were submitted together need no memory of their own.
@usableFromInline struct TagQueue {
    @usableFromInline typealias Run = (first: UInt64, count: Int)
    @usableFromInline let runs: UnsafeMutablePointer<Run>
    /// Most tags at a time.
    @usableFromInline let capacity: Int
    /// The places of the oldest and the newest run, while there are tags.
    @usableFromInline var oldest = 0
    private var newest = 0
    @usableFromInline var count = 0

    init(capacity: Int) {
        self.capacity = capacity
        runs = .allocate(capacity: capacity)
        runs.initialize(repeating: (0, 0), count: capacity)
    }
    /// Its owner calls this: Swift 6.3 cannot compile a `deinit` in a type that inlinable code changes.
    func deallocate() { runs.deallocate() }

    /// Adds `first` and the numbers that follow it, so many in all.
    mutating func append(_ first: UInt64, count added: Int) {
        if count == 0 {
            (oldest, newest) = (0, 0)
            runs[0] = (first, added)
        } else if runs[newest].first &+ UInt64(runs[newest].count) == first {
            runs[newest].count += added
        } else {
            newest = place(after: newest)
            runs[newest] = (first, added)
        }
        count += added
    }

    /// Takes out the oldest tags, so many, and hands each to `body`.
    @inlinable @inline(__always)
    mutating func removeFirst(_ number: Int, _ body: (UInt64) -> Void) {
        var left = number
        count -= number
        while left > 0 {
            let run = runs[oldest]
            let taken = min(left, run.count)
            if taken == run.count {
                oldest = place(after: oldest)
            } else {
                runs[oldest] = (run.first &+ UInt64(taken), run.count - taken)
            }
            left -= taken
            for offset in 0..<UInt64(taken) { body(run.first &+ offset) }
        }
    }

    @inlinable func place(after place: Int) -> Int { place + 1 == capacity ? 0 : place + 1 }
}
