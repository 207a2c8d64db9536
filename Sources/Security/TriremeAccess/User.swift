// Who a client is, and what it may do.

/// Each permission includes those before it.
package enum Permission: Comparable, CaseIterable, Sendable {
    case read, write, administer

    package var word: String {
        switch self {
        case .read: "read"
        case .write: "write"
        case .administer: "administer"
        }
    }

    package init?(word: String) {
        guard let found = Self.allCases.first(where: { $0.word == word }) else { return nil }
        self = found
    }
}

package struct User: Sendable, Equatable {
    /// The user of clients that send a secret without a name, as in Redis.
    package static let defaultName: String = "default"
    package static let nameBytesMaximum: Int = 64

    package let name: String
    package let permission: Permission
    /// Tells this user from an earlier one of the same name with another secret.
    let salt: [UInt8]

    /// Such a name needs no quoting in a file, a URL, a log line or HTTP's basic authentication.
    package static func isName(_ name: some StringProtocol) -> Bool {
        (1...nameBytesMaximum).contains(name.utf8.count)
            && name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) }
    }
}
