// Shows a typed command by its fields, from the schema alone: for `trireme log inspect`.
import TriremeConfiguration
import TriremeTransactions
import TriremeWire

package struct CommandPrinter {
    private let layout: TypeLayout
    private let grammar: Grammar

    package init(_ schema: ServiceSchema) {
        (layout, grammar) = (schema[.command], Grammar(schema[.command], keepsRetired: true))
    }

    /// Returns `nil` for bytes that are no command, and none of a transaction.
    package func json(_ bytes: [UInt8]) -> JSON? {
        if let inPlace = bytes.withUnsafeBytes(grammar.inPlace) {
            var reader = ValueReader(layout: layout, rest: inPlace[...])
            return reader.item(layout.root)
        }
        guard case .prepare(_, _, let parts) = bytes.withUnsafeBytes(TransactionCoding.step) else { return nil }
        return .members([
            "transaction": .array(
                parts.map { part in part.bytes.withUnsafeBytes(grammar.allows) ? json(part.bytes) ?? .null : .null })
        ])
    }
}
