// The changing mix: members come and go, get other roles, and their quorums change (PROTOCOL §10, roles).
import TriremeCore

package struct ChangeLoad: Sendable {
    /// What the operator works towards.
    enum Goal: Sendable {
        case anything
        /// It adds voters until there are five, and then does anything.
        case growth
        /// It replaces every founder, and then does anything.
        case renewal
    }
    var goal: Goal
    /// Members get numbers below this.
    var numbers: Int
    /// Typical time between two actions of the operator.
    var intervalNanoseconds: UInt64
    /// Whether a datagram for all also reaches machines that its sender does not take for members.
    var isMulticast: Bool
    var hasWitnesses: Bool = true
    /// Whether a disk may be lost without which the others are no quorum, as with two voters.
    var losesNeededDisks: Bool = false
    static let mostMembers: Int = 7
}

/// What the changes of members have met.
package struct ChangeCounts: Sendable {
    package var addedVoters: Int = 0
    package var addedLearners: Int = 0
    package var addedWitnesses: Int = 0
    package var reusedNumbers: Int = 0
    package var promotions: Int = 0
    package var demotions: Int = 0
    package var removals: Int = 0
    package var removedSequencers: Int = 0
    package var removedWhileDown: Int = 0
    package var newSizes: Int = 0
    package var newRules: Int = 0
    package var grownFromOne: Int = 0
    package var runsWithoutFounders: Int = 0
    /// Removed machines that were told and exited, that started again, and that ran beside the next machine with their number.
    package var removedExits: Int = 0
    package var removedStarts: Int = 0
    package var removedBesideSuccessor: Int = 0
    package var startsWithLaterFile: Int = 0
    package var witnessElections: Int = 0
    package var witnessSnapshots: Int = 0

    /// Counts the step from one epoch to the next.
    mutating func count(from former: Shape, to next: Shape) {
        for member in next.members.subtracting(former.members) {
            if next.stateless.contains(member) {
                addedWitnesses += 1
            } else if next.joining.contains(member) {
                addedVoters += 1
            } else {
                addedLearners += 1
            }
        }
        removals += former.members.subtracting(next.members).count
        promotions += next.acceptors.subtracting(former.acceptors).count
        demotions += former.acceptors.subtracting(next.acceptors).subtracting(next.leaving).count
        if former.acceptors.count == 1, next.acceptors.count > 1 { grownFromOne += 1 }
        guard next.quorums != former.quorums else { return }
        if case .rules = next.quorums.plan {
            newRules += 1
        } else if next.acceptors == former.acceptors {
            newSizes += 1
        }
    }
}

extension Scenario {
    /// The run that a seed of the changing mix stands for: one to five founders, whose members and quorums change among the faults.
    package static func changing(seed: UInt64) -> Scenario {
        var random = CoreRandom(seed: TriremeSimulator.mixed(0x6368_616E_6765, seed))
        let founders = random.pick([1, 1, 2, 3, 3, 3, 4, 5])
        let quorums =
            random.below(4) > 0
            ? try? Quorums.standard(members: founders) : random.pick(countingSystems.filter { $0.members == founders })
        var s = Scenario.wide(seed: seed, quorums: quorums)
        s.mix = .changing
        (s.losesSnapshot, s.healsQuorumFirst, s.isVolatile) = (false, false, false)
        // Lost disks limit what the operator may ask for, so half of the runs lose none.
        (s.frail, s.damage) = (random.below(2) == 0 ? .first(founders) : MemberSet(), [.replacement])
        s.faults = Fault.allCases.filter { random.below(Fault.standard.contains($0) ? 2 : 6) == 0 } + [.crash]
        if random.below(2) == 0 {
            s.orderings = (0..<founders).map { _ in random.pick([.fast, .fast, .adaptive, .classic]) }
        }
        if random.below(3) == 0 { s.announced = (0..<founders).map { _ in random.pick([0, 2, 3]) } }
        s.shorten(&random)
        s.segments = 8
        s.healAtNanoseconds *= 6
        s.faultIntervalNanoseconds *= random.pick([2, 4, 8])
        s.drawRotation()
        s.drawChanges()
        switch random.below(8) {
        case 0: (s.frail, s.damage, s.scrubNanoseconds) = (.first(s.numbers), [.replacement, .rot], 200_000_000)
        case 1:
            (s.frail, s.damage, s.isVolatile, s.retainedBatches) = (
                .first(s.numbers), [], true, 64 * ChangeLoad.mostMembers
            )
            s.changes?.hasWitnesses = false
            // A replica that they end would lose its data unasked.
            s.faults.removeAll { [.memoryFlip, .ioError, .shortWrite, .diskFull].contains($0) }
        #if Encryption
            case 2: s.encryption = .require
        #endif
        default: break
        }
        s.changes?.losesNeededDisks = true
        return s
    }

    /// Adds an operator, and numbers for the machines that it brings. They are drawn apart, so that the rest of a run stays as it is.
    mutating func drawChanges() {
        var random = CoreRandom(seed: TriremeSimulator.mixed(0x7365_6174_7321, seed))
        let numbers = random.below(16) == 0 ? Limits.members : members + random.between(2, members == 1 ? 5 : 3)
        changes = ChangeLoad(
            goal: random.pick([.anything, .anything, .renewal, members == 1 ? .growth : .anything]), numbers: numbers,
            intervalNanoseconds: random.pick([2_000_000, 4_000_000, 10_000_000]), isMulticast: random.below(2) == 0)
        for _ in members..<numbers {
            let like = Int(random.below(UInt64(members)))
            clockRates.append(clockRates[like])
            wallClockOffsets.append(wallClockOffsets[like])
            if !orderings.isEmpty { orderings.append(orderings[like]) }
            if !announced.isEmpty { announced.append(announced[like]) }
        }
        if !frail.isEmpty { frail = .first(numbers) }
        let lanes = min(numbers, ChangeLoad.mostMembers)
        while segments * segmentBytes < 3 * lanes * windowBatches * 4 * batchBytes { segmentBytes *= 2 }
        // A cluster that has shrunk may have fewer members than a client wants copies.
        workload.copies = nil
        timing.membersNanoseconds = 20 * timing.suspicionNanoseconds
        guard random.below(3) == 0 else { return }
        drawSessions(&random)
        // After clocks that have jumped by years, a timer would wait for years.
        faults.removeAll { $0 == .clockJump }
    }
}
