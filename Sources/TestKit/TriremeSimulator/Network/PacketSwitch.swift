// A switch that works by packets: links of limited rates, ports with finite queues, and policers. Time is a value, in nanoseconds.
import TriremeCore

package struct PacketSwitch: Sendable, CustomStringConvertible {
    /// The headers of Ethernet, IP and UDP.
    package static var overheadBytes: Int { 42 }
    /// A card's own queue is deep.
    private static var cardQueueBytes: Double { 8e6 }
    private static var policerBurstBytes: Double { 64_000 }

    /// Empties at a rate, and refuses what would fill it beyond a limit.
    private struct Queue {
        private var emptyAt: Double = 0

        /// Returns when the bytes are through.
        mutating func add(_ bytes: Int, megabits: Double, limit: Double, now: UInt64) -> UInt64? {
            let nanosecondsPerByte = 8_000 / megabits
            let end = max(emptyAt, Double(now)) + Double(bytes + PacketSwitch.overheadBytes) * nanosecondsPerByte
            guard end - Double(now) <= limit * nanosecondsPerByte else { return nil }
            emptyAt = end
            return UInt64(end)
        }
    }

    /// The rate of each machine's link, in both directions.
    package var megabits: [Double]
    /// The room of each port towards its machine.
    package var queueBytes: Int
    /// The switch drops what one machine sends beyond these rates.
    package var multicastLimitMegabits: Double?
    package var limitMegabits: Double?
    private var cards: [Queue]
    private var ports: [Queue]
    private var policers: [(all: Queue, multicast: Queue)]

    package init(megabits: [Double], queueBytes: Int) {
        (self.megabits, self.queueBytes) = (megabits, queueBytes)
        cards = megabits.map { _ in Queue() }
        ports = cards
        policers = cards.map { ($0, $0) }
    }

    /// When a machine's packet reaches the switch; `nil` if it is dropped.
    mutating func enter(bytes: Int, from machine: Int, isMulticast: Bool, now: UInt64) -> UInt64? {
        guard let time = cards[machine].add(bytes, megabits: megabits[machine], limit: Self.cardQueueBytes, now: now)
        else { return nil }
        func passes(_ policer: inout Queue, _ limit: Double?) -> Bool {
            limit.map { policer.add(bytes, megabits: $0, limit: Self.policerBurstBytes, now: time) != nil } ?? true
        }
        let (multicast, all) = (isMulticast ? multicastLimitMegabits : nil, limitMegabits)
        return passes(&policers[machine].multicast, multicast) && passes(&policers[machine].all, all) ? time : nil
    }
    /// When a packet has left the port to a machine; `nil` if the queue is full.
    mutating func leave(bytes: Int, to machine: Int, now: UInt64) -> UInt64? {
        ports[machine].add(bytes, megabits: megabits[machine], limit: Double(queueBytes), now: now)
    }

    package var description: String {
        "a switch with links of \(megabits.map { Int($0) }) Mbit/s and queues of \(queueBytes) bytes"
            + (multicastLimitMegabits.map { ", multicast limited to \(Int($0)) Mbit/s" } ?? "")
    }
}
