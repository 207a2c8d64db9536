// Standard output for a command that prints many lines, and may then wait for long.
import Glibc
import Synchronization
import TriremeTerminal

final class BufferedOutput: Sendable {
    private static let bytesMaximum: Int = 65_536
    /// No line waits for longer.
    private static let interval: Duration = .milliseconds(20)

    private let text: Mutex<String> = Mutex("")

    func write(_ lines: String) throws {
        let isFull: Bool = text.withLock {
            $0 += lines
            return $0.utf8.count >= Self.bytesMaximum
        }
        if isFull { try flush() }
    }
    /// It writes under the lock, so the lines keep their order.
    private func flush() throws { try text.withLock { try Terminal.output(exchange(&$0, with: "")) } }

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
