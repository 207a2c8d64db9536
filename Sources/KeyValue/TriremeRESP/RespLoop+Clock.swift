// Ticks: commands of the front end that advance the agreed time and remove expired keys in an idle cluster. They are needed only below
// version 4 of the state machine. From there on the store's timer does that.
import NIOCore
import TriremeKeyValue
import TriremeRuntime

/// An event loop's ticks.
struct RespClock {
    /// Whether the loop has time go on without being asked.
    var isRegular = false
    var isUnderWay = false
    var isPlanned = false
}

extension RespLoop {
    /// Of the ticks' completions: no connection has it.
    static var clockTag: UInt64 { .max }
    private static var regularSeconds: Int64 { 20 }

    /// On the loop's thread.
    package func startClock() {
        clock.isRegular = true
        tick()
    }

    func tick() {
        guard !clock.isUnderWay, !isClosed else { return }
        encoder.begin(.tick, count: 0)
        if submit(encoder.command, tag: Self.clockTag) == nil {
            clock.isUnderWay = true
        } else {
            planTick(inSeconds: 1)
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
            planTick(inSeconds: 1)
            return false
        }
        if reply.count > 9 {
            clock.isRegular = false
            return false
        }
        guard reply[8] == 0 else { return true }
        planTick(inSeconds: Self.regularSeconds)
        return false
    }
}
