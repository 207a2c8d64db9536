// Keeps all that the daemon logs for its live page, the lines of its RESP server too. The log goes where it went before.
import Logging
import Trireme

extension RecentLogLines {
    /// A logger like another one, whose lines are kept here, too.
    func listening(to logger: Logger) -> Logger {
        Logger(label: logger.label) { _ in
            Handler(log: self, next: logger.handler, logLevel: min(.info, logger.logLevel))
        }
    }

    private struct Handler: LogHandler {
        let log: RecentLogLines
        /// Has a level of its own.
        var next: any LogHandler
        var logLevel: Logger.Level
        var metadata: Logger.Metadata {
            get { next.metadata }
            set { next.metadata = newValue }
        }
        subscript(metadataKey key: String) -> Logger.Metadata.Value? {
            get { next[metadataKey: key] }
            set { next[metadataKey: key] = newValue }
        }
        func log(event: LogEvent) {
            let details = (event.metadata ?? [:]).map { "\($0.key) \($0.value)" }.sorted().joined(separator: ", ")
            if event.level >= .info {
                log.note(
                    "\(event.message)" + (details.isEmpty ? "" : " (\(details))"), isWarning: event.level >= .warning)
            }
            if event.level >= next.logLevel { next.log(event: event) }
        }
    }
}
