// Fetches a stable snapshot piece by piece, from whichever member answers.

struct SnapshotFetch {
    /// A member answers one request with so many pieces. That is more than all lanes order in a round trip, so a fetch outruns them.
    static let piecesAtOnce: Int = 32

    private let checkpoint: Checkpoint
    private var state: [UInt8] = []
    private var index: Int = 0
    private var expected: Hash
    /// Pieces of the present donor that have overtaken the expected one. They cannot be checked yet.
    private var early: [Int: SnapshotPiece] = [:]
    private var askedUpTo: Int = 0
    private var asked: (donor: Int, at: UInt64)?
    /// When the donor last gave two pieces, and the index then. A slow link needs longer than a timeout for all of them.
    private var progress: (index: Int, at: UInt64) = (0, 0)
    /// The donors whose last request has brought nothing.
    private var failed: Set<Int> = []
    private let others: [Int]
    private var donors: DonorRanking

    init(_ checkpoint: Checkpoint, from others: [Int]) {
        (self.checkpoint, self.others, expected) = (checkpoint, others, checkpoint.root)
        donors = DonorRanking(members: others.count + 1)
        state.reserveCapacity(checkpoint.byteCount)
    }

    var finished: [UInt8]? { state.count >= checkpoint.byteCount ? state : nil }

    /// Whether a newer snapshot is better: nothing is lost by it, or an honest member does not give this one any more.
    var isHopeless: Bool { index == 0 || failed.count > others.count / 3 }

    /// Returns false for a false piece. The service reads only what a quorum has signed ◆.
    mutating func take(_ piece: SnapshotPiece, from member: Int, _ keys: any SigningKeys) -> Bool {
        guard member == asked?.donor || piece.index == index, piece.root == checkpoint.root, piece.index >= index,
            piece.index < askedUpTo
        else {
            return true
        }
        early[piece.index] = piece
        while let next = early.removeValue(forKey: index) {
            guard Snapshot.link(next.bytes[...], next: next.next, keys) == expected else {
                // An early piece is the donor's, and this one may be a former donor's.
                let giver = next.index == piece.index ? member : asked?.donor ?? member
                donors.noteTimeout(of: giver, after: 1_000_000)
                failed.insert(giver)
                if giver == asked?.donor { asked = nil }
                return giver != member
            }
            state += next.bytes
            (index, expected) = (index + 1, next.next)
            failed.remove(member)
        }
        return true
    }

    /// What a late donor has given stays.
    mutating func request(now: UInt64, retry: UInt64) -> (message: Message, to: Int)? {
        if let (donor, since) = asked {
            if index >= progress.index + 2 { progress = (index, now) }
            guard index >= askedUpTo || now >= progress.at + retry else { return nil }
            if index + Self.piecesAtOnce == askedUpTo { failed.insert(donor) }
            if index < askedUpTo {
                donors.noteTimeout(of: donor, after: retry)
            } else {
                donors.noteAnswer(of: donor, after: now - since)
            }
        }
        donors.forget(now: now, retry: retry)
        guard let donor = donors.best(of: others) else { return nil }
        (asked, askedUpTo, early) = ((donor, now), index + Self.piecesAtOnce, [:])
        progress = (index, now)
        return (.fetchPieces(root: checkpoint.root, first: index), donor)
    }

    /// The same for a newer snapshot. The donor has not been quick enough for this one.
    func restarted(for newer: Checkpoint) -> SnapshotFetch {
        var fetch = SnapshotFetch(newer, from: others)
        fetch.donors = donors
        if let donor = asked?.donor { fetch.donors.noteTimeout(of: donor, after: 0) }
        return fetch
    }
}
