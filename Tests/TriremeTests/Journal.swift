// A log that a test reads.
import Logging
import Synchronization

/// Keeps what a replica logs.
struct Journal: LogHandler {
    final class Lines: Sendable {
        let texts = Mutex<[String]>([])
        private let began = ContinuousClock.now

        /// How often a warning that repeats after `period` can have come by now. Other tests may hold this one up for minutes.
        func counts(every period: Duration, replicas: Int = 1) -> ClosedRange<Int> {
            replicas...replicas + Int((.now - began) / period)
        }
    }
    let lines: Lines
    var logLevel = Logger.Level.trace
    var metadata = Logger.Metadata()
    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }
    func log(event: LogEvent) { lines.texts.withLock { $0.append("\(event.level): \(event.message)") } }

    static func make() -> (Logger, Lines) {
        let lines = Lines()
        return (Logger(label: "test", factory: { _ in Journal(lines: lines) }), lines)
    }
}
