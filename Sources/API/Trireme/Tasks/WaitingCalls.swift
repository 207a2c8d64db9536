// The calls for which a client has no room.
import TriremeAwaits

/// Calls in order. Those that are over go in time, so that there are never more than twice as many as wait, and some.
struct WaitingCalls {
    private var elements: [AwaitedCall?] = []
    private var head = 0
    private var limit = 1_024

    var isEmpty: Bool { head == elements.count }
    var first: AwaitedCall? { isEmpty ? nil : elements[head] }

    mutating func append(_ call: AwaitedCall) {
        if elements.count >= limit {
            removeAll { $0.isOver }
            limit = max(1_024, elements.count * 2)
        }
        elements.append(call)
    }
    mutating func removeFirst() {
        elements[head] = nil
        head += 1
        if isEmpty { removeAll { _ in true } }
    }
    mutating func removeAll(where isDone: (AwaitedCall) -> Bool) {
        elements.removeAll { $0.map(isDone) ?? true }
        head = 0
    }
}
