// What a ``MoveDesk`` needs of the service whose ranges it moves.
import TriremeConfiguration

/// A view of one shard's service during one step. All of it must be deterministic.
package protocol MovingContents {
    /// The shard's time, and the version in force.
    var now: UInt64 { get }
    var version: Int { get }
    var canMove: Bool { get }
    var canStream: Bool { get }

    /// Some locks or frozen ranges may be free now.
    func noteRelease()
    /// The ranges have another owner now.
    func announce(_ change: RangeChange)

    // MARK: All at once

    /// Does a small part of the work that ``export(_:bytesMaximum:)`` would have to do for these ranges.
    func survey(_ ranges: KeyRanges)
    /// Everything in the ranges. It may give up early where that is too much.
    func export(_ ranges: KeyRanges, bytesMaximum: Int) throws(TransactionRefusal) -> [UInt8]
    func accepts(_ contents: [UInt8]) -> Bool
    func remove(_ ranges: KeyRanges)
    /// - Parameter sourceTime: the source has answered no read with a later time.
    func insert(_ contents: [UInt8], of ranges: KeyRanges, sourceTime: UInt64)

    // MARK: In a stream

    /// What the ranges occupy, or 0 if that is unknown. It throws where they could not leave.
    func bytes(leaving ranges: KeyRanges) throws(TransactionRefusal) -> Int
    func checkTakes(_ stream: RangeStream) throws(TransactionRefusal)
    var hasLeanStreams: Bool { get }
    /// Called in both shards before the first piece.
    func beginLean(_ stream: RangeStream, isSource: Bool)
    /// The service notes its changes in the journal from now on, and shows no key of the hidden ranges.
    func follow(_ journal: ChangeJournal?, hiding hidden: KeyRanges)
    /// After an error the ranges may have any part of the piece.
    func apply(_ piece: [UInt8], of stream: RangeStream) throws(TransactionRefusal)

    /// The *rest* is what no piece has. It is taken at the freeze, and counts from the commit on.
    func exportRest(of stream: RangeStream) throws(TransactionRefusal) -> [UInt8]
    func accepts(rest: [UInt8]) -> Bool
    func removeRest(of ranges: KeyRanges)
    func insert(rest: [UInt8], of stream: RangeStream, sourceTime: UInt64)

    /// Removes a few keys of these ranges. Returns the ranges that may have more, and where to go on.
    func clear(_ ranges: KeyRanges, from place: UInt64) -> (left: KeyRanges, next: UInt64)
}

/// A view of one replica's service during one read.
package protocol InquiredContents {
    var takesSteps: Bool { get }
    var hasQueues: Bool { get }
    var hasLeanStreams: Bool { get }
    var canMove: Bool { get }
    var canStream: Bool { get }
    /// `nil` where the service cannot tell.
    var sizes: ShardSizes? { get }

    /// What the ranges occupy, hidden or not; 0 if that is unknown.
    func bytes(of ranges: KeyRanges) -> Int
    /// Whether the service knows where the keys of these ranges are.
    func hasSurveyed(_ ranges: KeyRanges) -> Bool
    /// `nil` where no change can miss the journal.
    func digest(of page: PartsPage) -> PartsDigest?
    /// The present values of some changes and of some more of the ranges, with about so many bytes.
    func piece(of journal: ChangeJournal, from cursor: inout StreamCursor, bytes: Int) throws(TransactionRefusal)
        -> [UInt8]
}
