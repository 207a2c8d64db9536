// Which program has encoded the replies that a snapshot keeps for retries (PROTOCOL §21). Pure.
import TriremeSchema

/// A new version may change the type of its replies. A replica encodes those of the commands that it executes, but a snapshot brings another program's.
struct ReplyOrigin {
    /// `nil` for the types of the snapshot's edition.
    private let writer: ServiceSchema.Stored?
    /// The writer could not read the replies up to this slot either.
    private let foreignThrough: UInt64

    /// Returns `nil` where the edition says it all.
    init?(writer: ServiceSchema.Stored, edition: SchemaEdition?, foreignThrough: UInt64) {
        (self.writer, self.foreignThrough) = (writer == edition?.stored ? nil : writer, foreignThrough)
        guard self.writer != nil || foreignThrough > 0 else { return nil }
    }

    /// The last slot whose replies a program must not give out, after it has restored the snapshot of `slot`.
    ///
    /// - Parameter namesWriter: false for the cluster versions in which any member's program may have written it.
    static func foreignThrough(for own: ServiceSchema, in table: SchemaTable, slot: UInt64, namesWriter: Bool) -> UInt64
    {
        let writers =
            [table.replies?.writer ?? table.edition?.stored].compactMap(\.self)
            + (namesWriter ? [] : table.offeredSchemas)
        let readsAll = writers.allSatisfy { $0 == own.stored || ServiceSchema($0).map(own.readsReplies) == true }
        return readsAll ? table.replies?.foreignThrough ?? 0 : slot
    }
}
