// The last lines of a replica's log, for its page. The log itself goes where it went before.
import Glibc
import Logging
import Synchronization
import TriremeTerminal

final class EventLog: Sendable {
    struct Event: Sendable {
        /// Since 1970.
        var seconds: Int
        var isWarning: Bool
        var text: String

        var json: JSON {
            .members(["seconds": .integer(seconds), "isWarning": .bool(isWarning), "text": .string(text)])
        }
    }
    private static let kept = 40
    private let lines = Mutex<[Event]>([])

    var events: [Event] { lines.withLock { $0 } }

    func note(_ text: String, isWarning: Bool) {
        let event = Event(seconds: time(nil), isWarning: isWarning, text: text)
        lines.withLock { lines in
            lines.append(event)
            if lines.count > Self.kept { lines.removeFirst() }
        }
    }

    /// A logger like another one, whose lines are kept here, too.
    func listening(to logger: Logger) -> Logger {
        Logger(label: logger.label) { _ in Handler(log: self, next: logger.handler) }
    }

    private struct Handler: LogHandler {
        let log: EventLog
        /// Has a level of its own.
        var next: any LogHandler
        var logLevel = Logger.Level.info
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
            log.note(
                "\(event.message)" + (details.isEmpty ? "" : " (\(details))"), isWarning: event.level >= .warning)
            if event.level >= next.logLevel { next.log(event: event) }
        }
    }
}
