// Connections whose next command finds no room in the replica, in the order in which they came. So a busy client delays the others by its turn,
// and what a full replica costs does not grow with the number of clients.

/// One event loop's queue. The first one is tried again whenever there may be room.
struct RespQueue {
    private var connections: [RespConnection] = []
    private var next = 0
    /// The first one is being tried: its commands may go.
    var isBeingServed = false
    var isRetryPlanned = false

    var isEmpty: Bool { next == connections.count }
    var first: RespConnection? { isEmpty ? nil : connections[next] }
    var all: ArraySlice<RespConnection> { connections[next...] }
    /// Whether a command that comes now has to wait behind others.
    @inline(__always) var mustWait: Bool { !isBeingServed && next < connections.count }

    /// The one that is being tried keeps its place.
    mutating func add(_ connection: RespConnection) {
        if !isBeingServed || first !== connection { connections.append(connection) }
    }
    mutating func removeFirst() {
        next += 1
        guard isEmpty || next >= 1_024 else { return }
        connections.removeFirst(next)
        next = 0
    }
    mutating func removeAll(where isGone: (RespConnection) -> Bool) {
        (connections, next) = (all.filter { !isGone($0) }, 0)
    }
    mutating func moveFirstToEnd() {
        connections.append(connections[next])
        removeFirst()
    }
}
