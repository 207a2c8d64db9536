// The one thread that writes what `serve` prints and logs. A pipe that nobody reads blocks only that thread.
import Glibc
import Logging
import Synchronization
import Trireme
import TriremeTerminal

final class ServeOutput: Sendable {
    private static let chosen: Mutex<ServeOutput?> = Mutex(nil)
    /// That of the process. Without a call of ``begin(_:member:isQuiet:)`` it writes text.
    static var shared: ServeOutput {
        chosen.withLock { chosen in
            let output: ServeOutput = chosen ?? ServeOutput(format: .text, level: .info)
            chosen = output
            return output
        }
    }
    /// - Parameter isQuiet: leaves out what is only information. The lines about remote changes are notices.
    static func begin(_ options: LogOptions, member: Int?, isQuiet: Bool) {
        let level: Logger.Level = options.logLevel?.logged ?? (isQuiet ? .notice : .info)
        chosen.withLock { $0 = ServeOutput(format: options.logFormat, level: level, member: member) }
    }

    private let format: LogOptions.Format
    private let direct: Logger
    /// `nil` where no thread can be started. The replica then fails to start, and says so.
    private let log: ReplicaLog?

    private init(format: LogOptions.Format, level: Logger.Level, member: Int? = nil) {
        var logger: Logger =
            format == .json
            ? Logger(label: "trireme") { _ in JSONLogHandler(member: member) } : Logger(label: "trireme")
        logger.logLevel = level
        (self.format, direct, log) = (format, logger, try? ReplicaLog(logger, threadPrefix: "serve"))
    }

    var logger: Logger { log?.relayed ?? direct }

    /// Writes a line that is for the operator in text, whatever the log's level. In JSON it is a line of the log.
    ///
    /// - Parameter asText: prints it.
    func tell(_ line: String, level: Logger.Level, asText: @escaping @Sendable () -> Void) {
        guard format == .text else { return logger.log(level: level, "\(line)") }
        if let log { log.write(asText) } else { asText() }
    }

    /// Waits for the lines so far, for a second at most. Then it ends the process, since `exit` would wait for the blocked stream.
    func flush(orExitWith code: Int32) {
        log?.flush()
        if log?.hasBacklog == true { _exit(code) }
    }
}
