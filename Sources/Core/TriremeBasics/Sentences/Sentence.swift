// The text of an error or a log line, with its cause and its remedies as values.

/// Who reads a sentence. Each kind of user has other means to follow the same advice.
public enum Wording: Sendable {
    /// An operator with the command `trireme`.
    case command
    /// The author of a Swift program.
    case swift
    /// The author of a program that uses `trireme.h`.
    case c
}

/// Write it as a string literal, with each remedy as a ``Phrase``: `"start it once with \(.format)"`.
///
/// It remembers where its phrases are. So ``worded(_:)`` changes only those, and never a path or a name of the user's.
/// Interpolate a sentence only into another sentence: a `String` would keep the text and lose the values.
///
/// An initializer that also takes plain text takes it as `some StringProtocol`. With `String`, the compiler would choose that one for literals.
public struct Sentence: Sendable, Hashable, CustomStringConvertible, ExpressibleByStringInterpolation {
    private struct Place: Hashable {
        /// In the UTF-8 of `text`.
        var bytes: Range<Int>
        let phrase: Phrase
    }

    /// In the wording of the command, until ``worded(_:)`` chooses another.
    public private(set) var text: String
    private var places: [Place] = []
    /// A longer sentence has the cause of its first part that has one.
    public private(set) var cause: Cause?

    public init(_ text: String, cause: Cause? = nil) { (self.text, self.cause) = (text, cause) }
    public init(stringLiteral text: String) { self.text = text }
    public init(stringInterpolation parts: StringInterpolation) { self = parts.sentence }

    public var description: String { text }
    /// Whether the sentence advises this remedy.
    package func offers(_ phrase: Phrase) -> Bool { places.contains { $0.phrase == phrase } }

    package func because(_ cause: Cause) -> Sentence {
        var result = self
        result.cause = cause
        return result
    }

    package func worded(_ wording: Wording) -> Sentence { places.isEmpty ? self : worded(wording) { $0 } }
    /// - Parameter rewrite: gets each piece of text between the phrases.
    package func worded(_ wording: Wording, rewrite: (String) -> String) -> Sentence {
        let bytes: [UInt8] = Array(text.utf8)
        var (result, copied) = (Sentence("", cause: cause), 0)
        for place in places {
            result.text += rewrite(String(decoding: bytes[copied..<place.bytes.lowerBound], as: UTF8.self))
            result.append(place.phrase, wording)
            copied = place.bytes.upperBound
        }
        result.text += rewrite(String(decoding: bytes[copied...], as: UTF8.self))
        return result
    }

    package static func + (first: Sentence, second: Sentence) -> Sentence {
        var result = first
        result.append(second)
        return result
    }

    package mutating func append(_ other: Sentence) {
        let offset: Int = text.utf8.count
        for place in other.places {
            places.append(
                Place(bytes: offset + place.bytes.lowerBound..<offset + place.bytes.upperBound, phrase: place.phrase))
        }
        text += other.text
        cause = cause ?? other.cause
    }

    private mutating func append(_ phrase: Phrase, _ wording: Wording) {
        let begin: Int = text.utf8.count
        text += phrase.text(wording)
        places.append(Place(bytes: begin..<text.utf8.count, phrase: phrase))
    }

    public struct StringInterpolation: StringInterpolationProtocol {
        fileprivate var sentence: Sentence = Sentence("")

        public init(literalCapacity: Int, interpolationCount: Int) {}
        public mutating func appendLiteral(_ literal: String) { sentence.text += literal }
        public mutating func appendInterpolation(_ phrase: Phrase) { sentence.append(phrase, .command) }
        public mutating func appendInterpolation(_ part: Sentence) { sentence.append(part) }
        /// An error keeps its cause and its remedies.
        @_disfavoredOverload
        public mutating func appendInterpolation<Value>(_ value: Value) {
            sentence.append((value as? any Explained)?.sentence ?? Sentence(String(describing: value)))
        }
    }
}

/// An error that has a ``Sentence``.
package protocol Explained: Error {
    var sentence: Sentence { get }
}

extension DefaultStringInterpolation {
    /// The compiler's warning finds each place that would lose a sentence's values by mistake.
    @available(*, deprecated, message: "make the whole a Sentence, or take the `text` of this part")
    package mutating func appendInterpolation(_ part: Sentence) { appendLiteral(part.text) }
}
