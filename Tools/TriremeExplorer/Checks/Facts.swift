// What a replica's state adds to what is true of the whole: what it can never take back, and what it holds for decided.
import TriremeCore

/// A durable vote.
struct DurableVote: Hashable {
    var slot: UInt64
    var ballot: Ballot
    var half: Half
    var entry: UInt16
}

/// A durable vow not to vote in half 0.
struct DurableVow: Hashable {
    var slot: UInt64
    var ballot: Ballot
}

struct Facts: Hashable {
    var member: ReplicaID
    /// Vowed durably, by a promise or a vote. Above all ballots as long as a replica that has forgotten takes part in none.
    var promise: Ballot
    /// With those of lost disks that may still count.
    var votes: Set<DurableVote> = []
    var vows: Set<DurableVow> = []
    /// The entries of the slots 1, 2, 3 … as this process takes them for decided; 0 where an installed snapshot covers one.
    var decided: [UInt16]
    /// The highest slot for which the votes of this member's frozen process may count.
    var frozenCountsThrough: UInt64
    /// Its generation, if it has ended because its member was removed or another machine has its place.
    var replacedAs: Generation?
    /// The epoch of its cluster file.
    var joinedIn: UInt32
}

extension Node {
    var facts: Facts {
        let decided = (0..<core.learner.commitIndex).map {
            core.decidedEntry($0 + 1).map { vocabulary.number($0) } ?? 0
        }
        let promise = isForgetful ? Ballot(epoch: .max, round: .max, owner: id) : max(durablePromise, durableEpoch)
        var facts = Facts(
            member: id, promise: promise, decided: decided, frozenCountsThrough: frozenCountsThrough,
            replacedAs: isReplaced ? generation : nil, joinedIn: joinedIn)
        for record in log[..<durable] + lost {
            switch vocabulary.records[Int(record)] {
            case .item(.vote(let slot, let ballot, let half, let entry)):
                facts.votes.insert(DurableVote(slot: slot, ballot: ballot, half: half, entry: vocabulary.number(entry)))
            case .item(.closed(let slot, let ballot)): facts.vows.insert(DurableVow(slot: slot, ballot: ballot))
            default: break
            }
        }
        return facts
    }
}
