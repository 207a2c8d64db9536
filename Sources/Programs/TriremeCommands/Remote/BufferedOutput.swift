// Standard output for a command that prints many lines, and may then wait for long.
import Glibc
import Synchronization
import Trireme
import TriremeTerminal

final class BufferedOutput: Sendable {
    /// A pipe takes so much in one piece, so a signal leaves no half line there.
    private static let bytesMaximum: Int = 4_096
    /// No line waits for longer.
    private static let interval: Duration = .milliseconds(20)

    private struct State {
        var text: String = ""
        /// Nothing is written after it, so the output has no gap.
        var failure: TriremeError?

        mutating func flush() throws(TriremeError) {
            do { if failure == nil { try Terminal.output(exchange(&text, with: "")) } } catch { failure = error }
            if let failure { throw failure }
        }
    }
    private let state: Mutex<State> = Mutex(State())

    func write(_ line: String) throws {
        try state.withLock { state in
            if state.text.utf8.count + line.utf8.count > Self.bytesMaximum { try state.flush() }
            state.text += line
        }
    }
    private func flush() throws { try state.withLock { try $0.flush() } }

    /// Runs `body`, and writes its lines meanwhile. Once the pipe has no reader, the process ends as it would at its next write.
    func flushing(_ body: @escaping @Sendable () async throws -> Void) async throws {
        try await withThrowingTaskGroup { group in
            group.addTask {
                let outcome: Result<Void, any Error>
                do { outcome = .success(try await body()) } catch { outcome = .failure(error) }
                try self.flush()
                try outcome.get()
            }
            group.addTask {
                while (try? await Task.sleep(for: Self.interval)) != nil {
                    try self.flush()
                    var output = pollfd(fd: STDOUT_FILENO, events: 0, revents: 0)
                    guard poll(&output, 1, 0) <= 0 else {
                        signal(SIGPIPE, SIG_DFL)
                        kill(getpid(), SIGPIPE)
                        throw CLIError("nobody reads the output any more")
                    }
                }
            }
            try await group.next()
            group.cancelAll()
        }
    }
}
