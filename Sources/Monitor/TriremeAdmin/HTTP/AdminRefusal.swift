// The refusals of an admin address that a command answers with advice of its own.

/// The body of the response begins with the raw value. Other releases send and expect the same beginnings.
package enum AdminRefusal: String, CaseIterable {
    case needsTLS = "this address uses TLS"
    case needsCertificate = "a client certificate"
    case otherHost = "this replica serves only its own host"
    case noPage = "there is no page"

    package init?(received body: String) {
        guard let refusal = Self.allCases.first(where: { body.hasPrefix($0.rawValue) }) else { return nil }
        self = refusal
    }
}
