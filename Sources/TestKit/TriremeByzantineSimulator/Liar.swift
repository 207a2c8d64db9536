// Changes what a real core sends and hears, and adds messages of its own. It signs only with its own key.
import TriremeByzantineCore
import TriremeCore

package final class Liar: MessageFilter {
    /// No honest member's command has this number.
    static let forgedNumber: UInt64 = .max

    let conduct: ByzantineScenario.Conduct
    private let me: Int
    private let signer: Signer
    private var random: CoreRandom
    /// The members that it treats differently, and the kinds of message that it keeps from them: one bit each.
    private let victims: UInt64
    private let withheldKinds: UInt64
    /// A liar that sends what is invalid is muted for a while. A careful one gets further.
    private let isCareful: Bool
    /// For each block and batch of its core, the one that the victims get.
    private var variants: [Hash: Hash] = [:]
    private var forkedBatches: [Hash: SignedBatch] = [:]
    private var viewChanges: [Int: (view: UInt64, signature: Signature, lock: Certificate?)] = [:]
    private var overheard: [Message] = []
    private var lastStatus: Status?
    private var floodGeneration: UInt64 = 1 << 20

    package init(_ conduct: ByzantineScenario.Conduct, as me: Int, _ signer: Signer, seed: UInt64) {
        (self.conduct, self.me, self.signer, random) = (conduct, me, signer, CoreRandom(seed: seed &+ UInt64(me)))
        let others = (0..<signer.terms.members).filter { $0 != me }
        victims = 1 << random.oneOf(others) | (conduct == .censors ? 0 : random.next() & random.next())
        (withheldKinds, isCareful) = (random.next() | random.below(2), random.below(2) == 0)
    }

    private func isVictim(_ member: Int) -> Bool { victims >> member & 1 != 0 }

    // MARK: The way in

    package func hears(_ message: Message, from member: Int, send: Send) -> Bool {
        switch (conduct, message) {
        case (.censors, .batch(let batch)): return !isVictim(batch.member)
        case (.forks, .status(let status)): if status.prepare != nil { send(.status(echo(status)), member) }
        case (.forks, .viewChange(let view, let signature, let lock)): viewChanges[member] = (view, signature, lock)
        case (.floods, _), (.falsifies, .stable):
            if overheard.count < 16 { overheard.append(message) } else { overheard[Int(random.below(16))] = message }
        default: break
        }
        return true
    }

    /// Prepares and commits whatever that member has prepared.
    private func echo(_ theirs: Status) -> Status {
        var status = theirs
        status.prepare = theirs.prepare.map { signer.sign($0.claim) }
        (status.commit, status.checkpoint) = (theirs.prepare?.claim.block, nil)
        status.wish = theirs.view + random.below(2)
        return status
    }

    // MARK: The way out

    package func says(_ message: Message, to member: Int, send: Send) {
        if case .status(let status) = message { lastStatus = status }
        switch conduct {
        case .twins, .censors, .floods: send(message, member)
        case .withholds: if let kept = withheld(message, from: member) { send(kept, member) }
        case .forks: send(forked(message, for: member), member)
        case .falsifies: send(falsified(message), member)
        case .forges: forge(message, to: member, send: send)
        }
    }

    private func withheld(_ message: Message, from member: Int) -> Message? {
        guard isVictim(member) else { return message }
        func withholds(_ kind: Int) -> Bool { withheldKinds >> kind & 1 != 0 }
        switch message {
        case .status(var status):
            if withholds(1) { status.prepare = nil }
            if withholds(2) { status.commit = nil }
            if withholds(3) { (status.reported, status.checkpoint) = ([], nil) }
            if withholds(4) { status.wish = status.view + 1 }
            return withholds(5) && withholds(6) ? nil : .status(status)
        case .propose, .block: return withholds(0) ? nil : message
        case .batch, .piece, .history: return withholds(7) ? nil : message
        default: return withholds(8) ? nil : message
        }
    }

    private func forked(_ message: Message, for member: Int) -> Message {
        switch message {
        case .batch(let batch) where batch.member == me && isVictim(member) && !isCareful:
            guard forkedBatches[batch.parent] == nil else { return .batch(forkedBatches[batch.parent] ?? batch) }
            let before = LaneMark(generation: batch.mark.generation, sequence: batch.mark.sequence - 1)
            let fork = Batch([1], of: me, after: LanePosition(before, hash: batch.parent), signer).signed
            forkedBatches[batch.parent] = fork
            return .batch(fork)
        case .propose(let view, var block) where isVictim(member):
            let original = block.id(signer.keys).hash
            (block.parent, block.clock) = (variants[block.parent] ?? block.parent, block.clock + 1)
            block.time = max(block.time, block.clock)
            variants[original] = block.id(signer.keys).hash
            return .propose(view: view, block)
        case .status(var status):
            // Its own votes would give the fork away.
            (status.prepare, status.commit) = (nil, nil)
            return .status(status)
        case .viewChange(let view, _, _): return .viewChange(view: view, signWithoutLock(view), lock: nil)
        case .newView(let honest) where isVictim(member): return .newView(lowest(honest))
        default: return message
        }
    }

    private func signWithoutLock(_ view: UInt64) -> Signature {
        signer.sign(NewView.claim(view: view, lock: nil, signer.keys)).signature
    }

    /// The same view with the lowest base that it can get signatures for, or with none at all.
    private func lowest(_ honest: NewView) -> NewView {
        let others = viewChanges.filter { $0.value.view == honest.view }.sorted {
            let (one, other) = ($0.value.lock?.claim, $1.value.lock?.claim)
            return (one?.round ?? 0, one?.place ?? 0, $0.key) < (other?.round ?? 0, other?.place ?? 0, $1.key)
        }.prefix(signer.terms.quorum - 1)
        var changes = [NewView.ViewChange?](repeating: nil, count: signer.terms.members)
        changes[me] = NewView.ViewChange(lock: nil, signature: signWithoutLock(honest.view))
        for (member, change) in others {
            changes[member] = NewView.ViewChange(lock: change.lock?.claim, signature: change.signature)
        }
        return NewView(view: honest.view, changes: changes, certificate: isCareful ? others.last?.value.lock : nil)
    }

    private func falsified(_ message: Message) -> Message {
        switch message {
        case .piece(var piece):
            piece.bytes[0] ^= 1
            return .piece(piece)
        case .decided(let first, let hashes):
            return .decided(from: first, hashes.map { _ in Hash(random.next(), 0, 0, 0) })
        case .history(var blocks, var batches):
            if isCareful, !blocks.isEmpty { blocks[0].time += 1 }
            if !isCareful, !batches.isEmpty { batches[0].signature = Signature(.zero, .zero) }
            return .history(blocks, batches)
        case .pong(let time): return .pong(isCareful ? 0 : time + 1_000_000)
        case .stable(var stable) where !isCareful:
            stable.checkpoint = Snapshot([7, 7, 7], after: stable.checkpoint.block, signer).checkpoint
            stable.signatures[me] = signer.sign(stable.checkpoint.claim(signer.keys)).signature
            return .stable(stable)
        case .status(var status):
            status.reported = status.reported.map { _ in Hash(random.next(), 0, 0, 0) }
            status.checkpoint = status.checkpoint.map {
                signer.sign(Claim(.checkpoint, place: $0.claim.place, hash: .zero))
            }
            status.decidedSlot += random.below(100)
            return .status(status)
        default: return message
        }
    }

    private func forge(_ message: Message, to member: Int, send: Send) {
        guard case .propose(let view, var block) = message else { return send(message, member) }
        var forged: Batch?
        if isCareful {
            (block.clock, block.time) = (block.clock + 30_000_000, block.clock + 30_000_000)
        } else if let victim = block.cut.indices.first(where: { $0 != me && block.cut[$0].mark.generation > 0 }) {
            forged = Batch(SimulatedService.payload(Self.forgedNumber), of: victim, after: block.cut[victim], signer)
            block.cut[victim] = forged?.position ?? block.cut[victim]
        }
        send(.propose(view: view, block), member)
        if let forged { send(.batch(forged.signed), member) }
    }

    // MARK: Of its own accord

    package func act(send: Send) {
        guard conduct == .floods, let status = lastStatus else { return }
        for _ in 0..<3 {
            let member = (me + 1 + Int(random.below(UInt64(signer.terms.members - 1)))) % signer.terms.members
            for message in flood(like: status) { send(message, member) }
        }
    }

    private func flood(like honest: Status) -> [Message] {
        let extreme = random.oneOf([0, 1, .max, .max - 1, UInt64(Int.max), honest.decidedSlot + random.below(40)])
        let hash = Hash(random.next(), 0, 0, 0)
        switch random.below(isCareful ? 5 : 8) {
        case 0:
            floodGeneration += 1
            var last = LanePosition(LaneMark(generation: floodGeneration))
            return (0..<random.oneOf([1, 1, 1, 24])).map { _ in
                let batch = Batch([UInt8](repeating: 0, count: 32), of: me, after: last, asksForSnapshot: true, signer)
                last = batch.position
                return .batch(batch.signed)
            }
        case 1:
            var status = honest
            (status.wish, status.decidedSlot, status.reportedFrom, status.stableSlot) = (
                extreme, extreme, extreme, extreme
            )
            status.held = honest.held.map {
                LaneMark(generation: random.oneOf([$0.generation, extreme]), sequence: extreme)
            }
            status.prepare = signer.sign(
                Claim(.prepare, round: random.oneOf([honest.view, extreme]), place: extreme, hash: hash))
            (status.reported, status.newestVersion) = ([hash], extreme)
            return [.status(status)]
        case 2:
            let cut = honest.held.map {
                LanePosition(LaneMark(generation: $0.generation, sequence: extreme), hash: hash)
            }
            let slot = random.oneOf([extreme, honest.decidedSlot + 1])
            let parent = honest.commit?.hash ?? hash
            return [
                .propose(
                    view: honest.view, Block(slot: slot, parent: parent, cut: cut, time: extreme, version: extreme))
            ]
        case 3:
            let block = BlockID(slot: extreme, hash: hash)
            return [
                .fetchBlock(block), .fetchBatches(honest.commit ?? block, lane: me, from: extreme),
                .fetchPieces(root: hash, first: Int(truncatingIfNeeded: extreme)), .pong(extreme),
                .fetchHistory(from: extreme, bytes: Int(truncatingIfNeeded: extreme), withBlocks: true),
                .decided(from: extreme, [hash, hash]),
                .fetchFewPieces(root: hash, first: 0, count: Int(truncatingIfNeeded: extreme)),
            ]
        case 4: return overheard.filter { if case .status = $0 { false } else { random.below(4) == 0 } }
        case 5: return overheard.isEmpty ? [] : [random.oneOf(overheard)]
        case 6:
            let claims = overheard.compactMap { if case .status(let status) = $0 { status.prepare } else { nil } }
            guard !claims.isEmpty else { return [] }
            let accused = Int(truncatingIfNeeded: random.oneOf([extreme, random.below(4)]))
            return [.lie(Lie(of: accused, random.oneOf(claims), random.oneOf(claims)))]
        default:
            let block = Block(slot: extreme, parent: hash, cut: [], time: 0, version: 0)
            let lock = Certificate(Claim(.prepare, round: honest.view, place: extreme, hash: hash), [])
            let all: [Message] = [
                .block(block), .history([block], []), .status(Status()), .lock(lock),
                .newView(NewView(view: extreme, changes: [], certificate: lock)),
                .viewChange(view: honest.view + 1, signWithoutLock(0), lock: lock),
                .fetchBatches(BlockID(), lane: Int(truncatingIfNeeded: extreme), from: 0),
            ]
            return [random.oneOf(all)]
        }
    }
}
