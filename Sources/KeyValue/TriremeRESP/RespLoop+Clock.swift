// Ticks: commands of the front end that advance the agreed time and remove expired keys in an idle cluster. They are needed only below
// cluster version 9 or version 4 of the state machine. From there on the store's timer does that.
import NIOCore
import TriremeKeyValue
import TriremeRuntime

/// What an event loop knows of the agreed time.
struct RespClock {
    /// Whether the loop has time go on without being asked.
    var isRegular = false
    var isUnderWay = false
    var isPlanned = false
    /// In milliseconds, as of the last tick.
    var time: UInt64?
    /// When that was, if the agreed time followed the clocks then.
    var onTimeAt: NIODeadline?
}

extension RespLoop {
    /// Of the ticks' completions: no connection has it.
    static var clockTag: UInt64 { .max }
    /// Below level 7 the agreed time rises by no more than a minute with each decision (PROTOCOL §5), so it must not rest for so long.
    private static var regularSeconds: Int64 { 20 }
    private static var restSeconds: Int64 { 50 }
    private static var stepMilliseconds: UInt64 { 59_000 }

    /// On the loop's thread.
    package func startClock() {
        clock.isRegular = true
        tick()
    }

    /// Whether a span that begins now will be as long as it says. After a rest the agreed time first catches up with the clocks: the command is to
    /// be tried again then. Where nothing is taken there is nothing to wait for: the command hears why.
    var isOnTime: Bool {
        if takesEnvelopes { return true }
        if let at = clock.onTimeAt, eventLoop.now - at < .seconds(Self.restSeconds) { return true }
        return !tick()
    }

    /// Returns whether one is or will be under way.
    @discardableResult
    func tick() -> Bool {
        guard !clock.isUnderWay else { return true }
        guard !isClosed else { return false }
        encoder.begin(.tick, count: 0)
        switch submit(encoder.command, tag: Self.clockTag) {
        case nil:
            clock.isUnderWay = true
            return true
        case .overloaded:
            planTick(inSeconds: 1)
            return true
        default:
            planTick(inSeconds: 1)
            return false
        }
    }
    private func planTick(inSeconds seconds: Int64) {
        guard clock.isRegular, !clock.isPlanned else { return }
        clock.isPlanned = true
        eventLoop.assumeIsolated().scheduleTask(in: .seconds(seconds)) {
            self.clock.isPlanned = false
            if self.clock.isRegular { self.tick() }
        }
    }

    /// The reply is the agreed time in milliseconds, and a byte: whether more has expired than was removed. A tenth byte says that the
    /// tick has given every partition its timer.
    /// - Returns: whether the next tick is due at once.
    func ticked(_ reply: UnsafeRawBufferPointer?) -> Bool {
        clock.isUnderWay = false
        guard let reply, reply.count >= 9 else {
            clock.time = nil
            clock.onTimeAt = nil
            planTick(inSeconds: 1)
            return false
        }
        if reply.count > 9, takesEnvelopes {
            clock.isRegular = false
            return false
        }
        let time = UInt64(littleEndian: reply.loadUnaligned(as: UInt64.self))
        let isOnTime = clock.time.map { time < $0 + Self.stepMilliseconds } ?? false
        clock.time = time
        clock.onTimeAt = isOnTime ? eventLoop.now : nil
        guard isOnTime, reply[8] == 0 else { return true }
        planTick(inSeconds: Self.regularSeconds)
        return false
    }
}
