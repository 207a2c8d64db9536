// Turns this replica's digests into the marks that its log keeps (PROTOCOL §5, proving a replay). The reactor's thread.
import TriremeStorage

struct StateMarker {
    /// The slot of the newest snapshot, and the sum of the events at that slot. A replay begins there.
    private var base: (slot: UInt64, events: UInt64)
    private var unlogged: StateMark?
    /// The newest mark that a majority has confirmed, and some of those after it.
    private var confirmed: StateMark
    private var recent: [StateMark] = []
    private var isDoubted: Bool = false

    /// The state is that of a snapshot of this slot, or the initial one.
    ///
    /// - Parameter proven: what the replay is held to.
    init(restoredSlot: UInt64, proven: StateMark = .void) {
        (base, confirmed) = ((restoredSlot, 0), proven)
        recent.reserveCapacity(32)
    }

    mutating func beginSnapshot(slot: UInt64, events: UInt64) { base = (slot, events) }

    func mark(of digest: TimedDigest, slot: UInt64) -> StateMark {
        StateMark(slot: slot, digest: digest.value, events: digest.events &- base.events, eventsAfter: base.slot)
    }

    mutating func add(_ mark: StateMark) {
        guard !isDoubted, mark.slot > (recent.last ?? confirmed).slot else { return }
        if recent.count == recent.capacity { recent.removeFirst() }
        recent.append(mark)
        unlogged = mark
    }

    /// A replica in doubt takes back the marks that no majority has confirmed. A restart that corrects its state is then not refused.
    mutating func follow(provenSlot: UInt64, isDoubted: Bool) {
        while let first = recent.first, first.slot <= provenSlot { confirmed = recent.removeFirst() }
        guard exchange(&self.isDoubted, with: isDoubted) != isDoubted, isDoubted else { return }
        recent.removeAll(keepingCapacity: true)
        unlogged = confirmed
    }

    /// Execution has passed over lost commands, so no mark holds any more.
    mutating func void() {
        recent.removeAll(keepingCapacity: true)
        (confirmed, unlogged) = (.void, .void)
    }

    /// A mark follows the note that its slot is decided. So a start reaches every mark without the other members ◆.
    mutating func store<Device: StorageDevice & ~Copyable>(notedSlot: UInt64, in log: inout Log<Device>) {
        guard let mark = unlogged, mark.slot <= notedSlot else { return }
        unlogged = nil
        log.note(mark)
    }
}
