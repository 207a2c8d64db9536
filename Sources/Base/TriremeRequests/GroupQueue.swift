// The groups of commands that share one client, local or remote. One thread at a time.
import DequeModule
import TriremeConfiguration

/// A client gives the outcomes of commands in their order, so their tags only have to say that they belong to a group.
package final class GroupQueue {
    /// The tags of groups count up from here.
    package static var firstTag: UInt64 { 1 << 63 }

    @exclusivity(unchecked) private var waiting: Deque<CommandGroup> = Deque()
    /// With so many waiting, those that are over are removed.
    @exclusivity(unchecked) private var sweepCount: Int = 64
    @exclusivity(unchecked) private var inFlight: Deque<(group: CommandGroup, indexes: Range<Int>)> = Deque()
    /// Of the oldest entry in flight: the commands without an outcome, and the outcomes that its group does not have yet.
    @exclusivity(unchecked) private var open: Range<Int> = 0..<0
    @exclusivity(unchecked) private var replies: ByteList = ByteList(expected: 0)
    @exclusivity(unchecked) private var failures: [GroupOutcomes.Failure] = []
    @exclusivity(unchecked) private var position: CommandPosition?

    private var goesFirst: Bool = false
    private var hasSubmitted: Bool = false

    package init() {}

    package var hasWaiting: Bool { !waiting.isEmpty }

    package func append(_ group: CommandGroup) {
        waiting.append(group)
        guard waiting.count >= sweepCount else { return }
        for _ in 0..<waiting.count { if let next = waiting.popFirst(), !next.isOver { waiting.append(next) } }
        sweepCount = max(64, 2 * waiting.count)
    }

    /// Submits what waits, until the client is overloaded. A group that got some of the room goes to the end, so a large one holds up no small one.
    package func offer(to submit: CommandGroup.Submit) {
        while !waiting.isEmpty {
            let (group, before) = (waiting[0], inFlight.count)
            let isDone = group.offer(to: submit) { inFlight.append((group, $0)) }
            guard isDone || inFlight.count > before else { return }
            hasSubmitted = hasSubmitted || inFlight.count > before
            _ = waiting.popFirst()
            guard isDone else { return waiting.append(group) }
        }
    }

    /// Refuses the next groups if they time out before this time. Returns how many commands they had.
    @discardableResult package func refuse(dueBefore time: UInt64) -> Int {
        var count: Int = 0
        while !waiting.isEmpty {
            count += waiting[0].refuse(ifDueBefore: time)
            guard waiting[0].isOver else { break }
            _ = waiting.popFirst()
        }
        return count
    }

    package func refuseWaiting(_ error: TriremeError) {
        while let group = waiting.popFirst() { group.refuse(error) }
    }

    /// Call ``publish()`` after a row of these.
    package func note(_ outcome: RawOutcome, at place: CommandPosition?) {
        if open.isEmpty { (open, replies) = (inFlight[0].indexes, ByteList(expected: inFlight[0].indexes.count)) }
        switch outcome {
        case .reply(let bytes): replies.append(bytes)
        case .refused(let error), .unknown(let error):
            failures.append((open.lowerBound, error))
            // The caller will repeat this command, so no later one may pass it.
            if error.code == .overloaded { inFlight[0].group.refuse(error) }
        }
        // A remote client's retry may have an earlier one.
        if let place, position.map({ ($0.slot, $0.index) < (place.slot, place.index) }) ?? true { position = place }
        open = open.lowerBound + 1..<open.upperBound
        guard open.isEmpty else { return }
        publish()
        _ = inFlight.popFirst()
    }

    /// A group that times out then has the outcomes that have come.
    package func publish() {
        guard replies.count + failures.count > 0 else { return }
        inFlight[0].group.add(replies, failures, at: position, before: open.lowerBound)
        (replies, failures, position) = (ByteList(expected: open.count), [], nil)
    }

    /// Groups and single commands take turns at the room that comes free. A side keeps its turn until it has used it. The other side
    /// waits meanwhile, or its small commands would take the room that a large one needs.
    ///
    /// - Parameter singles: submits single commands, and returns whether it took any and whether some still wait.
    package func takeTurns(groups: () -> Void, singles: () -> (hasSubmitted: Bool, hasWaiting: Bool)) {
        if goesFirst {
            hasSubmitted = false
            groups()
            goesFirst = !hasSubmitted
            if hasSubmitted || !hasWaiting { _ = singles() }
        } else {
            let result = singles()
            goesFirst = result.hasSubmitted
            if result.hasSubmitted || !result.hasWaiting { groups() }
        }
    }
}
