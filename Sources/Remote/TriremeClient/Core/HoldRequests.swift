// A client's changes of holds. One is in flight at a time, so a replica takes them in their order. Pure.
import DequeModule
import TriremeClientProtocol

struct HoldRequests {
    private var waiting: Deque<(request: HoldRequest, tag: UInt64)> = Deque()
    /// The tag whose outcome the present connection owes. It may have been given up.
    private var inFlight: UInt64?

    var count: Int { waiting.count }

    mutating func add(_ request: HoldRequest, tag: UInt64) { waiting.append((request, tag)) }

    mutating func write(to output: StreamBuffer) {
        guard inFlight == nil, !waiting.isEmpty else { return }
        inFlight = waiting[0].tag
        ClientMessage.hold(waiting[0].request).write(to: output)
    }

    /// Returns the tag of the outcome that has come, unless that was given up.
    mutating func answered() throws(Malformed) -> UInt64? {
        guard let tag = inFlight.take() else { throw Malformed("an outcome has no request") }
        return removeOldest { $0 == tag }
    }

    mutating func removeOldest(where isMeant: (UInt64) -> Bool) -> UInt64? {
        !waiting.isEmpty && isMeant(waiting[0].tag) ? waiting.popFirst()?.tag : nil
    }

    mutating func disconnect() { inFlight = nil }
}
