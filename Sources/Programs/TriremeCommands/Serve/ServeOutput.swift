// The one thread that writes what `trireme serve` prints and logs. A pipe that nobody reads blocks only that thread.
import Glibc
import Logging
import Trireme

enum ServeOutput {
    /// `nil` where no thread can be started. The replica then fails to start, and says so.
    private static let log: ReplicaLog? = try? ReplicaLog(Logger(label: "trireme"), threadPrefix: "serve")

    static var logger: Logger { log?.relayed ?? Logger(label: "trireme") }
    static func write(_ line: @escaping @Sendable () -> Void) { if let log { log.write(line) } else { line() } }

    /// Waits for the lines so far, for a second at most. Then it ends the process, since `exit` would wait for the blocked stream.
    static func flush(orExitWith code: Int32) {
        log?.flush()
        if log?.hasBacklog == true { _exit(code) }
    }
}
