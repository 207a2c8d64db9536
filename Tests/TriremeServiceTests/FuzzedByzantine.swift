// What a lying member sends, and what a Byzantine member reads from its files.
import TriremeByzantine
import TriremeByzantineCore
import TriremeByzantineSimulator

/// Whatever member 0 signs is valid, and the input cannot sign for the others.
private final class LiarsKeys: SigningKeys {
    private let keys = SimulatedKeys(of: 1)

    func hash(_ words: [UInt64], _ bytes: ArraySlice<UInt8>) -> Hash { keys.hash(words, bytes) }
    func sign(_ message: Hash) -> Signature { keys.sign(message) }
    func verify(_ signature: Signature, of message: Hash, by member: Int) -> Bool { member == 0 }
}

private let terms = ClusterTerms(
    members: 4, identity: .zero, types: .zero, batchBytes: 16, snapshotIntervalBytes: 4_096)
private let wallClock: UInt64 = 1_800_000_000_000_000

/// Member 1 hears member 0, its leader: each message after its length in two bytes. One liar alone decides nothing.
func takeByzantineMessages(_ bytes: [UInt8]) {
    let signer = Signer(LiarsKeys(), terms)
    let core = ByzantineCore(
        MemberSettings(me: 1), signer, snapshot: Snapshot(founding: [1], signer), log: LogContents(signer.keys),
        hasLostVotes: false,
        wallClock: wallClock)
    var (rest, now, steps) = (bytes[...], UInt64(0), UInt64(0))
    while rest.count >= 2 {
        let length = Int(rest.removeFirst()) | Int(rest.removeFirst()) << 8
        let body = rest.prefix(length)
        rest = rest.dropFirst(body.count)
        if let message = body.withUnsafeBytes(MemberCoding.messages.value) { core.receive(message, from: 0) }
        repeat {
            now += 40_000
            core.advance(now: now, wallClock: wallClock)
            steps += UInt64(core.takeLogWork().count)
            core.noteDurable(steps: steps)
            _ = core.takeMessages()
        } while core.isMuted(0)
    }
    let report = core.report
    precondition(report.decidedSlot == 0 && report.view == 0 && report.members[1...].allSatisfy { $0.lie == nil })
}

private var exampleBatchAndBlock: (Batch, Block) {
    let signer = Signer(LiarsKeys(), terms)
    let (root, batch) = (
        Snapshot(founding: [1], signer).checkpoint.block,
        Batch([0, 0, 0, 0], of: 0, after: LanePosition(LaneMark(generation: 1)), signer)
    )
    return (
        batch,
        Block(
            slot: 1, parent: root.id(signer.keys).hash, cut: [batch.position] + root.cut[1...], time: wallClock,
            version: 1)
    )
}

var exampleByzantineMessages: [[UInt8]] {
    let (signer, (batch, block)) = (Signer(LiarsKeys(), terms), exampleBatchAndBlock)
    let (id, snapshot) = (block.id(signer.keys), Snapshot([1, 2], after: block, signer))
    let prepare = signer.sign(Claim(prepare: id, view: 0))
    let lock = Certificate(prepare.claim, [prepare.signature, prepare.signature, prepare.signature, nil])
    var status = Status()
    (status.held, status.prepare, status.commit, status.reported) = (block.cut.map(\.mark), prepare, id, [id.hash])
    let change = NewView.ViewChange(lock: lock.claim, signature: prepare.signature)
    let others: [Message] = [
        .status(status), .viewChange(view: 1, prepare.signature, lock: lock), .lock(lock), .fetchBlock(id),
        .block(block),
        .newView(NewView(view: 4, changes: [change, change, change, nil], certificate: lock)),
        .fetchBatches(id, lane: 0, from: 1), .ping(1), .pong(1), .fetchHistory(from: 1, bytes: 1_000, withBlocks: true),
        .decided(from: 1, [id.hash]), .history([block], []),
        .stable(StableCheckpoint(snapshot.checkpoint, lock.signatures)),
        .fetchPieces(root: snapshot.checkpoint.root, first: 0),
        snapshot.piece(0).map(Message.piece) ?? .block(block), .lie(Lie(of: 0, prepare, prepare)),
    ]
    return others.map { last in
        [.batch(batch.signed), .propose(view: 0, block), last].map(MemberCoding.messages.encode).flatMap {
            [UInt8($0.count & 255), UInt8($0.count >> 8)] + $0
        }
    }
}

/// The bytes as a backup, and as one write of the log.
func takeByzantineFile(_ bytes: [UInt8]) {
    _ = MemberCoding.split(snapshot: bytes)
    var contents = LogContents(LiarsKeys())
    for record in bytes.withUnsafeBytes(MemberCoding.records(in:)) ?? [] { contents.add(record) }
}

var exampleByzantineFiles: [[UInt8]] {
    let (batch, block) = exampleBatchAndBlock
    let records = [Record.batch(batch.signed), .block(block)].map(MemberCoding.records.encode)
    return [
        MemberCoding.head(of: Snapshot([1], after: block, Signer(LiarsKeys(), terms)), terms) + [1],
        records.flatMap { [UInt8($0.count & 255), UInt8($0.count >> 8), 0, 0] + $0 },
    ]
}
