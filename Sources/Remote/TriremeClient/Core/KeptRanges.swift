// The range of each unanswered request's key, so that the request can follow its key when its shard is removed. Pure.
import DequeModule

/// Requests go by their numbers in a ``Backlog``. A client that names no keys keeps nothing here.
struct KeptRanges {
    private var entries: Deque<(number: UInt64, range: Int)> = Deque()

    mutating func keep(_ range: Int, of number: UInt64) {
        assert(entries.isEmpty || entries[entries.count - 1].number < number, "the numbers of requests do not rise")
        entries.append((number, range))
    }

    mutating func forget(below number: UInt64) {
        while !entries.isEmpty, entries[0].number < number { _ = entries.popFirst() }
    }

    func contains(from first: UInt64, where isMeant: (Int) -> Bool) -> Bool {
        (0..<entries.count).contains { entries[$0].number >= first && isMeant(entries[$0].range) }
    }

    /// Forgets the earlier requests.
    mutating func range(of number: UInt64) -> Int? {
        forget(below: number)
        return !entries.isEmpty && entries[0].number == number ? entries[0].range : nil
    }
}
