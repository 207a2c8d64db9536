// Translates between JSON and a typed service's bytes, for clients that have its schema and not its types.
import TriremeConfiguration
import TriremeWire

package struct JSONCoder: Sendable {
    package let schema: ServiceSchema
    /// By role.
    private let grammars: [Grammar]

    package init(_ schema: ServiceSchema) {
        self.schema = schema
        grammars = ServiceSchema.Role.messages.map { Grammar(schema[$0], keepsRetired: true) }
    }

    /// - Throws: `invalidArgument`, with the field that does not fit.
    package func encode(_ json: [UInt8], as role: ServiceSchema.Role, isTagged: Bool = false) throws(TriremeError)
        -> [UInt8]
    {
        let tree: SettingsTree
        do { tree = try SettingsTree(exactJSON: json) } catch {
            throw TriremeError(.invalidArgument, "the \(role) is no JSON: \(error.message.printable)", cause: error)
        }
        let layout = schema[role]
        var writer = ValueWriter(layout, isTagged: isTagged)
        do { try writer.write(item: tree, as: layout.root) } catch {
            throw TriremeError(.invalidArgument, "\(role.name)\(error.path) \(error.reason)".printable)
        }
        guard let bytes = writer.bytes.withUnsafeBytes(grammars[role.rawValue].onWire) else {
            throw TriremeError(.invalidArgument, "the \(role) nests too deep to be encoded: flatten it")
        }
        return bytes
    }

    /// It leaves out added fields that the schema lacks.
    ///
    /// - Parameter isTagged: see ``ValueReader/isTagged``.
    /// - Throws: `unsupportedVersion` for bytes that are no such value.
    package func decode(
        _ bytes: UnsafeRawBufferPointer, as role: ServiceSchema.Role, isTagged: Bool = false, isReadable: Bool = false
    )
        throws(TriremeError) -> JSON
    {
        guard let inPlace = grammars[role.rawValue].inPlace(bytes, strangers: .drop) else {
            throw TriremeError(
                .unsupportedVersion,
                "the \(role) does not fit the schema that this client has fetched: fetch it again, since the service may have changed"
            )
        }
        let layout = schema[role]
        var reader = ValueReader(layout: layout, rest: inPlace[...], isTagged: isTagged, isReadable: isReadable)
        return reader.item(layout.root)
    }
}
