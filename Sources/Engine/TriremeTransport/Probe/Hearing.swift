// Whose multicast arrives here. Every member multicasts a status each 5 ms, at any distance, so silence needs no
// measurement. Pure: time is a value, in nanoseconds.
import TriremeCore

public struct Hearing: Sendable {
    /// Silence of so long is noticed. It is longer than a busy machine takes a CPU away, and a mistake costs only some probes.
    public static let silenceNanoseconds: UInt64 = 25_000_000
    static let checkNanoseconds: UInt64 = 5_000_000

    private var heardAt: InlineArray<16, UInt64> = InlineArray(repeating: 0)
    private var otherwiseAt: InlineArray<16, UInt64> = InlineArray(repeating: 0)
    /// Bit i: member i was heard by multicast, and no longer is.
    public private(set) var silent: UInt16 = 0
    private var audible: UInt16 = 0
    /// Members whose heartbeats may be rare at present.
    private var excused: UInt16 = 0
    /// When ``tick(now:)`` has something to do.
    public private(set) var deadline = UInt64.max

    public init() {}

    public mutating func heard(_ member: ReplicaID, now: UInt64) {
        let bit: UInt16 = 1 << UInt16(member.rawValue)
        heardAt[member.index] = now
        guard audible & bit == 0 else { return }
        audible |= bit
        silent &= ~bit
        deadline = min(deadline, now + Self.checkNanoseconds)
    }

    /// The silence of these members means nothing from now on. That of the others counts from now.
    public mutating func excuse(_ members: UInt16, now: UInt64) {
        let ended = excused & ~members
        excused = members
        guard ended != 0 else { return }
        for member in MemberSet(bits: ended & audible) { heardAt[member.index] = now }
        deadline = min(deadline, now + Self.checkNanoseconds)
    }

    /// Something came by unicast. A member that is not heard by multicast soon after counts as silent.
    ///
    /// - Returns: whether it is known only now that a silent member is alive.
    @discardableResult public mutating func heardOtherwise(_ member: ReplicaID, now: UInt64) -> Bool {
        let isNews = isDeaf(to: member.index, now: now)
        otherwiseAt[member.index] = now
        let bit: UInt16 = 1 << UInt16(member.rawValue)
        guard (audible | silent) & bit == 0 else { return !isNews && isDeaf(to: member.index, now: now) }
        heardAt[member.index] = now
        audible |= bit
        deadline = min(deadline, now + Self.checkNanoseconds)
        return false
    }
    /// Silent members that are alive: heard by unicast within the last second, and since they were heard by multicast. One whose processors are busy
    /// says nothing either way.
    public func deaf(now: UInt64) -> UInt16 {
        var bits: UInt16 = 0
        for index in 0..<Limits.members where isDeaf(to: index, now: now) { bits |= 1 << UInt16(index) }
        return bits
    }
    @_addressableSelf private func isDeaf(to index: Int, now: UInt64) -> Bool {
        silent & 1 << UInt16(index) != 0 && otherwiseAt[index] > heardAt[index]
            && now < otherwiseAt[index] + 1_000_000_000
    }

    /// Whether a member has fallen silent since the last call.
    public mutating func tick(now: UInt64) -> Bool {
        guard now >= deadline else { return false }
        // This replica itself did not run: what came meanwhile still waits to be read.
        if now >= deadline + Self.silenceNanoseconds {
            for index in 0..<Limits.members { heardAt[index] = max(heardAt[index], now) }
        }
        let before = silent
        for index in 0..<Limits.members where audible & ~excused & 1 << UInt16(index) != 0 {
            guard now >= heardAt[index] + Self.silenceNanoseconds else { continue }
            audible &= ~(1 << UInt16(index))
            silent |= 1 << UInt16(index)
        }
        deadline = audible & ~excused == 0 ? .max : now + Self.checkNanoseconds
        return silent & ~before != 0
    }
}
