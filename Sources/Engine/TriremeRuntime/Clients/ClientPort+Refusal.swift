// Why a port takes no commands: one word, which the client reads before each submission. Any thread.
import CTrireme

extension ClientPort {
    /// The bits of the word's first byte. Its second byte is the ``Standstill``, if there is one.
    enum RefusalBit: UInt64 {
        /// What is unanswered has an unknown outcome.
        case ended = 1
        case diskFull = 2
        case damaged = 4
        /// The replica will end soon, and answers what it has taken.
        case ending = 16
    }

    /// Why no command is taken now, other than for want of room.
    @inline(__always) public var refusal: CommandOutcome.Refusal? {
        let bits = trm_load_acquire_u64(refusing)
        guard bits != 0 else { return nil }
        if bits & (RefusalBit.ended.rawValue | RefusalBit.ending.rawValue) != 0 { return .ended }
        if bits & RefusalBit.damaged.rawValue != 0 { return .damaged }
        return bits & RefusalBit.diskFull.rawValue != 0 ? .diskFull : .stalled(Standstill(rawValue: bits >> 8))
    }
    /// Why nothing is decided, if that is so.
    var standstill: Standstill? { Standstill(rawValue: trm_load_acquire_u64(refusing) >> 8) }
    /// Whether the replica has ended.
    public var isClosed: Bool { trm_load_acquire_u64(refusing) & RefusalBit.ended.rawValue != 0 }

    func shut() {
        _ = trm_fetch_or_u64(refusing, RefusalBit.ended.rawValue)
        wakeClient(for: .outcome)
    }
    /// Takes no more commands.
    public func retire() {
        _ = trm_fetch_or_u64(refusing, RefusalBit.ending.rawValue)
        wakeClient(for: .outcome)
    }
    /// The reactor is stuck, and nobody waits for its end any more.
    public func abandon() {
        shut()
        onReplies?()
    }

    // MARK: The reactor's thread

    func tell(_ bit: RefusalBit, _ isOn: Bool) {
        guard isOn != (trm_load_relaxed_u64(refusing) & bit.rawValue != 0) else { return }
        if isOn {
            _ = trm_fetch_or_u64(refusing, bit.rawValue)
        } else {
            _ = trm_fetch_and_u64(refusing, ~bit.rawValue)
        }
        news.insert(.outcome)
    }
    func tell(_ standstill: Standstill?) {
        guard standstill != self.standstill else { return }
        var word = trm_load_relaxed_u64(refusing)
        while !trm_cas_u64(refusing, &word, word & 0xFF | (standstill?.rawValue ?? 0) << 8) {}
        news.insert(.outcome)
    }
}
