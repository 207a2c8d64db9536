// Virtual time: what happens next. The world's thread owns it.
import HeapModule

/// Something that happens at a moment of virtual time. What its fields mean depends on its kind.
package struct WorldEvent {
    package enum Kind: UInt8 {
        /// `replica` wants to run; `index` is the ticket, and only the latest counts.
        case turn
        /// Datagram `index` reaches `replica`.
        case delivery
        /// A batch that `replica` sent has left its memory; `index` is the slot of the note about it.
        case sent
        /// Operation `index` of `replica`'s disk is done.
        case disk
        /// Only time passes.
        case nothing
        /// The adversary moves.
        case fault
        /// `replica` starts again.
        case start
        /// The run enters its next phase.
        case phase
        /// One more of many lives in a row ends.
        case restart
        /// Others who are no members begin to send.
        case stranger
        /// The operator who changes the members acts.
        case change
        /// Datagram `index` reaches the switch.
        case switched
    }
    package var time: UInt64
    package var order: UInt64 = 0
    package var index: UInt32
    /// The incarnation of `replica` that it concerns, where that matters.
    package var incarnation: UInt16
    package var kind: Kind
    package var replica: UInt8

    package init(_ kind: Kind, at time: UInt64, replica: Int = 0, incarnation: Int = 0, index: UInt32 = 0) {
        self.time = time
        self.index = index
        self.incarnation = UInt16(truncatingIfNeeded: incarnation)
        self.kind = kind
        self.replica = UInt8(replica)
    }
}

/// Events of one moment come in the order in which they were scheduled, so that a run is a function of its seed.
extension WorldEvent: Comparable {
    package static func < (a: Self, b: Self) -> Bool { (a.time, a.order) < (b.time, b.order) }
    package static func == (a: Self, b: Self) -> Bool { (a.time, a.order) == (b.time, b.order) }
}

package final class EventQueue {
    @exclusivity(unchecked) private var events: Heap<WorldEvent> = Heap()
    @exclusivity(unchecked) private var scheduled: UInt64 = 0
    /// The present, in nanoseconds since the run began.
    @exclusivity(unchecked) package private(set) var now: UInt64 = 0

    package init() {}
    package var count: Int { events.count }

    package func schedule(_ event: WorldEvent) {
        precondition(event.time >= now, "an event in the past")
        var event = event
        scheduled += 1
        event.order = scheduled
        events.insert(event)
    }

    /// When the earliest event comes.
    package var next: UInt64 { events.min?.time ?? .max }
    /// Moves the present of an empty queue.
    func skip(to time: UInt64) {
        precondition(events.isEmpty, "there are events already")
        now = time
    }

    /// Takes the earliest event and moves the present to it.
    package func pop() -> WorldEvent? {
        guard let first = events.popMin() else { return nil }
        now = first.time
        return first
    }
}
