// What was decided about a batch's commands before any partition sees them (PROTOCOL §16). The reactor's thread writes it; the threads that
// execute read the commands and the ended sessions.
import TriremeCore
import TriremeRuntime
import TriremeStateMachine

/// Used again for later batches, so that a batch allocates nothing.
final class JudgedBatch {
    enum Verdict: Equatable {
        case execute
        /// An earlier copy was executed.
        case repeatReply
        case refuse(ReplyFault)
        case opened, closed, keptAlive
        /// The next of ``holdControls``.
        case hold
    }
    /// Commands in a row with one verdict.
    struct Segment {
        var verdict: Verdict
        var count: Int32
        /// 0 unless the commands belong to an open session.
        var session: UInt64 = 0
        var number: UInt64 = 0
        /// The session's floor at that place in the order.
        var floor: UInt64 = 0

        var numbers: Range<UInt64> { Range(uncheckedBounds: (number, number &+ UInt64(truncatingIfNeeded: count))) }
    }
    /// An enveloped batch has no more commands: each takes four bytes or more.
    private static let capacity = Limits.batchBytesMaximum / 4

    private let segmentMemory = UnsafeMutablePointer<Segment>.allocate(capacity: capacity)
    private let sessions = UnsafeMutablePointer<UInt64>.allocate(capacity: capacity)
    private let users = UnsafeMutablePointer<UserMark?>.allocate(capacity: capacity)
    @exclusivity(unchecked) private var hasUsers: Bool = false
    private let numbers = UnsafeMutablePointer<UInt16>.allocate(capacity: capacity)
    private let copies = UnsafeMutableRawPointer.allocate(byteCount: Limits.batchBytesMaximum, alignment: 64)
    @exclusivity(unchecked) private var segmentCount = 0
    /// Commands that have a verdict, and those of them that are executed.
    @exclusivity(unchecked) private(set) var judged = 0
    @exclusivity(unchecked) private(set) var executed = 0
    /// Segments whose replies a session keeps.
    @exclusivity(unchecked) private var keptSegments: Int = 0
    var keepsReplies: Bool { keptSegments > 0 }
    var isOneForEachSession: Bool { keptSegments == judged }
    /// Partitions hear of expired sessions before the commands, and of closed ones after them.
    @exclusivity(unchecked) var expired: [UInt64] = []
    @exclusivity(unchecked) var closed: [UInt64] = []
    /// What each opening has brought.
    @exclusivity(unchecked) var limits: [SessionLimits] = []
    /// These take effect when the batch has finished, and get their replies then.
    @exclusivity(unchecked) var holdControls: [HoldControl] = []
    @exclusivity(unchecked) var holdReplies: [HoldControl.Reply] = []
    /// Holds the bytes of a large command.
    @exclusivity(unchecked) var assembly: Assembly?

    deinit {
        segmentMemory.deallocate()
        sessions.deallocate()
        users.deallocate()
        numbers.deallocate()
        copies.deallocate()
    }

    var segments: UnsafeBufferPointer<Segment> { UnsafeBufferPointer(start: segmentMemory, count: segmentCount) }

    func removeAll() {
        (segmentCount, judged, executed, keptSegments, assembly) = (0, 0, 0, 0, nil)
        hasUsers = false
        if !expired.isEmpty || !closed.isEmpty || !limits.isEmpty { (expired, closed, limits) = ([], [], []) }
        if !holdControls.isEmpty { (holdControls, holdReplies) = ([], []) }
    }

    @inline(__always)
    func append(_ segment: Segment) {
        let count = Int(segment.count)
        precondition(count > 0 && judged + count <= Self.capacity, "more commands are judged than a batch holds")
        (segmentMemory + segmentCount).initialize(to: segment)
        segmentCount &+= 1
        if case .execute = segment.verdict {
            if count == 1 {
                sessions[judged] = segment.session
            } else {
                (sessions + judged).initialize(repeating: segment.session, count: count)
            }
            executed &+= count
            if segment.session != 0 { keptSegments &+= 1 }
        }
        judged &+= count
    }

    /// Call it before those commands get their verdicts.
    func note(_ user: UserMark, ofNext count: Int, among all: Int) {
        precondition(judged + count <= all && all <= Self.capacity, "more commands have a user than a batch holds")
        if !exchange(&hasUsers, with: true) { users.initialize(repeating: nil, count: all) }
        (users + judged).update(repeating: user, count: count)
    }

    /// Leaves the job only the commands that are executed. They stay in place if that is all of them.
    func narrow(_ job: inout ExecutionJob) {
        if keepsReplies { job.origins.sessions = UnsafePointer(sessions) }
        if hasUsers { job.origins.users = UnsafePointer(users) }
        guard executed < judged else { return }
        var (number, offset, kept, bytes) = (0, 0, 0, 0)
        for segment in segments where kept < executed {
            let start = offset
            for _ in 0..<segment.count { offset += job.checkedFootprint(at: offset) }
            if case .execute = segment.verdict {
                (copies + bytes).copyMemory(from: job.payload.baseAddress! + start, byteCount: offset - start)
                bytes += offset - start
                for step in 0..<Int(segment.count) { numbers[kept + step] = UInt16(number + step) }
                kept += Int(segment.count)
            }
            number += Int(segment.count)
        }
        job.payload = UnsafeRawBufferPointer(start: copies, count: bytes)
        job.count = executed
        job.origins.numbers = UnsafePointer(numbers)
    }
}
