// The epochs that decided entries have begun, worked out without asking any replica (PROTOCOL §10).
import TriremeCore

/// The members and quorums of one epoch.
struct DecidedEpoch {
    let members: Membership
    let shape: Shape
    /// `nil` where they do not meet.
    let quorums: Quorums?

    var number: UInt32 { members.epoch }

    /// Whether these members decide in a half of a ballot. Only acceptors count, whatever the core's quorums make of the others.
    func decides(_ voters: MemberSet, in ballot: Ballot, _ half: Half) -> Bool {
        let acceptors = voters.intersection(shape.acceptors)
        return (half == .fast ? quorums?.isFast(acceptors) : quorums?.isClassic(acceptors, in: ballot)) ?? false
    }
    func elects(_ members: MemberSet) -> Bool { quorums?.isPhase1(members.intersection(shape.acceptors)) ?? false }

    /// What is wrong with this epoch as the one after `former`.
    func fault(after former: DecidedEpoch) -> String? {
        if quorums == nil { return "epoch \(number) has quorums that do not meet" }
        let (gone, come) = (
            former.shape.members.subtracting(shape.members), shape.members.subtracting(former.shape.members)
        )
        guard gone.intersection(former.shape.acceptors).isEmpty, come.intersection(shape.acceptors).isEmpty else {
            return "epoch \(number) adds or removes an acceptor that is not a learner for an epoch"
        }
        return gone.union(come).first { members.seats[$0.index].since <= former.members.seats[$0.index].since }
            .map { "epoch \(number) adds or removes member \($0), and does not close its incarnations" }
    }
}

/// Remembers the epoch of each members entry, since quorums take long to check.
final class DecidedEpochs {
    private let founding: Quorums
    private let vocabulary: Vocabulary
    private let first: DecidedEpoch
    private var known: [UInt16: DecidedEpoch] = [:]

    init(founding: Quorums, vocabulary: Vocabulary) {
        self.founding = founding
        self.vocabulary = vocabulary
        first = DecidedEpoch(members: Membership(epoch: 1), shape: Shape(founders: founding.members), quorums: founding)
    }

    /// The first epoch, and each one that these entries have begun.
    func all(in ledger: some Sequence<UInt16>) -> [DecidedEpoch] {
        ledger.reduce(into: [first]) { epochs, number in
            if begins(number, after: UInt32(epochs.count)) { epochs.append(epoch(of: number)) }
        }
    }
    /// The epoch whose ballots may decide a slot, as far as the slots below it are decided.
    func at(_ slot: UInt64, in ledger: [UInt16]) -> DecidedEpoch {
        var (epoch, last): (UInt32, UInt16?) = (1, nil)
        for number in ledger.prefix(Int(slot) - 1) where begins(number, after: epoch) {
            (epoch, last) = (epoch + 1, number)
        }
        return last.map(self.epoch) ?? first
    }

    private func begins(_ number: UInt16, after epoch: UInt32) -> Bool {
        vocabulary.entries[Int(number)].kind == .members && vocabulary.entries[Int(number)].membersEpoch == epoch + 1
    }
    private func epoch(of number: UInt16) -> DecidedEpoch {
        if let epoch = known[number] { return epoch }
        let members = vocabulary.entries[Int(number)].membership(at: 0)
        let shape = members.shape(founders: founding.members)
        let epoch = DecidedEpoch(members: members, shape: shape, quorums: try? shape.checkedQuorums(founding: founding))
        known[number] = epoch
        return epoch
    }
}
