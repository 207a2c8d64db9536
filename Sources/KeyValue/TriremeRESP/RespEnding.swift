// When a client's connection ends. Owned by the event loop's thread.
import NIOCore

/// The reasons for a connection to end. None of them ends it while a command that it has taken still needs a reply.
///
/// A library sends a whole pipeline again if its connection ends within it, so the first commands would execute twice. RESP does not mark the end
/// of a pipeline. So a connection that is about to end holds its replies back: its client sends the rest, and then pauses to wait for them.
struct RespEnding {
    private enum Phase { case serving, retiring, refusing, passing, stopped }

    /// A client that sends nothing for this long has finished its pipeline.
    static var pause: TimeAmount { .milliseconds(500) }
    /// So many refusals wait for the pause, like other replies. A client that never pauses gets the ones before them.
    private static var heldRefusals: Int { 8_192 }

    /// Not every client pauses: many callers may share its connection. So a connection that waits for a pause is reviewed so often.
    static var reviewInterval: TimeAmount { .seconds(1) }
    /// A client that sends less between two reviews is not writing one long pipeline.
    private static var bulkBytes: Int { 32 << 10 }
    /// A connection that refuses commands ends at this review, however much its client sends.
    private static var refusingReviewsMaximum: Int { 5 }

    private var phase: Phase = .serving
    /// The client has shut its sending side. The commands that it sent before still run.
    private(set) var isInputClosed: Bool = false
    /// The client has once sent a command before it had the reply to the last one. Other clients are not kept waiting for a pause.
    var hasPipelined: Bool = false
    /// The reply to refused commands, and how many still need it. A count takes no memory, however long the pipeline is.
    private var refusal: (text: StaticString, owed: Int) = ("", 0)
    private var pauseTimer: Scheduled<Void>?
    private var reviewTimer: Scheduled<Void>?
    private var bytesSinceReview: Int = 0
    private var refusingReviews: Int = 0
    /// The held replies leave with the next input, so that no caller times out. That input shows that the pipeline's last reply is not among them.
    private var releasesReplies: Bool = false

    var takesCommands: Bool { phase != .stopped }
    var executesCommands: Bool { phase == .serving || phase == .retiring }
    /// Another server has the port now, and gets the connection once no reply is owed.
    var isPassing: Bool { phase == .passing }
    /// The connection reads commands only to count them.
    var isRefusing: Bool { phase == .refusing }
    /// The connection ends at its client's next pause, and holds its replies back until then.
    var awaitsPause: Bool { (phase == .retiring && hasPipelined || phase == .refusing) && !isInputClosed }
    var isTimingPause: Bool { pauseTimer != nil }
    var needsReviewTimer: Bool { awaitsPause && reviewTimer == nil }
    var owesRefusals: Bool { refusal.owed > 0 }

    /// The connection ends the next time that it has answered a whole pipeline.
    mutating func retire() { if phase == .serving { phase = .retiring } }
    /// The connection executes no more commands. It answers the rest of the pipeline with an error, and then ends.
    mutating func refuseRest(with text: StaticString) {
        if executesCommands { (phase, refusal.text) = (.refusing, text) }
    }
    mutating func pass() { if phase == .serving { phase = .passing } }
    mutating func stopTakingCommands() {
        phase = .stopped
        cancelTimers()
    }
    mutating func noteInputClosed() { isInputClosed = true }

    mutating func timePause(with timer: Scheduled<Void>) {
        precondition(awaitsPause && pauseTimer == nil, "a pause is timed twice, or for a connection that goes on")
        pauseTimer = timer
    }
    mutating func timeReview(with timer: Scheduled<Void>) { (reviewTimer, bytesSinceReview) = (timer, 0) }
    mutating func cancelTimers() {
        pauseTimer.take()?.cancel()
        reviewTimer.take()?.cancel()
    }

    /// Returns whether the held replies leave now.
    @inline(__always)
    mutating func noteInput(bytes: Int) -> Bool {
        guard reviewTimer != nil else { return false }
        pauseTimer.take()?.cancel()
        bytesSinceReview += bytes
        return exchange(&releasesReplies, with: false)
    }

    /// Stops taking commands, unless a long pipeline still arrives.
    ///
    /// - Parameter isBlocked: the connection does not read, since a command waits for room.
    mutating func review(isBlocked: Bool) {
        reviewTimer = nil
        guard awaitsPause else { return }
        if isRefusing { refusingReviews += 1 }
        guard isBlocked || bytesSinceReview >= Self.bulkBytes, refusingReviews < Self.refusingReviewsMaximum else {
            return stopTakingCommands()
        }
        releasesReplies = true
    }

    mutating func countRefusal() {
        precondition(isRefusing, "a command was refused at a connection that executes")
        refusal.owed += 1
    }
    /// The next refusal that may be sent now.
    mutating func takeRefusal() -> StaticString? {
        guard refusal.owed > (awaitsPause ? Self.heldRefusals : 0) else { return nil }
        refusal.owed -= 1
        return refusal.text
    }

    /// - Parameters:
    ///   - owesReply: a command is in flight, or waits for copies or for another thread.
    ///   - isBlocked: a whole command waits in the input for room.
    ///   - hasInput: the input has bytes, if only part of a command.
    func isDue(owesReply: Bool, isBlocked: Bool, hasInput: Bool) -> Bool {
        guard !owesReply, !isPassing, !owesRefusals else { return false }
        return phase == .stopped || !isBlocked && (isInputClosed || phase == .retiring && !hasInput && !hasPipelined)
    }
}
