// The events of one shard as its state machines have emitted them. No journal has a part in it, so journals can be checked against it.
import TriremeCore

package final class EmittedEvents {
    package struct Event: Equatable {
        package let slot: UInt64
        package let time: UInt64
    }
    /// An event's value is its index here.
    package private(set) var all: [Event] = []
    /// A replica that has just restored a piece of a snapshot, and has more to come.
    var restoring: ReplicaID?
    private let referee: Referee

    package init(referee: Referee) { self.referee = referee }

    /// A replica emits its event with this number. Returns the event's bytes.
    @discardableResult
    package func emit(_ number: Int, slot: UInt64, time: UInt64, by replica: ReplicaID) -> [UInt8] {
        let event = Event(slot: slot, time: time)
        if number == all.count {
            referee.demand(all.last?.time ?? 0 <= time, "time falls at replica \(replica), in slot \(slot)")
            all.append(event)
        }
        referee.demand(
            all.indices.contains(number) && all[number] == event,
            "replica \(replica) emits \(event) as number \(number), and the others did not")
        return withUnsafeBytes(of: number) { Array($0) }
    }
}
