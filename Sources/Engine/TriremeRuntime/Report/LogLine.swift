// What any thread of a replica hands to the log of the process.

/// A line for the log of the process.
public struct LogLine: Sendable, Equatable {
    /// Somebody may have to act. Others only say what happened.
    public var isWarning: Bool
    public var text: String
    public static func warning(_ text: String) -> LogLine { LogLine(isWarning: true, text: text) }
    public static func info(_ text: String) -> LogLine { LogLine(isWarning: false, text: text) }
}
