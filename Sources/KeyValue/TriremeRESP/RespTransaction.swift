// What a connection keeps between MULTI and EXEC, and from WATCH on.
import TriremeKeyValue

/// Encoded commands, as they will be the arguments of one command of the log.
struct RespTransaction {
    /// One after another.
    private var bytes: [UInt8] = []
    private var ends: [Int] = []
    /// The commands among them that came from WATCH: they stand first.
    private var watched = 0
    /// WATCHes whose stamps are still to come, by the number of their commands, with their keys.
    private var pending: [(number: UInt32, keys: [[UInt8]])] = []
    /// The numbers of the EXECs in flight that follow a WATCH.
    private var watchedExecs: [UInt32] = []
    /// Set while such an EXEC is being submitted, so that a refusal at that point aborts it, too.
    var isSubmittingWatched: Bool = false

    /// A command was refused, so that EXEC executes none.
    var isRefused = false

    /// Bytes of the whole as one command.
    var encodedBytes: Int { KeyValueEncoder.bytes(count: ends.count, bytes: bytes.count) }
    /// Memory that it holds.
    var heldBytes: Int { bytes.count + ends.count * 8 }
    /// Commands that were watched or queued.
    var count: Int { ends.count }
    var queued: Int { ends.count - watched }
    /// A WATCH holds, or is on its way.
    var isWatched: Bool { watched > 0 || pending.contains { !$0.keys.isEmpty } }
    var watchedKeys: Int { pending.reduce(watched) { $0 + $1.keys.count } }
    /// What the connection was like at MULTI. Commands that change it count only if EXEC follows.
    var before: (name: [UInt8], library: (name: String, version: String), isResp3: Bool, isLocal: Bool)?
    /// EXEC has to wait for stamps.
    var isWaiting: Bool { !pending.isEmpty }
    var awaitsOutcome: Bool { isWaiting || !watchedExecs.isEmpty }

    mutating func add(_ command: UnsafeRawBufferPointer) {
        bytes.append(contentsOf: command)
        ends.append(bytes.count)
    }
    /// Hands out the commands in order.
    func visit(_ body: (UnsafeRawBufferPointer) -> Void) {
        bytes.withUnsafeBytes { bytes in
            var start = 0
            for end in ends {
                body(UnsafeRawBufferPointer(rebasing: bytes[start..<end]))
                start = end
            }
        }
    }

    mutating func watch(_ keys: [[UInt8]], number: UInt32) { pending.append((number, keys)) }
    /// The keys of the oldest WATCH, if this is its command.
    mutating func endWatch(_ number: UInt32) -> [[UInt8]]? {
        guard pending.first?.number == number else { return nil }
        return pending.removeFirst().keys
    }
    mutating func addWatched(_ command: UnsafeRawBufferPointer) {
        add(command)
        watched += 1
    }
    mutating func noteWatchedExec(_ number: UInt32) { watchedExecs.append(number) }
    /// Returns whether the command is such an EXEC.
    mutating func endWatchedExec(_ number: UInt32) -> Bool {
        guard watchedExecs.first == number else { return false }
        watchedExecs.removeFirst()
        return true
    }
    /// Everything but what is still to come: that will not be watched.
    mutating func forget() {
        let pending = pending.map { (number: $0.number, keys: [[UInt8]]()) }
        let execs = watchedExecs
        self = RespTransaction()
        (self.pending, watchedExecs) = (pending, execs)
    }
}
