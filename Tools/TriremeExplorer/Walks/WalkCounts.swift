// What random walks have met: a mechanism that never acts is not searched.
import TriremeCore

package struct WalkCounts: Sendable, Equatable {
    package private(set) var walks = 0
    package private(set) var steps = 0
    /// The steps of the longest path. Stretches that were taken back are not part of it.
    package private(set) var depth = 0
    /// Each of these counts the processes that it happened at.
    package private(set) var slots = 0
    package private(set) var epochs = 0
    package private(set) var readmissions = 0
    package private(set) var installs = 0
    /// Turns of processes that thawed beside a successor.
    package private(set) var thawedTurns = 0
    /// Processes that ended because another machine had their place.
    package private(set) var replaced = 0
    /// Reads that were served, and those of them whose process was behind when they arrived.
    package private(set) var reads = 0
    package private(set) var readsBehind = 0
    /// Of the paths at their ends: what decided entries have changed.
    package private(set) var added: Int = 0
    package private(set) var reusedNumbers: Int = 0
    package private(set) var promoted: Int = 0
    package private(set) var promotedWitnesses: Int = 0
    package private(set) var demoted: Int = 0
    package private(set) var removed: Int = 0
    package private(set) var otherQuorums: Int = 0

    mutating func add(_ step: Step, isFrozen: Bool, from before: Milestone, to after: Milestone) {
        steps += 1
        if after.commitIndex > before.commitIndex { slots += Int(after.commitIndex - before.commitIndex) }
        if after.epoch > before.epoch { epochs += 1 }
        if isFrozen { thawedTurns += 1 }
        if before.isForgetful, !after.isForgetful { readmissions += 1 }
        if !before.isReplaced, after.isReplaced { replaced += 1 }
        if step.choice != .snapshot, after.snapshotSlot > before.snapshotSlot { installs += 1 }
        reads += max(0, after.reads - before.reads)
        readsBehind += max(0, after.readsBehind - before.readsBehind)
    }
    mutating func reach(_ replay: Replay) { depth = max(depth, replay.path.count) }
    mutating func end(_ replay: Replay) {
        walks += 1
        let shapes = replay.judge.epochs.all(in: replay.decided).map(\.shape)
        var used = MemberSet()
        for (former, next) in zip(shapes, shapes.dropFirst()) {
            used = used.union(former.members)
            let (come, voting) = (
                next.members.subtracting(former.members), next.acceptors.subtracting(former.acceptors)
            )
            added += come.count
            reusedNumbers += come.intersection(used).count
            promoted += voting.count
            promotedWitnesses += voting.intersection(next.stateless).count
            demoted += former.acceptors.subtracting(next.acceptors).count
            removed += former.members.subtracting(next.members).count
            if next.acceptors == former.acceptors, next.quorums != former.quorums { otherQuorums += 1 }
        }
    }
    mutating func add(_ other: WalkCounts) {
        let sums = [
            \Self.walks, \.steps, \.slots, \.epochs, \.readmissions, \.installs, \.thawedTurns, \.replaced, \.reads,
            \.readsBehind, \.added, \.reusedNumbers, \.promoted, \.promotedWitnesses, \.demoted, \.removed,
            \.otherQuorums,
        ]
        for sum in sums { self[keyPath: sum] += other[keyPath: sum] }
        depth = max(depth, other.depth)
    }
}
