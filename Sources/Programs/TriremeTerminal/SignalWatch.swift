// Signals as something the main thread waits for, so that every end takes the same path and nothing runs in a handler.
import Glibc
import Synchronization

/// Holds back the signals that end a program, and hands them out when asked.
///
/// Make it first thing, before any thread starts: threads inherit what is held back.
package struct SignalWatch {
    private static let endings: [Int32] = [SIGINT, SIGTERM, SIGHUP]
    /// The thread of ``receiveOnThisThread()``, or 0.
    private static let receiver: Atomic<pthread_t> = Atomic(0)

    private var watched = sigset_t()

    package init() {
        sigemptyset(&watched)
        for signal in Self.endings + [SIGCHLD] { sigaddset(&watched, signal) }
        pthread_sigmask(SIG_BLOCK, &watched, nil)
        // A shell starts what runs in its background with some of them ignored, and an ignored signal may be dropped before it is asked for.
        if Self.receiver.load(ordering: .acquiring) == 0 { for ending in Self.endings { signal(ending, SIG_DFL) } }
        signal(SIGPIPE, SIG_IGN)
    }

    /// For a process in which some thread lets signals in, as the one in `dispatchMain` does. That thread then passes them on to this one.
    package static func receiveOnThisThread() {
        _ = SignalWatch()
        receiver.store(pthread_self(), ordering: .releasing)
        for ending in endings { signal(ending) { pthread_kill(SignalWatch.receiver.load(ordering: .acquiring), $0) } }
    }

    package enum Event: Sendable, Equatable {
        /// Time has passed, or a child has ended.
        case none
        /// Someone wants this program to end.
        case end(signal: Int32)
    }

    /// Sleeps for so long, less if a signal arrives or a child ends.
    package func wait(milliseconds: Int) -> Event {
        var set = watched
        var time = timespec(tv_sec: milliseconds / 1_000, tv_nsec: milliseconds % 1_000 * 1_000_000)
        let signal = sigtimedwait(&set, nil, &time)
        return Self.endings.contains(signal) ? .end(signal: signal) : .none
    }
}
