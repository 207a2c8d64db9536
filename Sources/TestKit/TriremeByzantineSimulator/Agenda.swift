// Events in the order of their times, and of their arrival where those are equal.

struct Agenda<Event> {
    private struct Key {
        let time: UInt64
        let order: UInt64
        let place: Int

        func precedes(_ other: Key) -> Bool { (time, order) < (other.time, other.order) }
    }

    /// A binary heap. The events are large, so they stay where they are.
    private var heap: [Key] = []
    private var events: [Event?] = []
    private var freePlaces: [Int] = []
    private var added: UInt64 = 0

    var nextTime: UInt64 { heap.first?.time ?? .max }

    mutating func add(_ event: Event, at time: UInt64) {
        if freePlaces.isEmpty {
            freePlaces.append(events.count)
            events.append(nil)
        }
        let key = Key(time: time, order: added, place: freePlaces.removeLast())
        (events[key.place], added) = (event, added + 1)
        var hole = heap.count
        heap.append(key)
        while hole > 0, key.precedes(heap[(hole - 1) / 2]) {
            heap.swapAt(hole, (hole - 1) / 2)
            hole = (hole - 1) / 2
        }
    }

    mutating func pop() -> Event? {
        guard let first = heap.first else { return nil }
        heap.swapAt(0, heap.count - 1)
        heap.removeLast()
        var hole = 0
        while case var child = 2 * hole + 1, child < heap.count {
            if child + 1 < heap.count, heap[child + 1].precedes(heap[child]) { child += 1 }
            guard heap[child].precedes(heap[hole]) else { break }
            heap.swapAt(hole, child)
            hole = child
        }
        freePlaces.append(first.place)
        return events[first.place].take()
    }
}
