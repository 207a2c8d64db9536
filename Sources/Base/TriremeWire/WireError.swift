/// Why a type has no encoding, or why bytes or a snapshot do not decode.
public struct WireError: Error, Equatable, CustomStringConvertible {
    /// One sentence that names the field and the reason.
    public let description: String

    init(_ description: String) { self.description = description }
}
