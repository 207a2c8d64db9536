// Numbers for what a command has begun through the control socket and asks about later.
import CTrireme
import TriremeControl
import TriremeCore

struct Tickets<Value> {
    /// A command that waits asks far more often.
    private static var idleNanoseconds: UInt64 { 60_000_000_000 }
    private var open: [String: (value: Value, askedAt: UInt64)] = [:]

    /// The number is drawn, so that a replica which was restarted knows none from before.
    mutating func add(_ value: Value) -> String {
        dropOld()
        let ticket = String(UInt64.random(in: 0 ... .max))
        open[ticket] = (value, trm_monotonic_nanoseconds())
        return ticket
    }
    mutating func find(_ ticket: String) throws -> Value {
        guard let value = open[ticket]?.value else { throw ControlError("the replica no longer knows of this request") }
        open[ticket]?.askedAt = trm_monotonic_nanoseconds()
        return value
    }
    mutating func remove(_ ticket: String) -> Value? { open.removeValue(forKey: ticket)?.value }
    mutating func dropOld() {
        guard !open.isEmpty else { return }
        open = open.filter { trm_monotonic_nanoseconds().elapsed(since: $0.value.askedAt) < Self.idleNanoseconds }
    }
}
