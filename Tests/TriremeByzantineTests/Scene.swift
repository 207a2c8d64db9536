// One real core among four members. The test speaks for the other three, and may sign anything in their names.
import TriremeByzantineCore
import TriremeByzantineSimulator

final class Scene {
    static let terms = ClusterTerms(
        members: 4, identity: .zero, types: .zero, batchBytes: 8, snapshotIntervalBytes: 1 << 20)
    static let slowPayload: [UInt8] = [0xCC, 0x81]
    static let wallClock: UInt64 = 1_800_000_000_000_000

    let me: Int
    let signers: [Signer]
    let founding: Snapshot
    private(set) var core: ByzantineCore
    /// What the core has sent, and what it has executed or restored.
    private(set) var sent: [Message] = []
    private(set) var askedForBlocks: Set<Int> = []
    /// The member that it has last asked for pieces.
    private(set) var donor: Int?
    private(set) var executed: [UInt64] = []
    private(set) var restored: [[UInt8]] = []
    private(set) var stored: [Snapshot] = []
    /// While it is set, nothing becomes durable.
    var isDiskStalled = false
    /// The others answer each ping at once, unless the test gives the answers itself.
    var answersPings: Bool = true
    var state: [UInt8] = [1]
    private(set) var records: [Record] = []
    private var pending: [LogWork] = []
    private var steps: UInt64 = 0
    private var now: UInt64 = 0

    init(me: Int = 3, terms: ClusterTerms = Scene.terms, hasLostVotes: Bool = false) {
        let signers = (0..<4).map { Signer(SimulatedKeys(of: $0), terms) }
        (self.me, self.signers, founding) = (me, signers, Snapshot(founding: [0], signers[0]))
        core = ByzantineCore(
            Self.settings(me), signers[me], snapshot: founding, log: LogContents(signers[me].keys),
            hasLostVotes: hasLostVotes, wallClock: Self.wallClock)
        step()
    }

    private static func settings(_ me: Int) -> MemberSettings {
        var settings = MemberSettings(me: me)
        settings.admits = { $0 != slowPayload }
        return settings
    }

    var root: Block { founding.checkpoint.block }
    /// The core's last status.
    var status: Status { sent.compactMap { if case .status(let status) = $0 { status } else { nil } }.last ?? Status() }
    var preparedSlot: UInt64 { status.prepare?.claim.place ?? 0 }
    var viewChanges: [Certificate?] {
        sent.flatMap { if case .viewChange(_, _, let lock) = $0 { [lock] } else { [Certificate?]() } }
    }
    var sentBatches: [SignedBatch] { sent.compactMap { if case .batch(let batch) = $0 { batch } else { nil } } }
    func id(_ block: Block) -> BlockID { block.id(signers[0].keys) }

    // MARK: Running

    func step(milliseconds: UInt64 = 0) {
        for _ in 0..<5 + milliseconds / 10 {
            if milliseconds > 0 { now += 10_000 }
            core.advance(now: now, wallClock: Self.wallClock + now)
            for outgoing in core.takeMessages() {
                sent.append(outgoing.message)
                switch outgoing.message {
                case .fetchBlock: askedForBlocks.formUnion(outgoing.receivers)
                case .fetchPieces, .fetchFewPieces: donor = outgoing.receivers[0]
                case .ping(let time) where answersPings: core.receive(.pong(time), from: outgoing.receivers[0])
                default: break
                }
            }
            pending += core.takeLogWork()
            while let step = core.nextExecutionStep() {
                switch step {
                case .execute(let block): executed.append(block.id.slot)
                case .restore(let snapshot): restored.append(snapshot.state)
                case .takeSnapshot: core.noteSnapshot(state)
                }
            }
            guard !isDiskStalled else { continue }
            for case .append(let record) in pending { records.append(record) }
            steps += UInt64(exchange(&pending, with: []).count)
            core.noteDurable(steps: steps)
            guard let snapshot = core.takeSnapshotToStore() else { continue }
            stored.append(snapshot)
            core.noteSnapshotStored()
        }
    }

    /// Time passes without a step, as during a snapshot.
    func pause(milliseconds: UInt64) { now += 1_000 * milliseconds }

    /// - Parameter copy: the member starts on these older records instead.
    func restart(on copy: [Record]? = nil) {
        var settings = Self.settings(me)
        (settings.salt, records) = (UInt64(records.count), copy ?? records)
        var contents = LogContents(signers[me].keys)
        for record in records { contents.add(record) }
        core = ByzantineCore(
            settings, signers[me], snapshot: stored.last ?? founding, log: contents, hasLostVotes: false,
            wallClock: Self.wallClock)
        (pending, steps, sent) = ([], 0, [])
        step()
    }

    func receive(_ message: Message, from member: Int) {
        core.receive(message, from: member)
        step()
    }

    // MARK: The others

    func batch(of member: Int, after last: LanePosition? = nil, _ payload: [UInt8] = [], signedBy signer: Int? = nil)
        -> Batch
    {
        Batch(payload, of: member, after: last ?? LanePosition(LaneMark(generation: 1)), signers[signer ?? member])
    }

    func block(after parent: Block, _ batches: Batch...) -> Block {
        var cut = parent.cut
        for batch in batches { cut[batch.signed.member] = batch.position }
        return Block(slot: parent.slot + 1, parent: id(parent).hash, cut: cut, time: Self.wallClock, version: 1)
    }

    /// The leader proposes a block, and then sends its batches, newest first.
    func propose(_ block: Block, _ batches: Batch..., view: UInt64 = 0) {
        receive(.propose(view: view, block), from: Self.terms.leader(of: view))
        for batch in batches.reversed() { receive(.batch(batch.signed), from: Self.terms.leader(of: view)) }
    }

    func tell(from members: [Int], view: UInt64 = 0, _ edit: (inout Status, _ member: Int) -> Void = { _, _ in }) {
        for member in members {
            var status = Status()
            (status.view, status.wish, status.hasBase, status.held) = (
                view, view, true, Array(repeating: LaneMark(), count: 4)
            )
            edit(&status, member)
            receive(.status(status), from: member)
        }
    }

    func prepare(_ block: Block, by members: [Int], view: UInt64 = 0, commits: Bool = false) {
        tell(from: members, view: view) { status, member in
            status.prepare = signers[member].sign(Claim(prepare: id(block), view: view))
            if commits { status.commit = id(block) }
        }
    }

    /// The members report the block as decided, and give it with its batches.
    func report(_ block: Block, _ batches: Batch..., by members: [Int]) {
        tell(from: members) { status, _ in
            (status.decidedSlot, status.reportedFrom, status.reported) = (block.slot, block.slot, [id(block).hash])
        }
        receive(.block(block), from: members[0])
        for batch in batches { receive(.batch(batch.signed), from: members[0]) }
    }

    func signatures(_ claim: Claim, by members: [Int]) -> [Signature?] {
        (0..<4).map { members.contains($0) ? signers[$0].sign(claim).signature : nil }
    }
    func certificate(_ block: Block, view: UInt64 = 0, by members: [Int] = [0, 1, 2]) -> Certificate {
        let claim = Claim(prepare: id(block), view: view)
        return Certificate(claim, signatures(claim, by: members))
    }
    func viewChange(of member: Int, view: UInt64, lock: Certificate?) -> NewView.ViewChange {
        let claim = NewView.claim(view: view, lock: lock?.claim, signers[member].keys)
        return NewView.ViewChange(lock: lock?.claim, signature: signers[member].sign(claim).signature)
    }
}
