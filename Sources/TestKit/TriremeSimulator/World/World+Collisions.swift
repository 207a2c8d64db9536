// Sequencers of fast rounds that go while votes collide: what they would have ended is left to the next ballot (PROTOCOL §6, §7).
import TriremeCore

extension World {
    /// A replica is about to crash.
    func noteLost(_ node: Node) {
        guard node.isUp, node.role == .sequencer,
            wire.witness.hasCollision(ownedBy: node.replica, above: entries.highest)
        else { return }
        situations.lostInCollisions += 1
    }
    /// Links have been cut.
    func noteCutOff() {
        for node in nodes {
            let i = node.replica.index
            let heard = nodes.indices.filter {
                $0 == i || wire.isOpen(from: i, to: $0) && wire.isOpen(from: $0, to: i)
            }
            if !epochs.newest.quorums.isClassic(MemberSet(heard)) { noteLost(node) }
        }
    }
}
