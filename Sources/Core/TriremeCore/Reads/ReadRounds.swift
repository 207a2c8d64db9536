// The rounds of echoes that make reads linearizable (PROTOCOL §11). Pure: the engine runs it, and so does the explorer.

/// Numbers the rounds, and knows which have passed. A read takes ``next`` when it arrives, and may run once ``passed`` reaches that ◆.
///
/// One round collects echoes at a time. The next one begins while earlier ones still wait for their slots to be executed.
public struct ReadRounds: Sendable {
    private struct Round {
        var barrier: ReadBarrier
        var begunAt: UInt64
    }
    private static var openMaximum: UInt64 { 4 }
    /// A round that takes less is never asked for again, and never falls back on the log.
    private static var leastWaitNanoseconds: UInt64 { 2_000_000 }

    private var open = InlineArray<4, Round?>(repeating: nil)
    public private(set) var begun: UInt64 = 0
    public private(set) var passed: UInt64 = 0
    /// The newest round that a read needs.
    private var wanted: UInt64 = 0
    /// When the newest round asks for echoes again, while it has too few.
    private var askAt = UInt64.max
    /// Smoothed time from the beginning of a round until it passes.
    private var usualNanoseconds: UInt64 = 0

    public init() {}

    /// The round of a read that arrives now. Its status is not made yet ◆.
    public var next: UInt64 { begun + 1 }
    public var isOpen: Bool { passed < begun }
    public var awaitsEchoes: Bool { askAt != .max }
    public mutating func want(_ round: UInt64) { wanted = max(wanted, round) }
    private var mayBegin: Bool { wanted > begun && !awaitsEchoes && begun - passed < Self.openMaximum }
    /// When ``ask(_:)`` has something to do.
    public var dueAt: UInt64 { mayBegin ? 0 : askAt }

    /// After so long a read stops relying on its round, and has a batch ordered.
    public func fallbackNanoseconds(_ core: borrowing ReplicaCore) -> UInt64 {
        max(Self.leastWaitNanoseconds, 4 * max(usualNanoseconds, core.timeouts.quorumRoundTrip))
    }

    /// Begins a round if one is wanted. Returns whether the next status has to ask for echoes: see ``Fact/wantsEchoes``.
    public mutating func ask(_ core: borrowing ReplicaCore) -> Bool {
        review(core)
        if mayBegin {
            begun += 1
            open[place(begun)] = Round(barrier: ReadBarrier(core), begunAt: core.now)
            askAt = core.now
            // A member that is a quorum by itself asks nobody.
            review(core)
        }
        guard askAt <= core.now, let round = open[place(begun)] else { return false }
        // Heartbeats echo too, so the questions may become rare.
        askAt = core.now + max(fallbackNanoseconds(core) / 2, core.now - round.begunAt)
        return true
    }

    /// Takes the statuses that have arrived, and the slots that were executed.
    public mutating func review(_ core: borrowing ReplicaCore) {
        var number = passed
        while number < begun {
            number += 1
            guard let state = open[place(number)]?.barrier.review(core) else { continue }
            if number == begun { askAt = state == .unconfirmed ? min(askAt, awaitsEchoes ? .max : core.now) : .max }
            guard state == .passed, let begunAt = open[place(number)]?.begunAt else { continue }
            // A round serves the reads of earlier ones too.
            passed = number
            // An outage says nothing about the usual time.
            usualNanoseconds = (7 * usualNanoseconds + min(core.now - begunAt, fallbackNanoseconds(core))) / 8
        }
        precondition(passed <= begun && (isOpen || !awaitsEchoes), "a round that is over still waits for echoes")
    }
    private func place(_ round: UInt64) -> Int { Int(round % Self.openMaximum) }

    /// Whether the members that are heard, and that may echo, form a `Q1`. If not, only the log can serve a read.
    public static func mayPass(_ core: borrowing ReplicaCore) -> Bool {
        var heard = MemberSet()
        if core.mayPromise { heard.insert(core.me) }
        for member in core.membership.others
        where core.isPresent(member) && !core.status(of: member).pointee.flags.contains(.observes) {
            heard.insert(member)
        }
        return core.membership.quorums.isPhase1(heard)
    }
}
