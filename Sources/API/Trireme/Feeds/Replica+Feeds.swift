// Events and commands from a position, and holds (docs/coding/events.md).
import TriremeCore
import TriremeExecution

extension Replica {
    /// The events that the state machine has emitted, and those that it will emit. Every replica gives the same ones at the same positions.
    ///
    /// - Parameter position: of the last event that the consumer has handled, perhaps at another replica. `nil`: begin with the cluster's very
    ///   first event. If this replica has not got that far yet, the feed waits.
    public func events(after position: FeedPosition?) -> Feed<[UInt8]> {
        feed(.events, after: position) { bytes, _, _ in Array(bytes) }
    }

    /// The commands that the state machine has executed, and those that it will execute: no retries, and no commands that were refused.
    ///
    /// A replica keeps commands only with ``Configuration/Feeds/commandBytes``, or for a hold.
    ///
    /// - Parameter position: as for ``events(after:)``.
    public func commands(after position: FeedPosition?) -> Feed<[UInt8]> {
        feed(.commands, after: position) { bytes, _, _ in Array(bytes) }
    }

    /// - Parameter decode: gets an entry's bytes in place, aligned to eight. It returns `nil` to leave the entry out.
    @usableFromInline package func feed<Value>(
        _ kind: FeedKind, after position: FeedPosition?,
        decode: @escaping Feed<Value>.Decode
    ) -> Feed<Value> {
        Feed(replica: self, kind: kind, start: position, decode: decode)
    }

    /// The oldest and the newest position of a feed at this replica; `nil` while it keeps no such entries.
    public func feedBounds(of kind: FeedKind = .events) -> FeedBounds? {
        guard let (oldest, newest) = host.feeds.board.bounds(of: kind) else { return nil }
        let facts = host.feeds.board.facts
        return FeedBounds(oldest: FeedPosition(oldest, in: facts), newest: FeedPosition(newest, in: facts))
    }

    /// Makes every replica keep the entries after a position, whatever its settings say. Entries that are gone do not come back.
    ///
    /// If the hold exists, this sets its bound, and moves it forward if `position` is later. So a consumer may call it at every start.
    ///
    /// - Parameters:
    ///   - name: 1 to 64 bytes of UTF-8. A cluster has 64 holds at most.
    ///   - kind: the feed to hold.
    ///   - position: `nil`: before the cluster's very first entry.
    ///   - bound: up to ``Configuration/Feeds/holdBytes``. If more follows the position, the oldest entries are dropped.
    ///   - timeout: how long to wait for the order; `nil`: as long as it takes.
    /// - Throws: `invalidArgument`; `wrongCluster`; or as
    ///   ``submit(_:id:deadline:durability:whenFull:timeout:)``.
    public func hold(
        _ name: String, of kind: FeedKind = .events, after position: FeedPosition?, atMostBytes bound: Int,
        timeout: Duration? = nil
    ) async throws(TriremeError) -> FeedHold {
        guard (1...Hold.nameBytesMaximum).contains(name.utf8.count) else { throw .holdName(bytes: name.utf8.count) }
        let most = host.feeds.limits.holdBytes
        guard bound >= 1, bound <= most else { throw .holdBound(bound, most: most) }
        if let position { try await checkReached(position, timeout: timeout) }
        let hold = Hold(name: Array(name.utf8), kind: kind, place: position?.place ?? .start, boundBytes: bound)
        return try await order(HoldControl(.make, hold), timeout: timeout)
    }

    /// The cluster's holds, with every change that was acknowledged before this call. It costs one command in the order.
    ///
    /// - Throws: as ``submit(_:id:deadline:durability:whenFull:timeout:)``.
    public func holds(timeout: Duration? = nil) async throws(TriremeError) -> [FeedHold] {
        try await catchUpWithHolds(timeout: timeout)
        return host.feeds.board.facts.holds.map { FeedHold($0, at: self) }
    }

    /// It is no error if there is no such hold.
    package func releaseHold(_ name: String, timeout: Duration? = nil) async throws(TriremeError) {
        try await holds(timeout: timeout).first { $0.name.utf8.elementsEqual(name.utf8) }?.release(timeout: timeout)
    }

    /// Orders empty batches until the feeds have passed a time beyond this one, or the task is cancelled. It waits while the cluster cannot order.
    ///
    /// - Throws: `stopped`.
    package func advanceFeeds(beyond time: UInt64) async throws(TriremeError) {
        try await host.feeds.nudge.advance(self, beyond: time)
    }
    /// Makes the feeds that wait look again.
    package func wakeFeeds() { host.feeds.resumeAll() }
    /// A batch that changes nothing but the order's time.
    func orderNothing(timeout: Duration) async throws(TriremeError) {
        _ = try await submit(control: HoldControl.nothing.bytes, for: nil, timeout: timeout)
    }

    /// Throws unless the position is in this cluster's order, or will be.
    func check(_ position: FeedPosition, timeout: Duration? = nil) async throws(TriremeError) {
        var isKnown: Bool { host.feeds.board.facts.continues(position.cluster, at: position.place) }
        if isKnown { return }
        // A member that has just joined knows nothing of the backup that has founded its cluster.
        try await catchUpWithHolds(timeout: timeout)
        guard isKnown else { throw .foreign(position, host.feeds.board.facts) }
    }

    /// Also throws for a position that the order has not reached, which no entry can have had.
    func checkReached(_ position: FeedPosition, timeout: Duration? = nil) async throws(TriremeError) {
        try await check(position, timeout: timeout)
        guard position.slot > board.report.executedSlot else { return }
        let slot: UInt64
        do {
            slot = try await submit(control: HoldControl.nothing.bytes, for: nil, timeout: timeout).position.slot
        } catch {
            // The position is probably right, and whatever comes next meets the same trouble.
            return
        }
        guard position.slot <= slot else { throw .unreached(position, slot: slot) }
    }

    /// Returns when this replica has executed all that was acknowledged before.
    package func catchUpWithHolds(timeout: Duration? = nil) async throws(TriremeError) {
        for attempt in 1... {
            do {
                _ = try await submit(control: HoldControl.nothing.bytes, for: nil, timeout: timeout)
                return
            } catch {
                // A snapshot may have skipped it.
                guard error.code == .outcomeUnknown, timeout == nil, attempt < 4 else { throw error }
            }
        }
    }

    /// Returns the hold as the control has left it.
    func order(_ control: HoldControl, timeout: Duration?) async throws(TriremeError) -> FeedHold {
        let reply: [UInt8] = try await submit(control: control.bytes, for: nil, timeout: timeout).reply
        guard let answer = HoldControl.Reply(reply) else {
            throw TriremeError(.internal, "the reply to a hold is malformed")
        }
        guard answer.outcome == .done else { throw TriremeError(answer.outcome, of: control.hold) }
        var hold = control.hold
        hold.place = answer.place
        return FeedHold(hold, at: self)
    }
}
