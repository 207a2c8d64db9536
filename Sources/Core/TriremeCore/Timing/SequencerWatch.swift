// When a follower asks the sequencer for a sign of life (PROTOCOL §4, election). Pure: time is a value, in nanoseconds.

/// A follower asks when a heartbeat is missed, and sooner while a batch waits. It suspects one timeout after its first question.
struct SequencerWatch {
    /// When the owner of the present ballot last spoke as a sequencer or as a candidate.
    private(set) var heardAt: UInt64
    private var waitsSince: UInt64?
    private var askedAt: UInt64 = 0
    /// Whether the next status asks for an echo.
    private var hasQuestion = false

    init(heardAt: UInt64 = 0) { self.heardAt = heardAt }

    mutating func noteWord(now: UInt64) { heardAt = now }
    mutating func note(isWaiting: Bool, now: UInt64) { waitsSince = isWaiting ? waitsSince ?? now : nil }
    mutating func notePause(_ nanoseconds: UInt64, now: UInt64) { heardAt = min(now, heardAt + nanoseconds) }

    /// When the first question is due.
    func firstQuestionAt(heartbeat: UInt64, roundTrip: UInt64) -> UInt64 {
        let missed = heardAt + heartbeat + heartbeat / 5 + 1
        return waitsSince.map { min(missed, max(heardAt, $0) + 2 * heartbeat / 5 + roundTrip + 1) } ?? missed
    }
    /// When the next one is: questions repeat, since a datagram may be lost.
    func nextQuestionAt(first: UInt64, timeout: UInt64) -> UInt64 { askedAt < first ? first : askedAt + timeout / 4 }

    mutating func ask(now: UInt64) { (askedAt, hasQuestion) = (now, true) }
    mutating func takeQuestion() -> Bool {
        defer { hasQuestion = false }
        return hasQuestion
    }
}
