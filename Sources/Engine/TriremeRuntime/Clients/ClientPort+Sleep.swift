// How a client's thread sleeps until the reactor has something for it, and how each of the two wakes the other.
import CTrireme

extension ClientPort {
    /// What the reactor has for a client. A client that sleeps names what shall wake it.
    struct News: OptionSet {
        let rawValue: UInt32
        /// Replies, or a change in whether commands are refused.
        static var outcome: News { News(rawValue: 1) }
        static var buffer: News { News(rawValue: 2) }
    }

    /// Sleeps until `isOver`, which is asked again after each wake-up, or until `deadline` on the monotonic clock. The client's thread.
    ///
    /// - Parameter wantsBuffer: whether an empty buffer wakes the thread, too.
    /// - Returns: whether `isOver`.
    public func sleep(until deadline: UInt64, wantsBuffer: Bool = true, _ isOver: () -> Bool) -> Bool {
        let wanted: News = wantsBuffer ? [.outcome, .buffer] : .outcome
        while true {
            if isOver() { return true }
            let now = trm_monotonic_nanoseconds()
            guard now < deadline else { return false }
            // Either the reactor sees that this thread sleeps, or this thread sees what the reactor has done.
            trm_store_relaxed_u64(sleeps, UInt64(wanted.rawValue))
            trm_fence()
            if !isOver() {
                // A second at most, so that a missed wake-up can never become a standstill.
                trm_word_wait(sleepWord, wanted.rawValue, Int64(min(deadline - now, 1_000_000_000)))
            }
            trm_store_relaxed_u64(sleeps, 0)
        }
    }

    /// Whether ``drain(limit:_:)`` finds something.
    public var hasReplies: Bool { !replies.isEmpty }
    /// Whether ``append(_:)`` finds an empty buffer.
    public var hasBuffer: Bool { (0..<Self.buffers).contains { trm_load_relaxed_u64(ready + $0) != 0 } }

    /// Wakes the reactor for new commands, unless a full buffer waits before them: the reactor finds them when it has taken that one. The
    /// client's thread.
    ///
    /// - Parameter closed: the full buffers that hold the new commands.
    func announce(closed: UInt64 = 0) {
        // Either this thread sees that the earlier buffer is taken, or the reactor sees the new commands before it sleeps.
        trm_fence()
        if trm_spsc_count(full) <= closed { wakeOnce() }
    }

    /// Wakes the client's thread if it sleeps and waits for such news. Any thread.
    func wakeClient(for news: News) {
        trm_fence()
        guard trm_load_relaxed_u64(sleeps) & UInt64(news.rawValue) != 0, trm_exchange_u64(sleeps, 0) != 0 else {
            return
        }
        trm_word_wake(sleepWord)
    }

    /// The kernel compares 32 bits: the lower half, on the little-endian machines that Trireme runs on.
    private var sleepWord: UnsafeMutablePointer<UInt32> {
        UnsafeMutableRawPointer(sleeps).assumingMemoryBound(to: UInt32.self)
    }
}
