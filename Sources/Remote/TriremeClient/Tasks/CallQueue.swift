// The calls of one kind that wait for room in flight. The client's thread.
import DequeModule
import TriremeAwaits
import TriremeClientProtocol

/// A call that times out here costs the cluster nothing, unlike one that waits in a socket.
final class CallQueue {
    private let client: RemoteClient
    /// `nil` for holds and registers, which have no limit.
    private let kind: RequestQueue?
    @exclusivity(unchecked) private var calls: Deque<AwaitedCall> = Deque()
    /// So many of the newest have not been alerted, if they still wait.
    @exclusivity(unchecked) private var unalerted: Int = 0
    private var limit: FlightLimit
    private var inFlightBeforeCollecting: Int = 0

    init(_ kind: RequestQueue?, of client: RemoteClient, _ settings: RemoteSettings) {
        (self.kind, self.client) = (kind, client)
        limit = FlightLimit(
            targetNanoseconds: min(max(settings.silenceTimeout, .seconds(1)), .seconds(86_400)).wholeNanoseconds)
    }

    private var inFlight: Int { kind.map(client.unanswered(in:)) ?? 0 }
    var room: Int { limit.count - inFlight }
    var isEmpty: Bool { calls.isEmpty }

    func append(_ call: AwaitedCall) {
        calls.append(call)
        unalerted += 1
    }
    /// A call that is cancelled while it waits here is never sent.
    func alertWaiting(through runner: TaskRunner) {
        for place in max(0, calls.count - exchange(&unalerted, with: 0))..<calls.count {
            calls[place].alert(through: runner)
        }
    }
    func keep(where isWaiting: (AwaitedCall) -> Bool) {
        for _ in 0..<calls.count { if let call = calls.popFirst(), isWaiting(call) { calls.append(call) } }
    }

    /// Returns whether some caller still waited.
    @discardableResult func refuseAll(_ error: TriremeError) -> Bool {
        var isSeen: Bool = false
        while let call = calls.popFirst() {
            isSeen = isSeen || !call.isOver
            call.refuse(error)
        }
        return isSeen
    }

    /// Returns false if the client itself has no room.
    ///
    /// - Parameter submit: returns whether the call has left.
    func submit(_ submit: (AwaitedCall) throws(TriremeError) -> Bool) -> Bool {
        var room: Int = room
        while !calls.isEmpty, room > 0 {
            let call: AwaitedCall = calls[0]
            do { if try submit(call) { room -= 1 } } catch {
                if error.code == .overloaded { return false }
                call.refuse(error)
            }
            _ = calls.popFirst()
        }
        return true
    }

    func willCollect(now: UInt64) {
        inFlightBeforeCollecting = inFlight
        if inFlight >= limit.beginsAt { limit.begin(inFlight: inFlight, now: now) }
    }

    /// Refuses the next calls if their replies would come after their timeouts.
    ///
    /// - Parameter hasGivenUp: the cluster does not answer. All calls then leave at once, or each few would wait for a whole timeout.
    /// - Returns: when the reply to a new request would come.
    func didCollect(hasGivenUp: Bool, now: UInt64) -> UInt64 {
        if hasGivenUp { limit.lift() }
        if limit.isTiming, case let outcomes = inFlightBeforeCollecting - inFlight, outcomes > 0 {
            limit.note(outcomes: outcomes, at: now)
        }
        let answeredAt: UInt64 = now + limit.neededNanoseconds
        while answeredAt > now, !calls.isEmpty, calls[0].terms.timesOutAt < answeredAt, let call = calls.popFirst() {
            call.refuse(call.terms.isRead ? .readWouldBeLate : .commandWouldBeLate)
        }
        return answeredAt
    }
}
