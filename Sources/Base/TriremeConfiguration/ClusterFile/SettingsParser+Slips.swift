// What people type or paste into JSON files by mistake, in words: the cause of a syntax error instead of its symptom.
import TriremeBasics

extension SettingsParser {
    /// What was to come where something else stands.
    enum Expected {
        case name, colon, value, end
        /// Or the end of the object or list that began at `start`. The comma belongs behind the value.
        case comma(closing: Unicode.Scalar, valueEnd: Int, start: Int)
        /// The one that ends the text which begins here.
        case quote
    }

    /// The refusal of what stands at ``offset``.
    func slip(_ expected: Expected) -> TriremeError {
        if case .quote = expected {
            return refusal(at: offset, "this text has no closing double quote (U+0022) in its line")
        }
        guard let found = character(at: offset) else {
            return refusal(at: offset, "the file ends in the middle; \(needed(expected))")
        }
        switch (expected, found) {
        case (_, "\0"): return refusal(at: offset, "zero bytes stand here: copy the file again, or save it as UTF-8")
        case (.comma(let closing, _, let start), "}"), (.comma(let closing, _, let start), "]"):
            let (line, column) = position(start)
            return refusal(
                at: offset,
                "\(found) cannot close what began in line \(line), column \(column); a \(closing) is needed before it")
        case (.comma(_, let valueEnd, _), "\""), (.comma(_, let valueEnd, _), "{"):
            return refusal(at: valueEnd, "a comma is missing after this value")
        case (.name, " "..."~"), (.value, " "..."~"):
            var rest = self
            let word = rest.word()
            guard !word.isEmpty else { break }
            return refusal(at: offset, Self.bare(word, expected))
        default: break
        }
        let code: String = found.value.hex(digits: 4).uppercased()
        return refusal(at: offset, "\(String(found).printable) (U+\(code)) is not expected here; \(needed(expected))")
    }

    /// A word without quotes.
    private static func bare(_ word: String, _ expected: Expected) -> String {
        let shown = excerpt(word)
        guard case .value = expected else { return "\(shown) needs double quotes: \"\(shown)\"" }
        if ["true", "false", "null"].contains(word.lowercased()) {
            return "\(shown) is written in small letters: \(word.lowercased())"
        }
        if word.first == "+" || word.first == "." { return "\(shown) is not a JSON number, such as 1500" }
        return "\(shown) is not a number, true or false; a text needs double quotes: \"\(shown)\""
    }

    private func needed(_ expected: Expected) -> String {
        switch expected {
        case .name: "the name of a setting in double quotes is needed"
        case .colon: "a colon is needed between the name and its value"
        case .value: "a value is needed: a text in double quotes, a number, true, false, a list or an object"
        case .end: keepsLiterals ? "nothing may follow the value" : "nothing may follow the object with the settings"
        case .comma: "a comma is needed"
        case .quote: "a closing double quote is needed"
        }
    }

    private func character(at offset: Int) -> Unicode.Scalar? {
        String(decoding: bytes[offset..<min(offset + 4, bytes.count)], as: UTF8.self).unicodeScalars.first
    }
}
