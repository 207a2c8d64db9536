// Why a TLS connection has failed. Code without the trait Encryption names the type too.

package struct TLSRefusal: Sendable, Equatable, CustomStringConvertible {
    package enum Kind: Sendable {
        case other
        /// Two hosts hold no common secret of the cluster's key file.
        case noCommonKey
        /// A certificate has expired, or is not valid yet.
        case dates
    }

    package let kind: Kind
    package let description: String

    package init(_ kind: Kind, _ description: String) { (self.kind, self.description) = (kind, description) }
}
