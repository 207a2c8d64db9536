// What any thread of a replica hands to the log of the process.
import TriremeCore

/// A line for the log of the process.
public struct LogLine: Sendable, Equatable {
    /// Somebody may have to act. Others only say what happened.
    public var isWarning: Bool
    public var sentence: Sentence
    public var text: String { sentence.text }

    @_disfavoredOverload
    public static func warning(_ text: some StringProtocol) -> LogLine { warning(Sentence(String(text))) }
    @_disfavoredOverload
    public static func info(_ text: some StringProtocol) -> LogLine { info(Sentence(String(text))) }
    public static func warning(_ sentence: Sentence) -> LogLine { LogLine(isWarning: true, sentence: sentence) }
    public static func info(_ sentence: Sentence) -> LogLine { LogLine(isWarning: false, sentence: sentence) }
}
