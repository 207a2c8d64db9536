// Users' text within a message: what a terminal would obey, or nobody would see, is spelled out.

extension String {
    private static let wordScalarsMaximum = 300
    private static let textScalarsMaximum = 2_000

    /// Without the middle, where it is longer than `most`. So much stays of either end.
    private static func shortened(_ scalars: [Unicode.Scalar], most: Int, keeping kept: Int) -> [Unicode.Scalar] {
        guard scalars.count > most else { return scalars }
        return Array(scalars.prefix(kept)) + Array("…(\(scalars.count - 2 * kept) more)…".unicodeScalars)
            + Array(scalars.suffix(kept))
    }

    /// Control and format characters as `\u{1B}`, and what is very long without its middle.
    package var printable: String {
        var text = String.UnicodeScalarView()
        let words = Array(unicodeScalars).split(separator: " ", omittingEmptySubsequences: false)
            .map { Self.shortened(Array($0), most: Self.wordScalarsMaximum, keeping: 40) }
        let whole = Array(words.joined(separator: [" "]))
        for scalar in Self.shortened(whole, most: Self.textScalarsMaximum, keeping: 400) {
            switch scalar.properties.generalCategory {
            case .control, .format, .lineSeparator, .paragraphSeparator:
                text.append(contentsOf: "\\u{\(String(scalar.value, radix: 16, uppercase: true))}".unicodeScalars)
            default: text.append(scalar)
            }
        }
        return String(text)
    }
}

extension BinaryInteger {
    /// With thousands apart: 11,204,512.
    package var grouped: String {
        var digits = String(self)
        var out = ""
        while digits.count > 3 {
            out = "," + digits.suffix(3) + out
            digits.removeLast(3)
        }
        return digits + out
    }
}
