// Judges a run by what honest members send, store and execute. It asks no core what to excuse.
import TriremeByzantineCore

struct ByzantineReferee {
    /// What one honest member has sent, in all its incarnations.
    private struct Votes {
        var prepared: [[UInt64]: Hash] = [:]
        var commit: (view: UInt64, slot: UInt64)?
        var leftBefore: UInt64 = 0
    }

    private(set) var violation: String?
    private let scenario: ByzantineScenario
    /// For each slot from 1 on, its block and the state after it.
    private var order: [(id: BlockID, service: SimulatedService)] = []
    private var lastTime: UInt64 = 0
    /// By number, from 1 on.
    private var commands: [(member: Int, sealedAt: UInt64, slot: UInt64?)] = []
    private var lastOrdered: [UInt64]
    private var votes: [Votes]
    /// The member that has lost its disk. Its forgotten batches may be ordered after newer ones, but its votes must fit those of before.
    private var forgetful: Int?

    init(_ scenario: ByzantineScenario) {
        self.scenario = scenario
        (lastOrdered, votes) = (
            Array(repeating: 0, count: scenario.members), Array(repeating: Votes(), count: scenario.members)
        )
    }

    var slots: Int { order.count }
    func slot(ofCommand number: UInt64) -> UInt64? { commands[Int(number) - 1].slot }
    mutating func report(_ text: @autoclosure () -> String) { violation = violation ?? text() }

    /// Returns the number of an honest member's next command.
    mutating func newCommand(of member: Int, now: UInt64) -> UInt64 {
        commands.append((member, now, nil))
        return UInt64(commands.count)
    }
    mutating func noteLostDisk(of member: Int) { forgetful = member }

    // MARK: Execution

    mutating func note(executed block: HeldBlock, by member: SimulatedMember, now: UInt64, wallClock: UInt64) {
        let slot = block.id.slot
        if slot == order.count + 1 { append(block, wallClock: wallClock) }
        guard slot <= order.count, order[Int(slot) - 1].id == block.id else {
            return report("disagreement: member \(member.id) executes another block in slot \(slot)")
        }
        guard scenario.isCalm, scenario.distances == nil else { return }
        for batch in block.batches where batch.signed.member == member.id {
            let number = SimulatedService.number(in: batch.signed.payload)
            guard number > 0, case let waited = now - commands[Int(number) - 1].sealedAt, waited > scenario.calmBound
            else {
                continue
            }
            report("a command of member \(member.id) has waited for \(waited / 1_000) ms")
        }
    }

    private mutating func append(_ block: HeldBlock, wallClock: UInt64) {
        var service = order.last?.service ?? SimulatedService()
        service.execute(block)
        order.append((block.id, service))
        if block.block.time < exchange(&lastTime, with: block.block.time) || block.block.time > wallClock + 1_100_000 {
            report("slot \(block.id.slot) has a false time")
        }
        for batch in block.batches where scenario.liars[batch.signed.member] == nil && !batch.signed.payload.isEmpty {
            let (member, number) = (batch.signed.member, SimulatedService.number(in: batch.signed.payload))
            guard (1...UInt64(commands.count + 1)).dropLast().contains(number),
                commands[Int(number) - 1].member == member
            else {
                return report("forgery: slot \(block.id.slot) has a command that member \(member) has not sent")
            }
            if commands[Int(number) - 1].slot != nil
                || number < exchange(&lastOrdered[member], with: number) && member != forgetful
            {
                report("slot \(block.id.slot) has command \(number) again, or too late")
            }
            commands[Int(number) - 1].slot = block.id.slot
        }
    }

    mutating func note(restored snapshot: Snapshot, by member: Int) {
        guard snapshot.slot > 0 else { return }
        guard snapshot.slot <= order.count,
            snapshot.state == order[Int(snapshot.slot) - 1].service.snapshot(bytes: scenario.stateBytes)
        else { return report("member \(member) restores a false snapshot of slot \(snapshot.slot)") }
    }

    // MARK: Votes

    mutating func note(sent message: Message, by member: SimulatedMember) {
        let (id, stored) = (member.id, member.log.state)
        switch message {
        case .status(let status):
            if let claim = status.prepare?.claim { note(prepare: claim, by: member) }
            guard let commit = status.commit, votes[id].commit.map({ $0 != (status.view, commit.slot) }) != false else {
                return
            }
            if status.view < votes[id].leftBefore {
                report("member \(id) commits in view \(status.view), which it has left")
            }
            if stored?.lock.map({ ($0.claim.round, $0.claim.place) >= (status.view, commit.slot) }) != true {
                report("member \(id) commits to slot \(commit.slot) before its lock is durable")
            }
            votes[id].commit = (status.view, commit.slot)
        case .viewChange(let view, _, let lock):
            if stored?.view ?? 0 < view { report("member \(id) leaves for view \(view) before that is durable") }
            if let commit = votes[id].commit, lock.map({ ($0.claim.round, $0.claim.place) >= commit }) != true {
                report("member \(id) hides its commit to slot \(commit.slot) from view \(view)")
            }
            votes[id].leftBefore = max(votes[id].leftBefore, view)
        case .batch(let batch): check(batch, from: member)
        case .history(_, let batches): for batch in batches { check(batch, from: member) }
        case .lie(let lie) where scenario.liars[lie.member] == nil:
            report("member \(id) has a proof against the honest member \(lie.member)")
        default: break
        }
    }

    /// Its receiver would take an honest member for a liar.
    private mutating func check(_ batch: SignedBatch, from member: SimulatedMember) {
        if batch.signature == Signature(.zero, .zero) { report("member \(member.id) passes on a false signature") }
    }

    private mutating func note(prepare claim: Claim, by member: SimulatedMember) {
        let id = member.id
        if let earlier = votes[id].prepared.updateValue(claim.hash, forKey: [claim.round, claim.place]) {
            if earlier != claim.hash {
                report("member \(id) prepares two blocks for slot \(claim.place) of view \(claim.round)")
            }
            return
        }
        if claim.round < votes[id].leftBefore {
            report("member \(id) prepares in view \(claim.round), which it has left")
        }
        let isStored = member.log.records.reversed().contains {
            guard case .block(let block) = $0, block.slot == claim.place else { return false }
            return block.id(member.signer.keys).hash == claim.hash
        }
        if !isStored, claim.place > member.log.snapshot?.slot ?? 0 {
            report("member \(id) prepares slot \(claim.place) before its block is durable")
        }
    }

    // MARK: Bounds

    mutating func checkBounds(of member: SimulatedMember) {
        // Five intervals between snapshots, a few windows of every lane, and each member's backlog.
        let (interval, window) = (scenario.snapshotIntervalBytes, scenario.members * 16 * 300)
        let bound = 5 * interval + 6 * window + 64 * 512 + (scenario.members - 1) * (2 * interval + window)
        if let bytes = member.core?.heldBytes, bytes > bound { report("member \(member.id) holds \(bytes) bytes") }
    }
}
