// The calls that a remote client has, by their tags. The client's thread.
import TriremeAwaits

/// A tag is a place in a list, so a call needs no hashing. It is used again once it has come back.
struct CallTable {
    private struct Entry {
        /// `nil` for a free place, and for a call that has timed out.
        var call: AwaitedCall?
        /// It was here at the last patrol.
        var isSeen: Bool = false
    }
    private var entries: [Entry] = []
    private var free: [UInt64] = []
    private var needsPatrol: Bool = false
    private var patrolAt: UInt64 = 0
    /// How many calls were ever added.
    private(set) var added: UInt64 = 0

    var nextTag: UInt64 { free.last ?? UInt64(entries.count) }

    /// It gets ``nextTag``.
    mutating func add(_ call: AwaitedCall) {
        if let tag = free.popLast() { entries[Int(tag)] = Entry(call: call) } else { entries.append(Entry(call: call)) }
        (needsPatrol, added) = (true, added + 1)
    }

    func isAwaited(_ tag: UInt64) -> Bool { tag < entries.count && entries[Int(tag)].call?.isOver == false }

    /// The tag has come back.
    mutating func remove(_ tag: UInt64) -> AwaitedCall? {
        free.append(tag)
        return entries[Int(tag)].call.take()
    }

    mutating func keep(where isWaiting: (AwaitedCall) -> Bool) {
        for place in entries.indices where entries[place].call.map(isWaiting) == false { entries[place].call = nil }
    }

    func alertAll(through runner: TaskRunner) { for entry in entries { entry.call?.alert(through: runner) } }

    /// Alerts the calls that stay. Returns the time until the next patrol.
    mutating func patrol(now: UInt64, through runner: TaskRunner) -> UInt64 {
        guard needsPatrol, free.count < entries.count else { return .max }
        guard now >= patrolAt else { return patrolAt - now }
        (needsPatrol, patrolAt) = (false, now + AwaitedCall.patrolNanoseconds)
        for place in entries.indices where entries[place].call != nil {
            if exchange(&entries[place].isSeen, with: true) {
                entries[place].call?.alert(through: runner)
            } else {
                needsPatrol = true
            }
        }
        return AwaitedCall.patrolNanoseconds
    }
}
