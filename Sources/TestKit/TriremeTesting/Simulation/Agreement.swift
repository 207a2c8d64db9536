// Holds each member against the first one that executed the same batch, and against the user's invariants.
import Trireme
import TriremeCore

final class Agreement {
    struct Invariant {
        let name: String
        /// The last slot that was executed before the test stated it. A member that starts again passes through earlier states.
        let slot: UInt64
        /// Gets all partitions of one member.
        let holds: ([AnyStateMachine]) throws -> Bool
    }
    private struct Name: Hashable {
        var lane: ReplicaID
        var generation: Generation
        var sequence: UInt64
    }
    private struct Execution {
        var member: Int
        var effects: Effects
        var digest: UInt64
    }
    private static let advice =
        "The state machine is not deterministic, or its snapshot leaves something out: the check of determinism tells which."

    private let log: RunLog
    private let wording: Wording
    private var executions: [Name: Execution] = [:]
    var invariants: [Invariant] = []
    /// The part of a reply that all members must have.
    var commonReply: ([UInt8]) -> [UInt8] = { $0 }
    /// Of all batches that any member has executed. No member executes a batch before all earlier ones were executed somewhere.
    private(set) var events: [[UInt8]] = []
    private(set) var highestSlot: UInt64 = 0
    var batches: Int { executions.count }

    init(log: RunLog, wording: Wording) {
        self.log = log
        self.wording = wording
    }

    /// A member has executed a batch.
    func note(_ effects: Effects, of batch: BatchDescriptor, slot: UInt64, by member: Int, state: [AnyStateMachine]) {
        guard !log.hasFailed else { return }
        let name = Name(lane: batch.lane, generation: batch.generation, sequence: batch.sequence)
        let own = Execution(member: member, effects: effects, digest: state.digest)
        if let first = executions[name] {
            if let difference = difference(first, own, slot: slot) { log.fail("\(difference). \(Self.advice)") }
        } else {
            executions[name] = own
            events += effects.events.map(\.bytes)
            highestSlot = slot
        }
        checkInvariants(of: member, state: state, wholeSlot: slot - 1, "after \(describe(effects, slot: slot))")
    }

    /// - Parameter wholeSlot: the last slot of which the state has every batch.
    func checkInvariants(of member: Int, state: [AnyStateMachine], wholeSlot: UInt64, _ when: @autoclosure () -> String)
    {
        for invariant in invariants where invariant.slot <= wholeSlot {
            var detail = ""
            do { if try invariant.holds(state) { continue } } catch { detail = ": \(error)" }
            return log.fail(
                "the invariant \(invariant.name.isEmpty ? "" : "\"\(invariant.name)\" ")is broken at member \(member) \(when())\(detail)"
            )
        }
    }

    /// All members have executed the same slots.
    func checkEnd(_ hosts: [CheckedExecution]) {
        let digests = hosts.map(\.state.digest)
        if digests.contains(where: { $0 != digests[0] }) {
            log.fail("the members have the digests \(digests) after the same commands. \(Self.advice)")
        }
        for (member, host) in hosts.enumerated() {
            checkInvariants(of: member, state: host.state, wholeSlot: .max, "at the end")
            guard let feed = host.feed, feed != events else { continue }
            let same = zip(feed, events).prefix { $0 == $1 }.count
            log.fail("the feed of member \(member) differs from what was emitted, from event \(same) on: report this")
        }
    }

    private func difference(_ first: Execution, _ other: Execution, slot: UInt64) -> String? {
        let who = first.member == other.member ? "member \(other.member), after its restart," : "member \(other.member)"
        func contrast(_ what: String, _ a: String, _ b: String) -> String {
            "members differ in \(what): member \(first.member) has \(a), and \(who) has \(b)"
        }
        let (a, b) = (first.effects, other.effects)
        for (one, two) in zip(a.commands, b.commands) where a != b {
            let command = "the command \(wording.command(one.bytes)) of slot \(slot)"
            if let x = one.reply, let y = two.reply, x != y, commonReply(x) != commonReply(y) {
                return contrast("the reply to \(command)", wording.reply(x), wording.reply(y))
            }
            let (x, y) = (a.events(of: one), b.events(of: two))
            if x != y { return contrast("the events of \(command)", wording.events(x), wording.events(y)) }
        }
        if a.events != b.events {
            let (x, y) = (a.events.map(\.bytes), b.events.map(\.bytes))
            guard x != y else {
                return contrast(
                    "the partitions of the events of slot \(slot)", "\(a.events.map(\.partition))",
                    "\(b.events.map(\.partition))")
            }
            return contrast("the events of slot \(slot)", wording.events(x), wording.events(y))
        }
        guard first.digest != other.digest else { return nil }
        return contrast("the digest after \(describe(a, slot: slot))", "\(first.digest)", "\(other.digest)")
    }

    private func describe(_ effects: Effects, slot: UInt64) -> String {
        let shown = effects.commands.prefix(8).map { wording.command($0.bytes) }.joined(separator: ", ")
        return switch effects.commands.count {
        case 0: "the timers and ended sessions of slot \(slot)"
        case 1: "the command \(shown) of slot \(slot)"
        case ...8: "the commands \(shown) of slot \(slot)"
        case let count: "the commands \(shown) and \(count - 8) more of slot \(slot)"
        }
    }
}
