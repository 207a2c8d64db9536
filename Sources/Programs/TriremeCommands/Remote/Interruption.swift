// Ctrl-C while a command waits for another host or for the terminal.
import Glibc
import TriremeTerminal

enum Interruption {
    private static let endings: [Int32] = [SIGINT, SIGTERM, SIGHUP]

    /// Call it before any thread starts. From then on a signal ends nothing by itself.
    static func hold() { _ = SignalWatch() }

    /// From now on a signal ends the process again, even while this thread blocks.
    static func release() {
        var signals = set
        pthread_sigmask(SIG_UNBLOCK, &signals, nil)
    }
    /// Drops the signals so far, so that the command can ask its host to clean up.
    static func clear() {
        var (signals, now) = (set, timespec())
        while sigtimedwait(&signals, nil, &now) > 0 {}
    }
    private static var set: sigset_t {
        var signals = sigset_t()
        sigemptyset(&signals)
        for signal in endings { sigaddset(&signals, signal) }
        return signals
    }

    /// The signal stays for a `SignalWatch`.
    static var isPending: Bool {
        var pending = sigset_t()
        sigpending(&pending)
        return endings.contains { sigismember(&pending, $0) == 1 }
    }

    /// A line that is typed at a terminal; `nil` after Ctrl-C or Ctrl-D.
    static func line(from terminal: Int32) -> String? {
        var waiting = pollfd(fd: terminal, events: Int16(POLLIN), revents: 0)
        while poll(&waiting, 1, 50) <= 0 {
            if isPending { return nil }
        }
        var bytes = [UInt8](repeating: 0, count: 4_096)
        let count = read(terminal, &bytes, bytes.count)
        return count > 0 ? String(decoding: bytes[..<count], as: UTF8.self).filter { !$0.isNewline } : nil
    }
}
