// The tags of a client's unanswered commands, by the commands' numbers. The client's thread.

/// Tags that count up are kept as one run, so commands that were submitted together need no memory of their own.
///
/// The runs form a ring, oldest first, so that an outcome in order finds its run at once. One that overtakes costs a step for each run
/// that it passes.
@usableFromInline struct TagTable {
    /// The first command's number and tag, and how many commands there are.
    @usableFromInline typealias Run = (number: UInt64, tag: UInt64, count: Int)
    @usableFromInline let runs: UnsafeMutablePointer<Run>
    /// Most tags at a time. No run is empty, so there is always room for their runs.
    @usableFromInline let capacity: Int
    /// The places of the first and the last run, while there are tags.
    @usableFromInline var front = 0
    private var back = 0
    @usableFromInline var count = 0
    private(set) var nextNumber: UInt64

    /// A run is written before it is read, so a table that is never used touches no page.
    init(capacity: Int, firstNumber: UInt64 = 0) {
        self.capacity = capacity
        nextNumber = firstNumber
        runs = .allocate(capacity: capacity)
    }
    /// Its owner calls this: Swift 6.3 cannot compile a `deinit` in a type that inlinable code changes.
    func deallocate() { runs.deallocate() }

    /// Gives the next commands `tag` and the tags that follow it, so many in all.
    @inline(__always) mutating func append(_ tag: UInt64, count added: Int) {
        if count == 0 {
            (front, back) = (0, 0)
            runs[0] = (nextNumber, tag, added)
        } else if runs[back].tag &+ UInt64(runs[back].count) == tag,
            runs[back].number &+ UInt64(runs[back].count) == nextNumber
        {
            runs[back].count += added
        } else {
            back = place(after: back)
            runs[back] = (nextNumber, tag, added)
        }
        count += added
        nextNumber &+= UInt64(added)
    }

    /// Takes out the tags of so many commands from `first` on, and hands each to `body`.
    @inlinable @inline(__always)
    mutating func remove(from first: UInt64, count removed: Int, _ body: (UInt64) -> Void) {
        var (number, left) = (first, removed)
        count -= removed
        while left > 0 {
            if runs[front].number != number { moveToFront(number) }
            let run = runs[front]
            let taken = min(left, run.count)
            number &+= UInt64(taken)
            if taken == run.count {
                front = place(after: front)
            } else {
                runs[front] = (number, run.tag &+ UInt64(taken), run.count - taken)
            }
            left -= taken
            for offset in 0..<UInt64(taken) { body(run.tag &+ offset) }
        }
    }

    /// Takes out one tag, whichever is at the front: the oldest, unless a command has overtaken.
    @usableFromInline mutating func removeFirst() -> UInt64 {
        let run = runs[front]
        remove(from: run.number, count: 1) { _ in }
        return run.tag
    }

    /// Makes the first run begin with that command. The others keep their order.
    @usableFromInline @inline(never) mutating func moveToFront(_ number: UInt64) {
        var found = front
        while number &- runs[found].number >= UInt64(runs[found].count) {
            precondition(found != back, "an outcome came for a command that is not outstanding")
            found = place(after: found)
        }
        let run = runs[found]
        let skipped = number - run.number
        if skipped > 0 {
            runs[found].count = Int(skipped)
            front = place(before: front)
        } else {
            while found != front {
                runs[found] = runs[place(before: found)]
                found = place(before: found)
            }
        }
        runs[front] = (number, run.tag &+ skipped, run.count - Int(skipped))
    }

    @inlinable func place(after place: Int) -> Int { place + 1 == capacity ? 0 : place + 1 }
    private func place(before place: Int) -> Int { (place == 0 ? capacity : place) - 1 }
}
