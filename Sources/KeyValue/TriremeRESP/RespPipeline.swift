// Whether an overload may refuse a connection's commands. Owned by the event loop's thread.

/// A *pipeline* begins with the first byte at an idle connection. An overload refuses it as a whole or not at all. Otherwise a library would
/// repeat a refused command after a later one.
struct RespPipeline {
    /// A pipeline that waits is read so far beyond its first command. That finds its end, and a client that has left.
    private static var readAheadBytes: Int { 128 << 10 }

    private var firstNumber: UInt32 = 0
    private var readsUntilBytes: Int = 0
    /// Since when its first command has waited for room, in nanoseconds.
    private var since: UInt64?
    private(set) var isRefused: Bool = false

    init(firstNumber: UInt32 = 0) { self.firstNumber = firstNumber }

    /// `nil` once the replica has taken one of its commands.
    func waitingSince(nextNumber: UInt32) -> UInt64? { nextNumber == firstNumber && !isRefused ? since : nil }
    func readsAhead(nextNumber: UInt32, inputBytes: Int) -> Bool {
        waitingSince(nextNumber: nextNumber) != nil && inputBytes < readsUntilBytes
    }

    mutating func noteWaiting(inputBytes: Int, now: @autoclosure () -> UInt64) {
        if since == nil { (since, readsUntilBytes) = (now(), inputBytes + Self.readAheadBytes) }
    }

    mutating func refuse() {
        precondition(since != nil && !isRefused, "a pipeline was refused that does not wait")
        isRefused = true
    }
}
