// A user's name and secret in HTTP's Authorization header (RFC 7617).
import FoundationEssentials

/// Printing it shows no secret.
package struct BasicCredentials: Sendable, Equatable, CustomStringConvertible {
    package let name: [UInt8]
    package let secret: [UInt8]

    package init(name: String, secret: [UInt8]) {
        self.name = Array(name.utf8)
        self.secret = secret
    }

    /// The secret may have colons; the name has none.
    package init?(header: String) {
        let words = header.split(separator: " ")
        guard words.count == 2, words[0].lowercased() == "basic", let bytes = Data(base64Encoded: String(words[1])),
            let colon = bytes.firstIndex(of: UInt8(ascii: ":"))
        else { return nil }
        name = Array(bytes[..<colon])
        secret = Array(bytes[colon...].dropFirst())
    }

    package var header: String { "Basic " + Data(name + [UInt8(ascii: ":")] + secret).base64EncodedString() }
    package var description: String { "a user's name and secret" }
}
