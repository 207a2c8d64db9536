// A user's text in a command that is printed as advice.

extension String {
    /// One word for a shell.
    var shellWord: String {
        let isPlain: Bool = allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "/._-+:,@%".contains($0)) }
        return isPlain && !isEmpty ? self : "'" + unicodeScalars.map { $0 == "'" ? "'\\''" : String($0) }.joined() + "'"
    }
}
