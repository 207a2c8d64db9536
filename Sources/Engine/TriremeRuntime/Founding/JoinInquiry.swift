// Asks the members what they remember of a joining machine's predecessors (PROTOCOL §10, members). The reactor's thread.
import TriremeCore
import TriremeTransport

struct JoinInquiry {
    /// Nothing is measured yet. This covers the longest round trip three times.
    private static let timeoutNanoseconds: UInt64 = 1_500_000_000
    /// How long the rest may take once one member has answered.
    private static let restNanoseconds: UInt64 = 300_000_000
    private static let repeatNanoseconds: UInt64 = 20_000_000

    private let me: ReplicaID
    private let founders: Int
    private let question: Recall
    private var choice: JoinEpoch
    private var askAt: UInt64
    private var endAt: UInt64
    private let startedAt: UInt64
    /// Whether the history still has a member. The datagram that began the inquiry may have outlived all of them.
    private(set) var hasFoundLife: Bool = false

    init(_ core: CoreConfiguration, now: UInt64) {
        (me, founders, choice) = (core.me, core.members, JoinEpoch(founding: core.epoch))
        // The question names no incarnation, so it changes nothing at the members.
        question = Recall(generation: .zero, epoch: core.epoch)
        (startedAt, askAt, endAt) = (now, now, now + Self.timeoutNanoseconds)
    }

    var dueAt: UInt64 { min(askAt, endAt) }
    var isUnanswered: Bool { choice.answered.isEmpty }

    /// Whether those who have answered can do without this member's former data, as a readmission needs it.
    func hasFound(_ quorums: Quorums) -> Bool {
        quorums.seats.count > 1 && quorums.seats.allSatisfy { $0 == me || choice.answered.contains($0) }
            || quorums.isClassic(choice.answered) && quorums.isPhase1(choice.answered)
    }

    /// A member of the history has spoken, if only to say that this machine is none.
    mutating func noteLife(now: UInt64) { if now - startedAt >= Self.restNanoseconds { hasFoundLife = true } }

    mutating func take(
        _ kind: DatagramKind, from member: ReplicaID, _ body: UnsafeRawBufferPointer, others: MemberSet, now: UInt64
    ) {
        if kind == .clock, let reading = ClockReading.decode(body) {
            choice.note(wallClock: reading.wallClock, of: member)
        } else if kind == .memory, let memory = Memory.decode(body, members: founders), memory.asker == me,
            memory.asked == .zero
        {
            choice.note(known: memory.generation, by: member)
            hasFoundLife = true
            // A member's clock follows its answer.
            let rest: UInt64 = others.isSubset(of: choice.answered) ? Self.repeatNanoseconds / 2 : Self.restNanoseconds
            endAt = min(endAt, now + rest)
        }
    }

    /// Returns the machine's first generation once the inquiry is over.
    mutating func turn<Wire: Network & ~Copyable>(
        others: MemberSet, now: UInt64, wallClock: UInt64, network: inout Wire
    ) -> Generation? {
        guard now < endAt else { return Generation(epoch: choice.epoch(wallClock: wallClock), counter: 1) }
        guard now >= askAt else { return nil }
        askAt = now + Self.repeatNanoseconds
        for member in others { network.send(.recall, to: member) { question.encode(into: &$0) } }
        return nil
    }
}
