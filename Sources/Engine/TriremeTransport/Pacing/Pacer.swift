// Spreads a replica's batches over time where a link on their way carries less than it would send. The reactor's thread.
import TriremeCore

/// The sender's half of pacing: each receiver may advise a rate (``RateAdvisor``); the lowest holds, of those to whom the last frame went. While
/// nobody advises anything, which is so wherever no link is full, it costs two comparisons a batch; but a start goes up a ramp.
public struct Pacer: Sendable {
    /// What a late turn may catch up with: reactors are late by less, and a switch has room for some frames at once.
    public static let creditNanoseconds: UInt64 = 2_000_000
    static let creditBytes: UInt64 = 4 * 61_440
    /// An advice that is not repeated for so long is void: its receiver may be gone.
    /// Advice streams at least every 200 ms at any distance.
    public static let validNanoseconds: UInt64 = 500_000_000

    /// The rate to begin with where nothing is known of the links, in bytes a second, and what is sent before it rises by half: a
    /// receiver needs up to 1 MiB of arrivals to see a queue, and meanwhile none shall run over. (Doubling after 256 KiB lost 40
    /// to 100 frames at links of 1 Gbit/s with queues of 1 MB.) Beyond `rampEnd` there is no link that this could spare. A start
    /// at full load reaches 1 GB/s after 7 MiB, 0.4 s.
    static let rampStart: UInt64 = 4_000_000
    static let rampEnd: UInt64 = 8_000_000_000
    static let rampBytes = 512 << 10

    private var rates: InlineArray<16, UInt64> = InlineArray(repeating: 0)
    private var until: InlineArray<16, UInt64> = InlineArray(repeating: 0)
    private var expiresAt = UInt64.max
    /// Whom the last frame went to, one bit each. Along a ring that is one member, and a repair for another one slows nothing else down.
    private var receivers = UInt16.max
    private var heeded: MemberSet = .first(Limits.members)
    /// When everything that was sent would have left at the advised rate.
    private var freeAt: UInt64 = 0

    /// What a start, or the end of an advice, allows; 0 beyond the end of the ramp.
    private var ramp: UInt64
    private var rampLeft = Self.rampBytes
    /// The lowest rate that a receiver advises at present; 0 for none.
    public private(set) var advice: UInt64 = 0

    /// Bytes of frames a second; 0 for as many as there are.
    public private(set) var bytesPerSecond: UInt64

    /// - Parameter ramps: whether the links are unknown; false where there is none.
    public init(ramps: Bool = true) {
        ramp = ramps ? Self.rampStart : 0
        bytesPerSecond = ramp
    }

    /// A receiver advises a rate, or with 0 takes its advice back.
    public mutating func advised(_ rate: UInt64, by peer: ReplicaID, now: UInt64) {
        guard heeded.contains(peer) else { return }
        rates[peer.index] = rate
        until[peer.index] = now &+ Self.validNanoseconds
        review(now: now)
    }

    /// Only these members' advice counts from now on. All frames share one queue, so not even a repair waits for another member.
    public mutating func heed(_ members: MemberSet, now: UInt64) {
        for peer in heeded.subtracting(members) { rates[peer.index] = 0 }
        heeded = members
        choose(now: now)
    }
    /// Drops advice that has run out.
    public mutating func tick(now: UInt64) { if now >= expiresAt { review(now: now) } }

    private mutating func review(now: UInt64) {
        choose(now: now)
        guard advice > 0 else { return }
        // When it ends the rate rises from there.
        climb(to: advice)
    }

    private mutating func choose(now: UInt64) {
        var least = UInt64.max
        expiresAt = .max
        for peer in 0..<Limits.members where rates[peer] > 0 {
            guard until[peer] > now else {
                rates[peer] = 0
                continue
            }
            if receivers & 1 << UInt16(peer) != 0 { least = min(least, rates[peer]) }
            expiresAt = min(expiresAt, until[peer])
        }
        advice = least == .max ? 0 : least
        bytesPerSecond = advice > 0 ? advice : ramp
    }

    private mutating func climb(to rate: UInt64) {
        ramp = rate >= Self.rampEnd ? 0 : rate
        rampLeft = Self.rampBytes
    }

    /// Whether the next frame may leave now.
    public func mayLeave(now: UInt64) -> Bool { bytesPerSecond == 0 || freeAt <= now }

    /// When the next frame may leave, where that is not now.
    public var deadline: UInt64 { freeAt }

    /// A frame has left for some members, one bit each.
    public mutating func left(bytes: Int, to receivers: UInt16 = .max, now: UInt64) {
        if receivers != self.receivers {
            self.receivers = receivers
            choose(now: now)
        }
        guard bytesPerSecond > 0 else { return }
        // A frame has 61,440 bytes at most: the product fits a word.
        let credit = min(Self.creditNanoseconds, Self.creditBytes * 1_000_000_000 / bytesPerSecond)
        freeAt = max(freeAt, now - min(now, credit)) + UInt64(bytes) * 1_000_000_000 / bytesPerSecond
        guard advice == 0 else { return }
        rampLeft -= bytes
        if rampLeft <= 0 {
            climb(to: ramp + ramp / 2)
            bytesPerSecond = ramp
        }
    }
}
