// Whether a listener has so little to do that the replica's own thread can do it. Pure.

/// With few requests in flight, the reactor mostly waits for the other members. Under more load, a thread of its own serves clients in parallel.
package struct ListenerLoad {
    private static var requestsMaximum: Int { 8 }
    private static var turnBytesMaximum: Int { 16 << 10 }

    private var turnBytes: Int = 0
    private var wasDisturbed: Bool = false
    /// It begins after a whole tick of light turns, and ends with the first other one.
    package private(set) var isLight: Bool = false

    package init() {}

    package mutating func count(bytes: Int) { turnBytes += bytes }
    package mutating func endTurn(requestsInFlight: Int) {
        if exchange(&turnBytes, with: 0) > Self.turnBytesMaximum || requestsInFlight > Self.requestsMaximum {
            disturb()
        }
    }
    /// There was other work than requests, such as a handshake or events.
    package mutating func disturb() { (wasDisturbed, isLight) = (true, false) }
    package mutating func tick() { isLight = !exchange(&wasDisturbed, with: false) }
}
