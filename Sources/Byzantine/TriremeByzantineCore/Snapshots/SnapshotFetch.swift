// Fetches a stable snapshot piece by piece. A donor is asked again as long as it answers within a timeout, and otherwise the next member is.

struct SnapshotFetch {
    /// A member answers one request with so many pieces at most. That is more than all lanes order in a round trip, so a fetch outruns them.
    static let piecesAtOnce: Int = 32
    private static let timeoutsMaximum: UInt64 = 64

    private let checkpoint: Checkpoint
    private var state: [UInt8] = []
    private var index: Int = 0
    private var expected: Hash
    /// Pieces of the present donor that have overtaken the expected one. They cannot be checked yet.
    private var early: [Int: SnapshotPiece] = [:]
    private var askedUpTo: Int = 0
    /// The first one is the present donor.
    private var donors: [Int]
    private var askedAt: UInt64?
    /// For one answer. It doubles only once more donors were slow than may lie, so a liar cannot drip its pieces.
    private var allowedTimeouts: UInt64 = 1
    /// It halves when an answer is late, and doubles when one is quick. Otherwise several donors would send the same pieces over a slow link.
    private var count: Int = 2
    private var slowDonors: Set<Int> = []

    init(_ checkpoint: Checkpoint, from donors: [Int]) {
        (self.checkpoint, self.donors, expected) = (checkpoint, donors, checkpoint.root)
        state.reserveCapacity(checkpoint.byteCount)
    }

    var finished: [UInt8]? { state.count >= checkpoint.byteCount ? state : nil }

    /// Whether a newer snapshot is better: nothing is lost by it, or an honest member does not have this one any more.
    func isHopeless(_ peers: Peers) -> Bool {
        finished == nil && (index == 0 || peers.haveDropped(snapshot: checkpoint.block.slot))
    }

    /// Returns false for a false piece. The service reads only what a quorum has signed ◆.
    mutating func take(_ piece: SnapshotPiece, from member: Int, _ keys: any SigningKeys) -> Bool {
        guard piece.root == checkpoint.root else { return true }
        guard piece.index == index || member == donors[0] && piece.index > index, piece.index < askedUpTo else {
            return true
        }
        early[piece.index] = piece
        while let next = early.removeValue(forKey: index) {
            guard Snapshot.link(next.bytes[...], next: next.next, keys) == expected else {
                // An early piece is the donor's, and this one may be a former donor's.
                let giver = next.index == piece.index ? member : donors[0]
                if giver == donors[0] { changeDonor() }
                return giver != member
            }
            state += next.bytes
            (index, expected) = (index + 1, next.next)
        }
        return true
    }

    /// What a late donor has given stays.
    mutating func request(now: UInt64, timeout: UInt64, _ peers: Peers) -> (message: Message, to: Int)? {
        if let waited = askedAt.map({ now - $0 }) {
            if index >= askedUpTo {
                slowDonors = []
                if 2 * waited < allowedTimeouts * timeout { allowedTimeouts = max(allowedTimeouts / 2, 1) }
                if 2 * waited < timeout { count = min(2 * count, Self.piecesAtOnce) }
            } else {
                guard waited >= allowedTimeouts * timeout else { return nil }
                if count > 1 { count /= 2 } else { slowDonors.insert(donors[0]) }
            }
            if slowDonors.count > donors.count / 3 {
                (slowDonors, allowedTimeouts) = ([], min(2 * allowedTimeouts, Self.timeoutsMaximum))
            }
            if waited >= (count < Self.piecesAtOnce ? timeout / 2 : timeout) { changeDonor() }
        }
        // A donor that was never heard may be down.
        while peers[donors[0]] == nil, donors.contains(where: { peers[$0] != nil }) { changeDonor() }
        let isFew = count < Self.piecesAtOnce
        (askedAt, askedUpTo) = (now, index + count)
        let root = checkpoint.root
        return (
            isFew ? .fetchFewPieces(root: root, first: index, count: count) : .fetchPieces(root: root, first: index),
            donors[0]
        )
    }

    private mutating func changeDonor() {
        donors.append(donors.removeFirst())
        (askedAt, early) = (nil, [:])
    }

    /// The same for a newer snapshot. The donor has not been quick enough for this one.
    func restarted(for newer: Checkpoint) -> SnapshotFetch {
        var fetch = SnapshotFetch(newer, from: donors)
        (fetch.allowedTimeouts, fetch.count) = (allowedTimeouts, count)
        fetch.changeDonor()
        return fetch
    }
}
