// The undecided blocks that this member has a reason to hold, and the requests for what they lack.

/// In each step the core names its goals, such as the leader's proposal and its own lock. The tree takes only blocks and batches that lead to a
/// goal, and drops the others. So a liar can make it hold no more than one window for each goal ◆.
struct BlockTree {
    /// The blocks from the last decision to a goal.
    struct Path {
        var blocks: [HeldBlock] = []
        /// So many of the first blocks have all their batches.
        var readyCount: Int = 0

        var ready: ArraySlice<HeldBlock> { blocks[..<readyCount] }
        var isReady: Bool { readyCount == blocks.count }
    }
    /// Whom to ask for what is missing.
    struct Sources {
        var members: [Int] = []
        /// A batch that is still on its way from its origin needs no request.
        var delay: UInt64 = 0
        /// The same for a block.
        var blockDelay: UInt64 = 0
    }
    private struct Gap: Hashable {
        let block: BlockID
        /// `nil` where the block itself is missing.
        let lane: Int?
    }
    private struct Request {
        var dueAt: UInt64
        var sent: (to: Int, at: UInt64)?
    }

    private(set) var root: HeldBlock
    private var blocks: [BlockID: HeldBlock] = [:]
    private var requests: [Gap: Request] = [:]
    /// What this step's goals need.
    private var visited: Set<BlockID> = []
    private var gaps: [(gap: Gap, from: UInt64, sources: Sources)] = []
    private var donors: DonorRanking
    /// It looks here before it asks anybody.
    var backlog: Backlog
    private var wallClock: UInt64 = 0

    init(root: HeldBlock, _ signer: Signer) {
        (self.root, donors, backlog) = (root, DonorRanking(members: signer.terms.members), Backlog(signer))
    }

    subscript(id: BlockID) -> HeldBlock? { blocks[id] }
    var heldBytes: Int { blocks.values.reduce(backlog.heldBytes) { $0 + $1.weight } }
    var dueAt: UInt64 { requests.values.reduce(.max) { min($0, $1.dueAt) } }

    private func isInWindow(_ slot: UInt64) -> Bool {
        slot > root.id.slot && slot - root.id.slot <= ClusterTerms.slotWindow
    }
    func wants(_ id: BlockID) -> Bool { requests[Gap(block: id, lane: nil)] != nil }
    func wants(_ mark: LaneMark, of lane: Int) -> Bool { blocks.values.contains { $0.lacks(mark, in: lane) } }

    mutating func add(_ block: HeldBlock, wallClock: UInt64) {
        guard isInWindow(block.id.slot), blocks[block.id] == nil else { return }
        (blocks[block.id], block.arrival.earliest) = (block, wallClock)
    }
    mutating func beginStep(wallClock: UInt64) {
        self.wallClock = wallClock
        for block in blocks.values { block.arrival.latest = min(block.arrival.latest, wallClock) }
    }
    /// Gives a batch to the blocks that wait for it, and then the earlier ones that the lanes have.
    ///
    /// A link lets small batches overtake large ones, so a block keeps early ones ◆. Only the donor may give those, or a liar could take their places.
    func offer(_ batch: Batch, from member: Int, _ lanes: [Lane]) {
        let lane = batch.signed.member
        for block in blocks.values where block.lacks(batch.signed.mark, in: lane) {
            if block.take(batch) {
                block.gather { lanes[$0][$1.mark] }
            } else if requests[Gap(block: block.id, lane: lane)]?.sent?.to == member {
                block.keep(early: batch)
            }
        }
    }

    mutating func decide(_ block: HeldBlock) {
        root = block
        backlog.noteDecided(block.block)
        blocks = blocks.filter { $0.key.slot > block.id.slot }
    }

    // MARK: Goals

    /// Keeps one block, or asks for it.
    mutating func hold(_ id: BlockID, _ sources: Sources) -> HeldBlock? {
        visited.insert(id)
        if let block = blocks[id] { return block }
        if let block = backlog[id] {
            add(HeldBlock(block, id: id), wallClock: wallClock)
            return blocks[id]
        }
        note(Gap(block: id, lane: nil), from: 0, Sources(members: sources.members, delay: sources.blockDelay))
        return nil
    }

    /// `nil` while a block is missing, and where the goal does not descend from the last decision.
    mutating func path(to goal: BlockID, _ sources: Sources = Sources(), _ lanes: [Lane]) -> Path? {
        var (path, id) = (Path(), goal)
        while id != root.id {
            guard isInWindow(id.slot), let block = hold(id, sources) else { return nil }
            path.blocks.append(block)
            id = BlockID(slot: id.slot - 1, hash: block.block.parent)
        }
        guard !path.blocks.isEmpty else { return path }
        path.blocks.reverse()
        var (parent, totals) = (root.block, [UInt64](repeating: 0, count: lanes.count))
        for (index, block) in path.blocks.enumerated() {
            block.attach(to: parent)
            for lane in totals.indices { totals[lane] += block.counts[lane] }
            guard !block.isBroken, totals.allSatisfy({ $0 <= ClusterTerms.laneWindow }) else { break }
            if !block.isComplete { complete(block, sources, lanes) }
            if block.isComplete, path.readyCount == index { path.readyCount += 1 }
            parent = block.block
        }
        return path
    }

    private mutating func complete(_ block: HeldBlock, _ sources: Sources, _ lanes: [Lane]) {
        block.gather { backlog.batch(at: $1) ?? lanes[$0][$1.mark] }
        for lane in lanes.indices {
            guard let wanted = block.wanted(in: lane) else { continue }
            note(Gap(block: block.id, lane: lane), from: wanted.mark.sequence, sources)
        }
    }

    /// Several goals may lack the same thing. All their sources count, or a silent liar could hide the honest ones ◆.
    private mutating func note(_ gap: Gap, from sequence: UInt64, _ sources: Sources) {
        guard !sources.members.isEmpty else { return }
        guard let known = gaps.firstIndex(where: { $0.gap == gap }) else {
            return gaps.append((gap, sequence, sources))
        }
        let former = gaps[known].sources
        gaps[known].sources.members += sources.members.filter { !former.members.contains($0) }
        gaps[known].sources.delay = min(former.delay, sources.delay)
    }

    /// Ends a step: it sends the requests that are due, and drops what no goal needs.
    ///
    /// - Parameter isComing: whether a lane's batches need no request yet.
    mutating func endStep(
        now: UInt64, retry: UInt64, isComing: (_ lane: Int) -> Bool, send: (Message, _ to: Int) -> Void
    ) {
        var open: [Gap: Request] = [:]
        donors.forget(now: now, retry: retry)
        for (gap, from, sources) in gaps where gap.block.slot > root.id.slot {
            var request = requests.removeValue(forKey: gap) ?? Request(dueAt: now + sources.delay)
            // The waits were longer while this member heard nobody.
            request.dueAt = min(request.dueAt, now + max(retry, sources.delay))
            if request.dueAt <= now, request.sent == nil, gap.lane.map(isComing) == true {
                request.dueAt = now + retry / 8
            }
            if request.dueAt <= now, let (donor, since) = request.sent {
                donors.noteTimeout(of: donor, after: now - since)
            }
            if request.dueAt <= now, let donor = donors.best(of: sources.members) {
                request = Request(dueAt: now + retry, sent: (donor, now))
                send(gap.lane.map { .fetchBatches(gap.block, lane: $0, from: from) } ?? .fetchBlock(gap.block), donor)
            }
            open[gap] = request
        }
        // The oldest request of each donor counts, whatever the dictionary's order is.
        for (donor, since) in requests.values.compactMap(\.sent).sorted(by: { $0.at > $1.at }) {
            donors.noteAnswer(of: donor, after: now - since)
        }
        requests = open
        // A proposal that was overtaken by the next one but one will be needed in a moment.
        if blocks.count > visited.count + 2 { blocks = blocks.filter { visited.contains($0.key) } }
        gaps.removeAll(keepingCapacity: true)
        visited.removeAll(keepingCapacity: true)
    }
}
