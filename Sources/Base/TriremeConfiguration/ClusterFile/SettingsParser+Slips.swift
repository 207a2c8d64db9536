// What people type or paste into JSON files by mistake, in words: the cause of a syntax error instead of its symptom.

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
        if case .quote = expected { return openText() }
        guard let found = character(at: offset) else {
            return refusal(at: offset, "the file ends in the middle; \(needed(expected))")
        }
        if let cause = Self.cause(found) { return refusal(at: offset, cause) }
        switch (expected, found) {
        case (.comma, ";"): return refusal(at: offset, "a comma stands between two settings, not a semicolon")
        case (.comma(let closing, _, let start), "}"), (.comma(let closing, _, let start), "]"):
            let (line, column) = position(start)
            return refusal(
                at: offset,
                "\(found) cannot close what began in line \(line), column \(column); a \(closing) is needed before it")
        case (.comma(_, let valueEnd, _), _): return refusal(at: valueEnd, "a comma is missing after this value")
        case (.colon, "="): return refusal(at: offset, "a colon stands between a name and its value, not =")
        case (.name, _), (.value, _):
            var rest = self
            let word = rest.word()
            guard !word.isEmpty else { break }
            return refusal(at: offset, Self.bare(word, expected))
        default: break
        }
        return refusal(at: offset, "\(found) is not expected here; \(needed(expected))")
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

    /// A text without its end on the same line.
    private func openText() -> TriremeError {
        var end = offset
        while end < bytes.count, bytes[end] != 10, bytes[end] != 13 { end += 1 }
        let line = String(decoding: bytes[offset..<end], as: UTF8.self)
        let typographic = line.unicodeScalars.first { Self.quotes.contains($0) }
        let hint = typographic.map { "; \($0) is a typographic quote and does not end it" } ?? ""
        return refusal(at: offset, "this text has no closing double quote in its line\(hint)")
    }

    private static let quotes: [Unicode.Scalar] = ["“", "”", "„", "‟", "‘", "’", "‚", "«", "»", "″", "＂"]

    /// What a character says by itself, wherever it stands outside of texts.
    private static func cause(_ found: Unicode.Scalar) -> String? {
        if quotes.contains(found) {
            return "\(found) is a typographic quote, as word processors set them; write \" instead"
        }
        switch found {
        case "\0": return "zero bytes stand here: copy the file again, or save it as UTF-8"
        case "'": return "names and texts stand in double quotes, not in single ones"
        case "`": return "` does not belong to JSON: take out the lines with ``` that were copied along"
        case "#": return "a comment begins with // here, not with #"
        case "，", "：": return "\(found) is a full-width character; write , or : instead"
        default: break
        }
        let isInvisible = found.properties.isWhitespace || found.properties.generalCategory == .format
        guard isInvisible || found.value < 32 || found == "\u{7f}" else { return nil }
        return
            "an invisible character, U+\(hexadecimal(found)), stands here, as copied text may bring along: replace it with a blank"
    }

    private static func hexadecimal(_ scalar: Unicode.Scalar) -> String {
        let digits = String(scalar.value, radix: 16, uppercase: true)
        return String(repeating: "0", count: max(0, 4 - digits.count)) + digits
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
