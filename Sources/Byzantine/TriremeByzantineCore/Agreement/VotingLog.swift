// Keeps a member's votes from leaving before they are durable.

/// All that binds a member across a restart. The newest one in the log counts.
package struct VotingState: Equatable, Sendable {
    package var terms: ClusterTerms
    package var generation: UInt64 = 0
    /// The member has lost votes. It casts none until it has recovered.
    package var isRecovering: Bool = false
    package var view: UInt64 = 0
    package var wish: UInt64 = 0
    /// The member's last prepare in this view, or else the view's base; `nil` while it has no base.
    package var tip: BlockID? = BlockID()
    package var isTipPrepared: Bool = false
    /// The highest certificate that the member has seen for a block that it holds.
    package var lock: Certificate?
    package var decided: BlockID = BlockID()

    var prepare: Claim? { isTipPrepared ? tip.map { Claim(prepare: $0, view: view) } : nil }
    /// A member commits to its lock, unless it has left the lock's view ◆.
    var commit: BlockID? { lock?.claim.round == view && !isRecovering ? lock?.claim.block : nil }
}

struct VotingLog {
    /// More would only pile up before a slow disk.
    private static let writesInFlight: Int = 2

    /// Everything that the member tells of its votes comes from this ◆; `nil` until the first write of this start is durable.
    private(set) var durable: VotingState?
    private var written: VotingState?
    private var inFlight: [(steps: UInt64, state: VotingState)] = []
    private var storedBlocks: [(steps: UInt64, bytes: Int)] = []
    /// Of the blocks that are not durable yet.
    private(set) var waitingBytes: Int = 0
    private var work: [LogWork] = []
    private var steps: UInt64 = 0
    /// Counts the rewrites. What is marked with an earlier number may be gone from the log.
    private(set) var rewrite: UInt64 = 1

    mutating func takeWork() -> [LogWork] { exchange(&work, with: []) }

    /// A decision alone can wait, since the others can tell it again.
    func isDue(_ state: VotingState, forDecision: Bool) -> Bool {
        guard inFlight.count < Self.writesInFlight else { return false }
        var last = written
        if !forDecision { last?.decided = state.decided }
        return last != state
    }

    mutating func add(_ step: LogWork) {
        if case .beginRewrite = step { rewrite += 1 }
        work.append(step)
        steps += 1
    }

    mutating func store(_ block: HeldBlock) {
        guard exchange(&block.storedIn, with: rewrite) != rewrite else { return }
        for batch in block.batches where exchange(&batch.storedIn, with: rewrite) != rewrite {
            add(.append(.batch(batch.signed)))
        }
        add(.append(.block(block.block)))
        storedBlocks.append((steps, block.weight))
        waitingBytes += block.weight
    }

    /// - Parameter blocks: those that the state's votes name. They are durable before it ◆.
    mutating func store(_ state: VotingState, after blocks: [HeldBlock]) {
        for block in blocks { store(block) }
        add(.append(.state(state)))
        inFlight.append((steps, state))
        written = state
    }

    mutating func noteDurable(steps count: UInt64) {
        precondition(count <= steps, "more is durable than was written")
        while let first = inFlight.first, first.steps <= count { durable = inFlight.removeFirst().state }
        let done = storedBlocks.prefix { $0.steps <= count }
        waitingBytes -= done.reduce(0) { $0 + $1.bytes }
        storedBlocks.removeFirst(done.count)
    }
}

/// What a start has found in the log.
package struct LogContents {
    package private(set) var state: VotingState?
    package private(set) var sharedTypes: Hash?
    private(set) var lies: [Lie] = []
    private var blocks: [BlockID: Block] = [:]
    private var batches: [Hash: Batch] = [:]
    private let keys: any SigningKeys

    package init(_ keys: any SigningKeys) { self.keys = keys }

    package mutating func add(_ record: Record) {
        switch record {
        case .batch(let signed):
            let batch = Batch(signed, keys)
            (batch.storedIn, batches[batch.position.hash]) = (1, batch)
        case .block(let block): blocks[block.id(keys)] = block
        case .state(let newer): state = newer
        case .lie(let lie): lies.append(lie)
        case .sharedTypes(let hash): sharedTypes = hash
        }
    }

    /// The complete blocks that lead from `root` towards a goal.
    func chain(from root: HeldBlock, to goal: BlockID) -> [HeldBlock] {
        var (chain, id) = ([HeldBlock](), goal)
        while id != root.id {
            guard id.slot > root.id.slot, let block = blocks[id] else { return [] }
            chain.append(HeldBlock(block, id: id))
            id = BlockID(slot: id.slot - 1, hash: block.parent)
        }
        var parent = root.block
        return Array(chain.reversed()).prefix { block in
            block.attach(to: exchange(&parent, with: block.block))
            block.gather { batches[$1.hash] }
            block.storedIn = 1
            return block.isComplete
        }
    }
}
