// One block on its way from a donor. Pure: times are values.
import TriremeCore
import TriremeStorage

/// Asks for a burst of pieces at a time, and takes them in order. A loss halves the burst.
struct FeedDownload {
    /// What the next download takes over.
    struct Pace {
        var pieces: Int = 4
        var timeout: UInt64 = 50_000_000
    }

    /// A donor that is silent for so long is given up.
    private static var silenceNanoseconds: UInt64 { 5_000_000_000 }
    private static var timeouts: ClosedRange<UInt64> { 20_000_000...500_000_000 }
    /// The pause between bursts leaves the donor's reactor most of its time.
    static var pauseNanoseconds: UInt64 { 1_000_000 }

    let gap: FeedGap
    let donor: ReplicaID
    private(set) var pace: Pace
    private(set) var header: FeedBlock.Header?
    private(set) var entries: [UInt8] = []
    private var tag: UInt32 = 0
    /// Of the burst in flight: where it ends, when it was asked for, and whether that was a retry.
    private var burst: (end: Int, since: UInt64, isRetry: Bool)?
    private(set) var dueAt: UInt64 = 0
    private var heardAt: UInt64
    /// The donor has nothing of the gap.
    private(set) var isRefused: Bool = false

    init(_ gap: FeedGap, from donor: ReplicaID, pace: Pace, now: UInt64) {
        (self.gap, self.donor, self.pace, heardAt) = (gap, donor, pace, now)
    }

    private var received: Int { header == nil ? 0 : FeedBlock.Header.byteCount + entries.count }
    var isWhole: Bool { header.map { entries.count >= $0.length } ?? false }
    func hasFailed(now: UInt64) -> Bool { isRefused || now - heardAt > Self.silenceNanoseconds }

    mutating func nextPull(now: UInt64) -> FeedPull? {
        guard now >= dueAt else { return nil }
        if burst != nil {
            pace = Pace(pieces: max(1, pace.pieces / 2), timeout: min(2 * pace.timeout, Self.timeouts.upperBound))
        }
        burst = (received + pace.pieces * FeedPiece.bytesMaximum, now, burst != nil)
        dueAt = now + pace.timeout
        return FeedPull(gap: gap, offset: received, pieces: pace.pieces)
    }

    mutating func take(_ piece: FeedPiece, _ bytes: UnsafeRawBufferPointer, now: UInt64) {
        guard piece.feed == gap.kind.number, piece.span == gap.span, !isWhole else { return }
        isRefused = isRefused || piece.answer == .nothing
        guard piece.answer == .bytes else { return }
        heardAt = now
        if piece.tag != tag { (header, entries, tag) = (nil, [], piece.tag) }
        if piece.offset == 0, header == nil {
            header = FeedBlock.Header(bytes)
            guard let header, header.feed == gap.kind.number, !header.span.isEmpty,
                header.span.clipped(to: gap.span) == header.span
            else {
                (header, isRefused) = (nil, true)
                return
            }
            entries.reserveCapacity(min(header.length, 1 << 20))
            entries += bytes.dropFirst(FeedBlock.Header.byteCount)
        } else if piece.offset == received {
            entries += bytes
        }
        guard let (end, since, isRetry) = burst, isWhole || piece.offset + bytes.count >= end else { return }
        let isLossless = isWhole || received >= end
        pace.pieces = isLossless ? min(pace.pieces + 1, FeedPull.piecesMaximum) : max(1, pace.pieces / 2)
        // The answer to a retry may be the first pull's, so it measures nothing.
        if !isRetry { pace.timeout = min(max(4 * (now - since), Self.timeouts.lowerBound), Self.timeouts.upperBound) }
        (burst, dueAt) = (nil, since + Self.pauseNanoseconds)
    }
}
